import { hash, randomBytes } from 'node:crypto';
import { appendFileSync, chmodSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { DrvsError, withBody } from '@drvs/contracts';
import { afterAll, beforeAll, describe, expect, jest, test } from '@jest/globals';
import { changedDrvms } from '../../apps/api/src/backups/api/changed-drvms.js';
import { BackupCatalog } from '../../apps/api/src/backups/repository/backup-catalog.js';
import { measure } from '../../apps/api/src/monitoring/alerts/measurements.js';
import type { AgentPeer } from '../support/agent-peer.js';
import { type StartedCluster, startCluster, until } from '../support/cluster.js';
import { NAMED, RESTORED } from '../support/drvm-settings.js';
import { describeWith } from '../support/requirements.js';

const TEST_MS = 240_000;
jest.setTimeout(TEST_MS);

describeWith('restic')('A backup', () => {
  let site: StartedCluster;
  let db: StartedCluster['database']['unrestricted'];
  let admin: StartedCluster['api']['admin'];
  let agents: AgentPeer[];
  let catalog: BackupCatalog;
  let refusal: object | undefined;
  const pool = new Map<string, Buffer>();
  const archive = randomBytes(1_500_000);
  const digest = `sha256:${hash('sha256', archive)}`;
  const file = Buffer.concat([Buffer.alloc(2 ** 18), randomBytes(5_000)]);
  const checks = [];
  /** The `archive.…` calls that begin or end a transfer, and whether programs could run during each. */
  const transfers = [];
  let exportFailure: Error | undefined;
  /** Every other container is an in-sync replica at once. */
  function statusOf(drvmId) {
    const { peers, home } = this.specs.get(drvmId);
    const voters = peers.map(({ index }) => index);
    const indexes = voters.filter((index) => index !== home);
    return {
      followers: { wanted: indexes.length, indexes, detail: '', quorum: { voters, reachable: voters } },
    };
  }

  async function ended(request) {
    const accepted = (await request).expect(202);
    for (const { id } = accepted.operation ?? accepted; ;) {
      const operation = (await admin.get(`/operations/${id}/wait`)).expect(200);
      if (!['queued', 'running'].includes(operation.state)) return operation;
    }
  }
  async function succeeds(request) {
    const operation = await ended(request);
    expect(operation).toMatchObject({ state: 'succeeded', error: null });
    return operation;
  }
  const create = async (name, more = {}) =>
    (await succeeds(admin.post('/drvms', { name, tenant: 'physics', cpu: 0.5, memoryMiB: 256, ...more })))
      .result.drvmId;
  const backUp = async (drvm) => (await succeeds(admin.post('/backups', { drvm }))).id;
  const restore = (id, body = {}) => admin.post(`/backups/${id}/restore`, body);
  const restic = () => catalog.repository(AbortSignal.timeout(TEST_MS));
  const callsOf = (...methods) =>
    agents.flatMap(({ calls }) => calls).filter(({ method }) => methods.includes(method));
  const finding = async (check) =>
    (await admin.post('/diagnosis', {})).expect(200).findings.find((each) => each.check === check);

  /** No container is stopped or started while `work` runs. */
  async function undisturbed(work) {
    const before = callsOf('drvm.stop', 'drvm.start').length;
    const result = await work();
    expect(callsOf('drvm.stop', 'drvm.start')).toHaveLength(before);
    return result;
  }

  async function withStatus(status, work) {
    for (const agent of agents) agent.statusOf = () => status;
    try {
      return await work();
    } finally {
      for (const agent of agents) agent.statusOf = statusOf;
    }
  }

  function containerCall(drvmId, method, params) {
    if (/^archive\.(begin|commit)/.test(method)) {
      const specs = agents.flatMap(({ specs }) => specs.get(drvmId) ?? []);
      transfers.push({
        method,
        starts: callsOf('drvm.start').length,
        isClosed: specs.every((spec) => spec.storageOnly),
      });
    }
    if (method === 'archive.read' && exportFailure) throw exportFailure;
    if (method === 'archive.beginExport') return { files: 1, bytes: file.length };
    if (method === 'archive.read') {
      const entry = {
        path: 'a',
        kind: 'file',
        target: '',
        size: file.length,
        mode: 0o644,
        uid: 0,
        gid: 0,
        modifiedMs: 0,
        modifiedNanos: 0,
      };
      return params.sequence > 0
        ? { pieces: [] }
        : withBody({ pieces: [{ entry, offset: 0, length: file.length }] }, file);
    }
    if (method === 'archive.checkImport') return checks.push(params) && { refusal };
    if (method.startsWith('archive.')) return {};
    if (method === 'job.export') return { jobs: 0, lost: [] };
    if (method.startsWith('process.list')) return [];
    throw new DrvsError('NotFound', `no ${method} here`);
  }

  beforeAll(async () => {
    site = await startCluster();
    [db, admin, catalog] = [site.database.unrestricted, site.api.admin, site.api.app.get(BackupCatalog)];
    await db.tenant.updateMany({ data: { allowedDvos: ['mol', 'linux', 'vm'] } });
    agents = await Promise.all([1, 2, 3, 4, 5, 6].map((number) => site.cluster.node(`node${number}`)));
    for (const agent of agents) {
      Object.assign(agent, { containerCall, statusOf, images: pool });
      agent.emit('inventory', { ...agent.inventory(), traits: ['dvos:linux', 'dvos:vm', 'pool:a', 'ssd'] });
    }
    await until(
      'the nodes have a pool',
      async () => (await db.node.count({ where: { foundTraits: { has: 'pool:a' } } })) === 6,
      TEST_MS,
    );
  });
  afterAll(async () => {
    site?.cluster.stop();
    await site?.stop();
  });

  async function addImage(other = {}) {
    pool.set(digest, archive);
    const facts = {
      digest,
      sizeBytes: archive.length,
      files: 1,
      architecture: 'amd64',
      environment: ['A=b'],
    };
    const about = { source: 'import', origin: '', commands: [], createdBy: 'test' };
    await db.image.create({
      data: { id: crypto.randomUUID(), name: 'tools', tenantId: site.tenantId, ...facts, ...about, ...other },
    });
  }
  const removeAll = async () => {
    for (const { id } of await db.drvm.findMany()) await succeeds(admin.delete(`/drvms/${id}`));
  };

  test('keeps every setting: a new DRVM gets it, or the restore names it', async () => {
    const include = { slices: true, devices: { include: { device: true } }, affinities: true };
    const settingsOf = async (name) => {
      const drvm = await db.drvm.findFirstOrThrow({ where: { name }, include });
      const tables = {
        DeviceAllocation: drvm.devices.map(({ device }) => [device.type, device.traits]),
        DrvmAffinity: drvm.affinities.map(({ otherId, kind }) => [otherId, kind]),
      };
      return Object.fromEntries([
        ...RESTORED.Drvm.map((column) => [column, drvm[column]]),
        ...RESTORED.Slice.map((column) => [
          column,
          drvm.slices.reduce((sum, slice) => sum + slice[column], 0),
        ]),
        ...RESTORED.NewDrvm.map((field) => [field, drvm.request[field] ?? drvm.request.vm?.[field]]),
        ...RESTORED.tables.map((table) => [table, tables[table]]),
      ]);
    };
    await site.cluster.tenant('chemistry');
    await create('plain', { tenant: 'chemistry', nodes: ['node6'] });
    await create('rival', { nodes: ['node6'] });
    await addImage();
    const version = {
      id: crypto.randomUUID(),
      number: 1,
      requested: ['numpy'],
      packages: ['numpy=2.1=0'],
      variables: [],
      kernels: ['python3'],
      sizeBytes: 1,
      createdBy: 'test',
    };
    await db.environment.create({
      data: {
        id: crypto.randomUUID(),
        name: 'science',
        sizeBytes: 1,
        tenantId: site.tenantId,
        versions: { create: version },
      },
    });
    await create('lab', {
      dvos: 'linux',
      image: 'tools',
      environment: 'science',
      applications: ['jupyterlab'],
      accounts: 'personal',
      nodes: ['node6'],
    });
    const disk = Buffer.from('a disk');
    const diskDigest = `sha256:${hash('sha256', disk)}`;
    pool.set(diskDigest, disk);
    await addImage({ name: 'installer', digest: diskDigest, sizeBytes: disk.length, files: 0 });
    await create('pair', {
      ...{ dvos: 'vm', guests: 2, shutdownSeconds: 300, memoryMiB: 1_024, nodes: ['node6'] },
      ...{
        image: 'installer',
        firmware: 'uefi',
        diskBus: 'sata',
        networkCard: 'e1000',
        osType: 'windows',
        cdrom: true,
      },
      userData: '#cloud-config\n',
    });
    const user = await db.user.create({
      data: { name: 'ana', passwordHash: '', role: 'member', tenantId: site.tenantId },
    });
    const device = { key: 'gpu:0', host: 'node1', type: 'gpu', name: 'gpu0', traits: ['large'] };
    await db.providedDevice.create({ data: { ...device, nodeId: agents[0].nodeId } });
    const id = await create('full', {
      ...{ cpu: 1.2, memoryMiB: 900, diskGiB: 6, networkMbps: 30, nodes: 3, replicas: 2, replicate: true },
      ...{
        ceiling: { cpu: 2.4, memoryMiB: 1_800, diskGiB: 9, networkMbps: 60 },
        owner: 'ana',
        onDemand: true,
      },
      ...{
        policy: 'pack',
        require: ['ssd'],
        forbid: ['old'],
        tolerate: ['lab'],
        spreadOver: 'node',
        antiAffinity: ['rival'],
      },
      ...{ devices: [{ type: 'gpu' }], lease: { forSeconds: 86_400 } },
    });
    await create('alone', { exclusive: true, policy: 'spread' });
    await db.drvm.update({
      where: { id },
      data: {
        outbound: ['internet'],
        cpuWeight: 200,
        diskMiBps: 5,
        pinnedCpus: [0],
        address: '203.0.113.10',
        addressSettings: { prefixLength: 24, router: '203.0.113.1', ports: [] },
      },
    });
    await db.drvmShare.create({ data: { drvmId: id, userId: user.id, access: 'view' } });
    await db.publishedPort.create({
      data: { drvmId: id, tenantId: site.tenantId, nodeId: agents[0].nodeId, port: 8080, target: 80 },
    });

    const names = ['full', 'alone', 'lab', 'pair'];
    const [plain, ...originals] = await Promise.all(['plain', ...names].map(settingsOf));
    const isSet = (name) =>
      originals.some((each) => JSON.stringify(each[name]) !== JSON.stringify(plain[name]));
    expect(Object.keys(plain).filter((name) => !isSet(name))).toEqual([]);
    const backups = [await backUp('full'), ...(await Promise.all(names.slice(1).map(backUp)))];

    const copy = await succeeds(restore(backups[0], { name: 'copy' }));
    expect(copy.result.warnings).toContainEqual(expect.stringMatching(/its devices \(.*gpu/));
    for (const name of ['copy', ...names]) await succeeds(admin.delete(`/drvms/${name}`));
    const restored = [];
    for (const backup of backups) restored.push(await succeeds(restore(backup)));
    expect(await Promise.all(names.map(settingsOf))).toEqual(originals);
    expect(await db.drvm.findFirst({ where: { name: 'full' } })).toMatchObject({
      state: 'stopped',
      isReleased: true,
    });
    const named = restored[0].result.warnings.map((text) => /its (.*?) \(/.exec(text)[1]);
    expect(named.sort()).toEqual([...new Set(Object.values(NAMED).flatMap(Object.values))].sort());
    expect(restored[1].result.warnings).toBeUndefined();
    await removeAll();
    await db.image.deleteMany();
    await db.environment.deleteMany();
  });

  describe('that is restored in place', () => {
    let backup: string;
    beforeAll(async () => {
      await create('aula', { nodes: 2, cpu: 1, memoryMiB: 512 });
      backup = await backUp('aula');
    });
    afterAll(removeAll);

    test.each([
      [
        'a damaged file',
        { isReady: true, detail: 'files are damaged on disk (checksum mismatch): /results' },
      ],
      ['a link down', { processes: 1, detail: 'no link to node2' }],
      ['no quorum', { storage: { version: null, isLost: false, isPrimary: true }, detail: 'no quorum' }],
    ])('only if lost leaves a DRVM with %s running, and says what is wrong', async (_, status) => {
      const { result } = await withStatus({ state: 'degraded', ...status }, () =>
        undisturbed(() => succeeds(restore(backup, { ifLost: true }))),
      );
      expect(result).toMatchObject({ isRestored: false, trouble: status.detail });
    });

    test('only if lost ends no program to find that out', async () => {
      const status = {
        state: 'degraded',
        processes: 1,
        storage: { version: null, isLost: false, isPrimary: false },
      };
      const { error } = await withStatus(status, () =>
        undisturbed(() => ended(restore(backup, { ifLost: true }))),
      );
      expect(error.message).toMatch(/has running programs/);
    });

    test('stops nothing when it is of another kind, too large, or the disk is full', async () => {
      await create('native', { dvos: 'linux' });
      await create('tiny', { diskGiB: 0 });
      const row = await db.backup.findUnique({ where: { id: backup } });
      await undisturbed(async () => {
        expect((await restore(backup, { into: 'native' })).expect(400).detail).toMatch(
          /mol DRVM cannot be restored into the linux/,
        );
        await db.backup.update({
          where: { id: backup },
          data: { manifest: { ...row.manifest, bytes: 2 ** 29 } },
        });
        expect((await restore(backup, { into: 'tiny' })).body.detail).toMatch(
          /do not fit on the disk of tiny/,
        );
        await db.backup.update({ where: { id: backup }, data: { manifest: row.manifest } });
        refusal = { code: 'InsufficientResources', message: 'the disk is too full' };
        expect((await ended(restore(backup))).error).toMatchObject(refusal);
        refusal = undefined;
      });
      expect(checks.at(-1).bytes).toBe(file.length);
      expect(checks.at(-1).dataBytes).toBeGreaterThanOrEqual(5_000);
      expect(checks.at(-1).dataBytes).toBeLessThan(20_000);
      expect((await admin.get('/drvms/aula')).body.state).toBe('running');
    });

    test('is not forgotten, or replaced by an older one, when restic cannot read its snapshots', async () => {
      const newest = await backUp('aula');
      const repository = await restic();
      const own = (await repository.snapshots()).filter(({ tags }) => tags.includes(`backup:${newest}`));
      const manifest = own.find(({ tags }) => tags.some((tag) => tag.startsWith('manifest:'))).id;
      const path = join(repository.location, 'snapshots', manifest);
      const intact = readFileSync(path);
      chmodSync(path, 0o600);
      appendFileSync(path, 'x');
      expect((await ended(admin.post('/backups/prune', {}))).error.message).toContain(
        `cannot read 1 of the snapshots`,
      );
      expect((await admin.get('/backups?drvm=aula')).body.items.map(({ id }) => id)).toEqual([
        newest,
        backup,
      ]);
      expect((await admin.get('/backups/repository')).body.unreadableSnapshots).toEqual([manifest]);
      expect(await finding('backups')).toMatchObject({ status: 'failed' });
      await db.operation.deleteMany({ where: { kind: 'backup.prune' } });
      expect(await measure(db, 'backup.failed')).toMatchObject([{ subject: 'backups', value: 1 }]);

      // As in a database that is older than that backup.
      await db.backup.delete({ where: { id: newest } });
      expect((await restore(backup, { ifNewest: true })).body.detail).toMatch(/^a newer backup than/);
      writeFileSync(path, intact);
      expect((await restore(backup, { ifNewest: true })).body.detail).toContain(`a newer backup, ${newest}`);
      expect((await admin.get('/backups/repository')).expect(200).unreadableSnapshots).toEqual([]);
      expect(await db.backup.count({ where: { id: newest } })).toBe(1);
      expect(await measure(db, 'backup.failed')).toEqual([]);
    });

    test('first keeps the files that it replaces, in a backup that does not count as the newest', async () => {
      const [{ id: newest }] = (await admin.get('/backups?drvm=aula')).body.items;
      transfers.length = 0;
      const { undo } = (await succeeds(restore(newest, { ifNewest: true }))).result;
      const { starts } = transfers[0];
      expect(transfers).toEqual(
        ['beginExport', 'beginImport', 'commitImport'].map((name) => ({
          method: `archive.${name}`,
          starts,
          isClosed: true,
        })),
      );
      expect((await admin.get(`/backups/${undo.backup}`)).body).toMatchObject({
        drvm: 'aula',
        state: 'verified',
        replacedBy: newest,
        keptUntil: undo.keptUntil,
      });
      expect(Math.round((Date.parse(undo.keptUntil) - Date.now()) / 86_400_000)).toBe(14);
      await catalog.requireNewest(await catalog.manifest(newest), AbortSignal.timeout(TEST_MS));
    });

    test('is refused when the present files cannot be backed up, and the DRVM runs again', async () => {
      transfers.length = 0;
      exportFailure = new DrvsError('InvalidInput', 'a directory is too deep');
      const { error } = await ended(restore(backup));
      exportFailure = undefined;
      expect(error.message).toMatch(/^aula was not restored, .*too deep/);
      expect(transfers).toMatchObject([{ method: 'archive.beginExport' }]);
      expect((await admin.get('/drvms/aula')).body.state).toBe('running');
    });
  });

  test('of a stopped DRVM lets the schedule skip it, unless it may be stale or the files have changed since', async () => {
    const id = await create('guest', { dvos: 'vm', memoryMiB: 512 });
    await succeeds(admin.post('/drvms/guest/stop', {}));
    const isSkipped = async () => !(await changedDrvms(db)).includes(id);
    const { id: backup } = await succeeds(admin.post('/backups', { drvm: 'guest', verify: true }));
    expect(await isSkipped()).toBe(true);

    const { manifest } = await db.backup.findUnique({ where: { id: backup } });
    const incremental = { volumes: [], round: 0, jobs: 0, readBytes: 0 };
    await db.backup.update({ where: { id: backup }, data: { manifest: { ...manifest, incremental } } });
    expect(await isSkipped()).toBe(false);
    await db.backup.update({ where: { id: backup }, data: { manifest } });

    for (const agent of agents)
      agent.callFiles = (method) => (method === 'guest.listSnapshots' ? ['monday'] : {});
    expect((await admin.post('/drvms/guest/snapshots/monday/restore', {})).body).toEqual({ name: 'monday' });
    for (const agent of agents) agent.callFiles = () => undefined;
    expect(await isSkipped()).toBe(false);

    // The restore's own backup is of the files that it has replaced.
    await succeeds(restore(backup));
    expect(await isSkipped()).toBe(false);
    await removeAll();
  });

  test('stays verified when its repository is left and set again, also with a trailing space', async () => {
    await create('kept');
    const { id } = await succeeds(admin.post('/backups', { drvm: 'kept', verify: true }));
    const verified = (await admin.get(`/backups/${id}`)).expect(200);
    expect(verified.state).toBe('verified');
    const { location } = await restic();
    const use = (path) => site.cluster.rest(site.admin, 'PUT', 'backups/repository', { location: path });
    expect((await use(`${location}-other`)).backups).toBe(0);
    expect((await use(`${location} `)).location).toBe(location);
    expect((await admin.get(`/backups/${id}`)).expect(200)).toEqual(verified);
    await removeAll();
  });

  describe('of a DRVM on an image', () => {
    let backup: string;
    beforeAll(async () => {
      await addImage();
      await create('course', { dvos: 'linux', accounts: 'shared', image: 'tools' });
      backup = await backUp('course');
    });

    test('shares one copy of the image with earlier backups, and puts it back into the pool', async () => {
      expect(agents.flatMap(({ imagesRead }) => imagesRead).filter((read) => read === digest)).toHaveLength(
        1,
      );
      expect(await finding('images')).toMatchObject({ status: 'ok' });
      pool.clear();
      expect(await finding('images')).toMatchObject({
        status: 'failed',
        detail: 'physics~tools of course is not in the storage pool',
        remedy: expect.stringContaining('--lost'),
      });
      const { result } = await undisturbed(() => succeeds(restore(backup, { ifLost: true })));
      expect(result).toMatchObject({ isRestored: false, image: 'tools' });
      expect(pool.get(digest).equals(archive)).toBe(true);
    });

    test('brings the image to a department that lacks it, unless the DRVM is refused', async () => {
      await db.tenant.updateMany({ data: { allowedDvos: ['linux'] } });
      const images = () => db.image.findMany({ where: { tenant: { name: 'chemistry' } } });
      (await restore(backup, { tenant: 'chemistry', cpu: 1_000 })).expect(422);
      expect(await images()).toEqual([]);
      await succeeds(restore(backup, { tenant: 'chemistry' }));
      expect(await images()).toMatchObject([{ name: 'tools', digest, environment: ['A=b'] }]);
      await succeeds(admin.delete('/drvms/chemistry~course'));
      await succeeds(admin.delete('/images/chemistry~tools'));
    });

    test('marks the accounts that a limited token has written to in its DRVM', async () => {
      const use = { userId: crypto.randomUUID(), access: 'use', isSite: false };
      await db.limitedUse.create({ data: { ...use, drvmId: (await catalog.manifest(backup)).drvm.id } });
      const { drvmId } = (await succeeds(restore(backup, { name: 'copy' }))).result;
      expect(await db.limitedUse.findMany({ where: { drvmId } })).toEqual([{ ...use, drvmId }]);
      await succeeds(admin.delete('/drvms/copy'));
    });

    test('of 0.2.0 lacks the image, which doctor and a restore say with the remedy', async () => {
      await site.database.pool.query(
        `UPDATE backup SET manifest = manifest #- '{drvm,image}' #- '{drvm,manual}' #- '{drvm,bindings}'`,
      );
      expect(await finding('images')).toMatchObject({
        status: 'warning',
        detail: expect.stringContaining('not in the backups'),
      });
      pool.clear();
      const remedy = expect.stringMatching(/0\.2\.0.*Import the same archive.*--image OTHER/);
      expect(await finding('images')).toMatchObject({
        status: 'failed',
        detail: expect.stringContaining('nor in a backup'),
        remedy,
      });
      const { error } = await undisturbed(() => ended(restore(backup, { ifLost: true })));
      expect(error).toMatchObject({
        message: expect.stringContaining('the image tools of course'),
        hint: remedy,
      });
      expect((await restore(backup, { tenant: 'chemistry' })).body.hint).toEqual(remedy);
      await succeeds(restore(backup, { name: 'rescued', image: 'host' }));
    });
  });
});
