import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { DrvsError, withBody } from '@drvs/contracts';
import { afterAll, afterEach, beforeAll, expect, jest, test } from '@jest/globals';
import { DeletionMailer } from '../../apps/api/src/backups/expiry/deletion-mailer.js';
import { LeaseLoop } from '../../apps/api/src/drvms/leases/lease-loop.js';
import { measure } from '../../apps/api/src/monitoring/alerts/measurements.js';
import { newApiToken } from '../../apps/api/src/platform/access/secrets.js';
import { ApiClient } from '../support/api.js';
import { type StartedCluster, startCluster, until } from '../support/cluster.js';
import { runInProcess } from '../support/in-process-command.js';
import { describeWith } from '../support/requirements.js';

const TEST_MS = 180_000;
const DAY_MS = 86_400_000;
jest.setTimeout(TEST_MS);

describeWith('restic')('Automatic backups', () => {
  let site: StartedCluster;
  let db: StartedCluster['database']['unrestricted'];
  let admin: ApiClient;
  const SOCKET_LEFT_OUT = '/ssh is a FIFO, socket or device, and was left out';
  let warnings: string[] = [];
  let beforeExport = async () => {};
  let tree: object[] | undefined;
  let lastMail = 0n;
  const folder = mkdtempSync(join(tmpdir(), 'drvs-expiry-'));

  /** Without `tree`, each DRVM has one file, which holds its id. */
  async function containerCall(drvmId, method, params) {
    const files = tree ?? [{ path: 'a', text: `thesis of ${drvmId}` }];
    const body = Buffer.from(files.map(({ text = '' }) => text).join(''));
    if (method === 'archive.beginExport')
      return beforeExport().then(() => ({ files: files.length, bytes: body.length }));
    if (method === 'archive.read') {
      if (params.sequence > 0) return { pieces: [], warnings, harmlessWarnings: [SOCKET_LEFT_OUT] };
      const times = { modifiedMs: 0, modifiedNanos: 0 };
      const usual = { kind: 'file', target: '', mode: 0o644, uid: 0, gid: 1_000, ...times };
      const pieces = files.map(({ text = '', ...rest }) => ({
        entry: { ...usual, size: text.length, ...rest },
        offset: 0,
        length: text.length,
      }));
      return withBody({ pieces }, body);
    }
    if (method.startsWith('archive.')) return {};
    throw new DrvsError('NotFound', `no ${method} here`);
  }

  const settled = () =>
    until(
      'no operation is open',
      async () => (await db.operation.count({ where: { endedAt: null } })) === 0,
      TEST_MS,
    );
  async function check(times = 1) {
    for (let round = 0; round < times; round++) {
      await site.api.app.get(LeaseLoop).check();
      await settled();
      await site.api.app.get(DeletionMailer).check();
    }
  }
  /** Those since the last call, each as its recipient and its subject without the time. */
  async function mails() {
    const rows =
      await db.$queryRaw`SELECT id, recipients, subject FROM mail_outbox WHERE id > ${lastMail} ORDER BY id`;
    lastMail = rows.at(-1)?.id ?? lastMail;
    return rows
      .map(({ recipients, subject }) => `${recipients} ${subject.replace(/ (on|until) .*/, '')}`)
      .sort();
  }
  async function clientOf(name) {
    const { id: createdById, role, tenantId } = await db.user.findUniqueOrThrow({ where: { name } });
    const { id, token, hash } = newApiToken();
    await db.apiToken.create({ data: { id, hash, name: id, role, tenantId, createdById } });
    return new ApiClient(site.api.url, token);
  }
  const noticesOf = async (name) => (await (await clientOf(name)).get('/expiry-notices')).expect(200).items;
  const ago = (days) => new Date(Date.now() - days * DAY_MS);
  const endedAgo = (days) => ({
    startsAt: ago(days + 1),
    endsAt: ago(days),
    state: 'ended',
    endedAt: ago(days),
  });
  const exists = async (id) => (await db.drvm.count({ where: { id } })) > 0;

  /** A DRVM without an owner, whose keep period is over. */
  async function expired(name, ...commands) {
    const body = {
      name,
      tenant: 'physics',
      dvos: 'mol',
      cpu: 0.1,
      memoryMiB: 200,
      lease: { forSeconds: 3_600 },
    };
    const { id } = (await admin.post('/drvms', body)).expect(202).drvm;
    await settled();
    for (const command of commands) (await admin.post(`/drvms/${id}/${command}`)).expect(202);
    await settled();
    await db.lease.update({ where: { drvmId: id }, data: endedAgo(8) });
    return id;
  }

  beforeAll(async () => {
    site = await startCluster();
    [db, admin] = [site.database.unrestricted, site.api.admin];
    await site.api.app.get(LeaseLoop).stop();
    await site.api.app.get(DeletionMailer).stop();
    (await site.cluster.node('node1')).containerCall = containerCall;
    for (const [name, role] of Object.entries({ dean: 'tenant-admin', prof: 'member', audit: 'auditor' }))
      await db.user.create({
        data: { name, role, email: `${name}@x.edu`, tenantId: site.tenantId, passwordHash: '' },
      });
  });
  afterEach(async () => {
    [warnings, beforeExport, tree] = [[], async () => {}, undefined];
    await db.lease.deleteMany();
    await mails();
  });
  afterAll(async () => {
    site?.cluster.stop();
    await site?.stop();
    rmSync(folder, { recursive: true });
  });

  test('the end of a course tells each person once, and leaves each team a download of its own files', async () => {
    const body = { dvos: 'mol', cpu: 0.1, memoryMiB: 200 };
    (await admin.post('/templates', { name: 'small', tenant: 'physics', body })).expect(201);
    const roster = 'username,email,team\nana,ana@x.edu,a\nbea,bea@x.edu,a\ncai,cai@x.edu,b\ndan,dan@x.edu,c';
    const course = {
      name: 'net',
      template: 'small',
      perTeam: true,
      invite: 'none',
      endsAt: ago(-3).toISOString(),
    };
    (await admin.post('/courses', { ...course, file: Buffer.from(roster).toString('base64') })).expect(200);
    (await admin.send('PUT', '/courses/net/staff/prof', { role: 'teacher' })).expect(200);
    await settled();
    const { id: drvmId } = await db.drvm.findFirstOrThrow({ where: { name: 'net-a' } });
    const run = {
      drvmId,
      number: 1,
      pid: 1,
      command: 'solve',
      startedBy: 'ana',
      startedAt: ago(1),
      state: 'exited',
    };
    await db.run.create({ data: { ...run, outputBytes: 9, keptBytes: 9 } });
    await db.runOutput.create({ data: { drvmId, number: 1, bytes: Buffer.from('answer 42') } });
    const toAll = (own, ofCourse) => [
      ...Object.entries({ ana: 'a', bea: 'a', cai: 'b', dan: 'c' }).map(
        ([name, team]) => `${name}@x.edu [DRVS] ${own.replace('NAME', `net-${team}`)}`,
      ),
      `prof@x.edu [DRVS] ${ofCourse}`,
    ];

    await check(2);
    expect(await mails()).toEqual(toAll('The lease of NAME ends', 'The DRVMs of the course net stop'));
    expect(await noticesOf('bea')).toMatchObject([{ kind: 'ending', drvm: 'net-a', at: course.endsAt }]);

    (await admin.post('/courses/net/end')).expect(200);
    await check(2);
    expect(await mails()).toEqual(
      toAll(
        'The lease of NAME has ended, and the DRVM will be deleted',
        'DRVMs of the course net have stopped, and will be deleted',
      ),
    );
    expect(await noticesOf('prof')).toMatchObject([{ kind: 'ended', drvm: null, course: 'net' }]);

    await db.lease.updateMany({ data: endedAgo(8) });
    await check();
    expect([await db.drvm.count(), await db.backup.count()]).toEqual([3, 2]);
    await mails();
    await check(3);
    expect(await db.drvm.count()).toBe(0);
    expect(await mails()).toEqual(
      toAll(
        'NAME has been deleted. You can download its files',
        'DRVMs of the course net have been deleted. Their owners can download the files',
      ),
    );

    (await admin.delete('/courses/net')).expect(204);
    (await admin.post('/backups/prune')).expect(202);
    await settled();
    const [{ backup, at }] = await noticesOf('bea');
    expect(Math.round((Date.parse(at) - Date.now()) / DAY_MS)).toBe(90);
    const file = join(folder, 'net-a.tar.gz');
    const { token } = await clientOf('bea');
    const ended = await runInProcess(['backup', 'download', 'net-a'], folder, {
      DRVS_URL: site.api.url,
      DRVS_TOKEN: token,
    });
    expect(ended).toMatchObject({ code: 0 });
    expect(gunzipSync(readFileSync(file)).toString()).toMatch(
      new RegExp(`thesis of ${drvmId}.*drvs-runs/1.txt.*answer 42`, 's'),
    );
    const listedFor = async (name) =>
      (await (await clientOf(name)).get('/final-backups'))
        .expect(200)
        .items.map(({ drvm }) => drvm)
        .sort();
    expect(await Promise.all(['ana', 'cai', 'prof', 'audit', 'dean'].map(listedFor))).toEqual([
      ['net-a'],
      ['net-b'],
      [],
      [],
      ['net-a', 'net-b', 'net-c'],
    ]);
    await site.cluster.tenant('geology');
    const strangers = [
      ...(await Promise.all(['cai', 'prof', 'audit'].map(clientOf))),
      await site.api.clientFor('tenant-admin', 'geology'),
    ];
    for (const stranger of strangers) (await stranger.get(`/final-backups/${backup}/archive`)).expect(404);
  });

  test.each([
    [
      'fails',
      'the disk is damaged',
      () => {
        beforeExport = () => Promise.reject(new DrvsError('StorageDamaged', 'the disk is damaged'));
      },
    ],
    [
      'leaves out a file',
      '/a was removed or renamed before it was read',
      () => {
        warnings = ['/a was removed or renamed before it was read'];
      },
    ],
  ])('an expired DRVM whose backup %s is kept, with an alert', async (how, cause, spoil) => {
    const name = how.split(' ')[0];
    const id = await expired(name);
    spoil();
    await check(4);
    expect((await admin.get(`/drvms/${id}/lease`)).expect(200).keptBecause).toBe(cause);
    expect(await measure(db, 'backup.failed')).toContainEqual(expect.objectContaining({ drvmId: id }));
    expect(await db.event.count({ where: { drvmId: id, kind: 'lease.deletion-blocked' } })).toBe(1);
  });

  test('an expired DRVM is kept until its node is upgraded', async () => {
    const id = await expired('old');
    const { agentVersion } = await db.node.findFirstOrThrow();
    await db.node.updateMany({ data: { agentVersion: '0.5.0' } });
    await check(4).finally(() => db.node.updateMany({ data: { agentVersion } }));
    expect((await admin.get(`/drvms/${id}/lease`)).expect(200).keptBecause).toMatch(
      /^node1 must be upgraded/,
    );
    await check(3);
    expect(await exists(id)).toBe(false);
  });

  test('a suspended DRVM whose lease is extended during the backup is kept, and backed up again at its next end', async () => {
    const id = await expired('saved', 'suspend');
    beforeExport = async () =>
      void (await admin.post('/drvms/saved/lease/extend', { bySeconds: 86_400 })).expect(200);
    await check(4);
    expect((await db.drvm.findUniqueOrThrow({ where: { id } })).suspendedAt).not.toBeNull();
    [warnings, beforeExport] = [[SOCKET_LEFT_OUT], async () => {}];
    await db.lease.update({ where: { drvmId: id }, data: endedAgo(8) });
    await check(2);
    expect([await exists(id), await db.backup.count({ where: { drvmId: id } })]).toEqual([false, 2]);
    expect((await mails()).at(-1)).toBe(
      'dean@x.edu [DRVS] saved has been deleted. You can download its files',
    );
  });

  test('each person with a personal account is told, and gets back only what they could read', async () => {
    const id = await expired('hpc');
    const accounts = [];
    for (const name of ['eva', 'fer', 'idle', 'gone']) {
      const data = {
        name,
        role: 'member',
        email: `${name}@x.edu`,
        tenantId: site.tenantId,
        passwordHash: '',
      };
      const user = await db.user.create({ data });
      if (name === 'idle') continue;
      await (await clientOf(name)).delete('/drvms/hpc/files?path=/a');
      accounts.push({ name, uid: 2_000 + accounts.length, personId: user.id });
    }
    await db.user.update({ where: { name: 'gone' }, data: { restricted: true } });
    await until('the loss of access is recorded', () =>
      db.drvmUser.count({ where: { leftAt: { not: null } } }),
    );
    await db.$executeRaw`UPDATE drvm SET request = request || '{"accounts": "personal"}' WHERE id = ${id}::uuid`;
    const [eva, fer] = [{ uid: 2_000 }, { uid: 2_001 }];
    const closed = { kind: 'directory', mode: 0o700 };
    tree = [
      { path: 'home', kind: 'directory', mode: 0o755 },
      { path: 'home/.drvs-accounts.json', text: JSON.stringify(accounts) },
      { path: 'home/eva', ...eva, ...closed },
      { path: 'home/eva/key', ...eva, text: 'SECRET' },
      { path: 'home/eva/paper', ...fer, text: 'joint paper' },
      { path: 'home/fer', ...fer, ...closed },
      { path: 'home/fer/moved', ...eva, mode: 0o600, text: 'SECRET' },
      { path: 'home/fer/paper', ...fer, kind: 'link', target: 'home/eva/paper' },
      { path: 'home/fer/thesis', ...fer, mode: 0o600, text: 'thesis' },
      { path: 'home/fer.2009', uid: 2_009, kind: 'directory', mode: 0o755 },
      { path: 'home/shared', kind: 'directory', mode: 0o2775 },
      {
        path: 'home/shared/acl',
        ...eva,
        text: 'SECRET',
        acl: 'user::rw-,user:2001:---,group::r--,mask::r--,other::r--',
      },
      { path: 'home/shared/data', ...eva, text: 'data' },
      { path: 'home/shared/private', ...eva, ...closed },
      { path: 'home/shared/private/notes', ...eva, text: 'SECRET' },
    ];
    const toAll = (subject) => ['dean', 'eva', 'fer'].map((name) => `${name}@x.edu [DRVS] ${subject}`);

    await check();
    expect(await mails()).toEqual(toAll('The lease of hpc has ended, and the DRVM will be deleted'));
    expect(await noticesOf('fer')).toMatchObject([{ kind: 'ended', drvm: 'hpc' }]);
    await check(2);
    expect(await mails()).toEqual(toAll('hpc has been deleted. You can download its files'));

    const [{ backup }] = await noticesOf('fer');
    const { token } = await clientOf('fer');
    const settings = { DRVS_URL: site.api.url, DRVS_TOKEN: token };
    expect(await runInProcess(['backup', 'download', 'hpc'], folder, settings)).toMatchObject({ code: 0 });
    const tar = (option) => execFileSync('tar', [option, join(folder, 'hpc.tar.gz')], { encoding: 'utf8' });
    expect(tar('-tf').trim().split('\n')).toEqual(
      ['fer', 'fer/thesis', 'shared', 'shared/data', 'fer/paper'].map((name) => `./home/${name}`),
    );
    expect(tar('-xOf')).toBe('thesisdatajoint paper');
    for (const name of ['idle', 'gone'])
      (await (await clientOf(name)).get(`/final-backups/${backup}/archive`)).expect(404);
  });

  test('a deletion that was due before the upgrade gets a notice and another week', async () => {
    const id = await expired('old');
    const migration = readFileSync(
      new URL('../../prisma/migrations/20270108000040_final_backups/migration.sql', import.meta.url),
      'utf8',
    );
    await db.$executeRawUnsafe(/^UPDATE .*/m.exec(migration)[0]);
    await check(3);
    expect(await mails()).toEqual([
      'dean@x.edu [DRVS] The lease of old has ended, and the DRVM will be deleted',
    ]);
    const { filesUntil } = (await admin.get(`/drvms/${id}/lease`)).expect(200);
    expect(Math.round((Date.parse(filesUntil) - Date.now()) / DAY_MS)).toBe(7);
  });

  test('a site that has chosen no schedule backs its control plane up daily, until that is turned off', async () => {
    const repository = async () => (await admin.get('/backups/repository')).expect(200);
    const nextRun = async () => Date.parse((await repository()).nextRunAt) - Date.now();
    await until('the first run is planned', async () => (await nextRun()) < DAY_MS);
    await db.backupState.updateMany({ data: { nextRunAt: new Date() } });
    const scheduled = { params: { path: ['isScheduled'], equals: true }, state: 'succeeded' };
    await until(
      'the run has pruned',
      () => db.operation.count({ where: { ...scheduled, kind: 'backup.prune' } }),
      TEST_MS,
    );
    const run = await db.operation.findMany({ where: { params: scheduled.params }, orderBy: { id: 'asc' } });
    expect(run).toMatchObject([
      { subject: 'control-plane', params: { verify: true } },
      { kind: 'backup.prune' },
    ]);
    expect([(await repository()).scheduled, Math.round((await nextRun()) / 3_600_000)]).toEqual([
      'control-plane',
      24,
    ]);
    (await admin.send('PUT', '/settings/backup.schedule', { value: null })).expect(200);
    await until('no run is planned', async () => (await repository()).nextRunAt === null);
    expect((await repository()).scheduled).toBe('nothing');
  });
});
