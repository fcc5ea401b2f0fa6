import { randomUUID } from 'node:crypto';
import { DrvsError, encodeFrame, includesAccess } from '@drvs/contracts';
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { createClient } from 'graphql-ws';
import { WebSocket } from 'ws';
import { BackupCatalog } from '../../apps/api/src/backups/repository/backup-catalog.js';
import { definitionOf } from '../../apps/api/src/backups/steps/drvm-definition.js';
import { findDrvm } from '../../apps/api/src/drvms/model/drvm-view.js';
import { SshLogins } from '../../apps/api/src/interactive/ssh/ssh-logins.js';
import { AlertWatch } from '../../apps/api/src/monitoring/alerts/alert-watch.js';
import { newApiToken } from '../../apps/api/src/platform/access/secrets.js';
import type { AgentPeer } from '../support/agent-peer.js';
import { ApiClient } from '../support/api.js';
import {
  documentOf,
  graphqlCalls,
  restCalls,
  type Samples,
  subscriptionFields,
} from '../support/api-surface.js';
import { type StartedCluster, startCluster, until } from '../support/cluster.js';

let site: StartedCluster;
let agent: AgentPeer;
const as: Record<string, ApiClient> = {};
const actors = {};
/** The long calls that containers are serving now. */
const serving = new Set<string>();

/** Each person's access to the private DRVMs; `hidden` is not even told that they exist. */
const ACCESS = {
  teacher: 'admin',
  ana: 'owner',
  manager: 'manage',
  partner: 'use',
  tutor: 'use',
  reader: 'view',
  auditor: 'none',
  classmate: 'hidden',
  robot: 'hidden',
  outsider: 'hidden',
};
const SHARES = { manager: 'manage', partner: 'use', 'group:tutors': 'use', reader: 'view' };
const SMALL = { cpu: 0.1, memoryMiB: 192 };

async function tokenFor(name, role, tenantId, userId) {
  const { id, token, hash } = newApiToken();
  await site.database.unrestricted.apiToken.create({
    data: { id, hash, name, role, tenantId, createdById: userId },
  });
  as[name] = new ApiClient(site.api.url, token);
  actors[name] = { userId, tokenId: id, name, role, tenantId };
}

async function addLimitedToken(name, creator, drvm, access) {
  const { token } = (await creator.post('/tokens', { name, drvm, access })).expect(201);
  as[name] = new ApiClient(site.api.url, token);
}

async function addPerson(name, role = 'member', tenantId = site.tenantId) {
  const { id } = await site.database.unrestricted.user.create({
    data: { name, role, tenantId, passwordHash: '' },
  });
  await tokenFor(name, role, tenantId, id);
}

const restrict = (name) => as.teacher.patch(`/users/${name}`, { restricted: true });

async function ended(client, operation) {
  const result = (await client.get(`/operations/${operation.id}/wait?timeoutSeconds=120`)).expect(200);
  expect(result).toMatchObject({ state: 'succeeded' });
}

async function create(name, more = {}) {
  const { drvm, operation } = (await as.teacher.post('/drvms', { name, ...SMALL, ...more })).expect(202);
  await ended(as.teacher, operation);
  return drvm.id;
}

const share = async (drvm, grantee, access, by = as.ana) =>
  (await by.send('PUT', `/drvms/${drvm}/shares/${grantee}`, { access })).expect(200);

async function createShared(name, more = {}) {
  const id = await create(name, { owner: 'ana', ...more });
  for (const [grantee, access] of Object.entries(SHARES)) await share(id, grantee, access);
  return id;
}

const names = async (client, query = '') =>
  (await client.get(`/drvms${query}`)).expect(200).items.map(({ name }) => name);

async function addBackup(drvmId, changes = {}) {
  const catalog = site.api.app.get(BackupCatalog);
  await catalog.setState({ location: (await catalog.repository(AbortSignal.timeout(60_000))).location });
  const drvm = { ...definitionOf(await findDrvm(site.database.unrestricted, drvmId)), ...changes };
  const [id, { clusterId }] = [randomUUID(), await catalog.state()];
  const counts = { files: 1, bytes: 1, snapshot: 'abcdef12', isScheduled: false };
  await catalog.add([{ format: 1, id, clusterId, createdAt: new Date().toISOString(), ...counts, drvm }]);
  return id;
}

beforeAll(async () => {
  site = await startCluster();
  for (const key of ['rateLimits.token', 'rateLimits.tenant'])
    (await site.api.admin.send('PUT', `/settings/${key}`, { value: null })).expect(200);
  agent = await site.cluster.node('node1');
  await site.database.pool.query('UPDATE inventory SET total = total * 4');
  agent.containerCall = async (drvmId, method, params, { signal }) => {
    if (method === 'process.list' || method === 'process.listEnded') return [];
    if (method === 'file.list') {
      const path = params.path === '/' ? '/.snapshots' : `${params.path}/sample`;
      return [{ path, kind: 'directory', size: 0, mode: 0o755, modifiedAt: new Date().toISOString() }];
    }
    if (method === 'console.list')
      return [
        {
          console: 1,
          pid: 2,
          node: 'node1',
          command: 'sh',
          viewers: 0,
          startedAt: new Date().toISOString(),
          rows: 24,
          columns: 80,
        },
      ];
    if (!(params.follow || method === 'console.attach' || method === 'port.connect') || params.pid === 1)
      throw new DrvsError('StateConflict', 'the container was reached');
    const call = [drvmId, method, params.pid].join(' ').trim();
    serving.add(call);
    await new Promise((resolve) => signal.addEventListener('abort', resolve));
    serving.delete(call);
    throw signal.reason;
  };
  await addPerson('teacher', 'tenant-admin');
  await addPerson('auditor', 'auditor');
  await addPerson('outsider', 'tenant-admin', await site.cluster.tenant('chemistry'));
  for (const name of ['ana', 'manager', 'partner', 'tutor', 'reader', 'classmate']) await addPerson(name);
  await tokenFor('robot', 'member', site.tenantId, actors.teacher.userId);
  (await as.teacher.post('/groups', { name: 'tutors', members: ['tutor'] })).expect(201);
  await create('commons');
  await addPerson('newcomer');
  // A restriction takes away nothing that was given.
  for (const name of ['student', 'visitor']) await addPerson(name);
  for (const name of ['student', 'visitor', 'manager', 'tutor']) (await restrict(name)).expect(200);
}, 120_000);

afterAll(async () => {
  site?.cluster.stop();
  await site?.stop();
});

function subscribe(who, request) {
  const client = createClient({
    url: `${site.api.url.replace('http', 'ws')}/graphql`,
    webSocketImpl: WebSocket,
    connectionParams: { authorization: `Bearer ${as[who].token}` },
    retryAttempts: 0,
  });
  return { results: client.iterate(request), [Symbol.asyncDispose]: async () => client.dispose() };
}

/** The next result of a subscription, as the outcome of a call. */
async function nextOf({ results }) {
  const result = await results.next().then(
    ({ value }) => value,
    (errors) => ({ errors }),
  );
  return { code: result.errors?.[0].extensions.code ?? null, text: JSON.stringify(result) };
}

function openSocket(who, path) {
  const socket = new WebSocket(`${site.api.url.replace('http', 'ws')}/api/v1/${path}`, {
    headers: { authorization: `Bearer ${as[who].token}` },
  });
  const messages = [];
  socket.on('message', (data) => messages.push(JSON.parse(String(data))));
  const closed = new Promise((resolve) =>
    socket.once('close', (code) => resolve({ code, problem: messages.at(-1)?.problem })),
  );
  return { socket, closed };
}

describe('the permission matrix', () => {
  /** The access that each route and field about one DRVM needs. One that is missing here fails the first test. */
  const NEEDED = Object.fromEntries(
    Object.entries({
      none: `drvms.show leases.show drvmContainers.showLimits drvmNetwork.show drvmRules.show sharing.show
        lease drvmLimits drvmNetwork drvmRules sharing`,
      view: `consoles.list files.look files.read fileTree.read processes.list processes.show processes.output
        processes.wait processes.previewMigration snapshots.list
        runs.list runs.show runs.output runs run runOutput fileTree.archive files.readText textFile
        jobQueue.list jobQueue.show jobQueue.output jobQueue.usage jobs job jobOutput jobUsage guests.list guests
        consoles endedProcesses file files migrationPreview output snapshots processes processPage
        people.list people.showPolicy drvmAccounts jobPolicy people.showDiskPolicy diskPolicy
        jobQueue.report jobQueue.script jobReport jobScript projects.list projects jobLoans.list jobLoans
        reservations.list reservations projectFolders.list projectFolders
        services.list services.show services.logs services.crontab services serviceLogs crontab`,
      use: `consoles.open consoles.close consoles.ticket files.remove files.write files.makeDirectory files.rename
        files.setMode setFileMode
        files.saveText saveTextFile jobQueue.submit jobQueue.control submitJob controlJob guests.control controlGuest
        services.add services.control services.setCrontab addService controlService setCrontab
        guestExports.prepare guestExports.download
        applications.list applications applications.wake applications.open applications.stop wakeDrvm openApplication stopApplication
        fileTree.write processes.start processes.kill processes.migrate attachment.acknowledge attachment.input
        snapshots.create openConsole closeConsole consoleTicket removeFile makeDirectory renameFile runProgram
        runs.deleteOutput deleteRunOutput killProcess migrateProcess createSnapshot snapshots.remove snapshots.restore deleteSnapshot restoreSnapshot`,
      manage: `drvms.start drvms.stop drvms.suspend drvms.resume sharing.share sharing.unshare
        startDrvm stopDrvm suspendDrvm resumeDrvm shareDrvm unshareDrvm guests.configure configureGuests
        people.limitDisk people.replaceDiskPolicy setAccountDiskLimit setDiskPolicy
        reservations.set reservations.remove setReservation removeReservation
        queueImport.import importJobConfiguration
        people.convert people.reassign people.replacePolicy convertDrvmAccounts reassignDrvmAccount setJobPolicy
        projects.set projects.change projects.remove setProject changeProjects removeProject`,
      admin: `drvms.remove resize.resize devices.attach devices.detach devices.move leases.set leases.remove leases.extend
        drvmContainers.changeLimits drvmContainers.rotateKeys drvmNetwork.change drvmRules.change mending.mend
        environments.assign setDrvmEnvironment
        sharing.setOwner quarantine.adopt quarantine.purge deleteDrvm resizeDrvm planResize attachDevice detachDevice
        moveDevice setLease removeLease extendLease setDrvmLimits rotateDrvmKeys setDrvmNetwork setDrvmRules
        mendDrvmRules setDrvmOwner adoptQuarantined purgeQuarantined`,
    }).flatMap(([access, calls]) => calls.split(/\s+/).map((name) => [name, access])),
  );
  const bytes = new Uint8Array([1]);
  const calls = [
    ...restCalls({
      'files.write': bytes,
      'files.setMode': { path: '/a', mode: '664' },
      'attachment.input': bytes,
      'fileTree.write': encodeFrame({ entries: [] }, new Uint8Array()),
      'processes.start': { program: '/bin/true' },
      'services.add': { name: 'web', command: ['true'] },
      'processes.migrate': { to: 'node1' },
      'leases.set': { forSeconds: 3_600 },
      'resize.resize': { cpu: 0.2 },
      'drvmNetwork.change': { outbound: [] },
      'environments.assign': { environment: null },
    }),
    ...graphqlCalls(),
    ...subscriptionFields().map((field) => ({
      name: field.name,
      required: field.args.map(({ name }) => name),
      async send(_, token, samples) {
        const who = Object.keys(as).find((name) => as[name].token === token);
        await using subscription = subscribe(who, documentOf('subscription', field, samples));
        return await nextOf(subscription);
      },
    })),
  ].filter(
    ({ name, required }) =>
      required.includes('drvm') || (required.includes('id') && /Drvm$|Resize$/.test(name)),
  );
  const PEOPLE = { ...ACCESS, lecturer: 'use', assistant: 'view', colleague: 'hidden', abroad: 'hidden' };
  let samples: Samples;

  beforeAll(async () => {
    const id = await createShared('matrix', { lease: { forSeconds: 86_400 } });
    const db = site.database.unrestricted;
    const terms = { tenantId: site.tenantId, template: 'none', request: {}, perTeam: false, keepSeconds: 1 };
    const course = await db.course.create({
      data: { ...terms, name: 'own', seats: { create: { id, drvmName: 'own-ana', drvmId: id } } },
    });
    const other = await db.course.create({ data: { ...terms, name: 'other' } });
    for (const [who, { id: courseId }, role] of [
      ['lecturer', course, 'teacher'],
      ['assistant', course, 'assistant'],
      ['colleague', other, 'teacher'],
    ]) {
      await addPerson(who);
      await db.courseStaff.create({ data: { courseId, role, userId: actors[who].userId } });
    }
    await share('commons', 'visitor', 'view', as.teacher);
    await share('commons', 'group:tutors', 'use', as.teacher);
    await addLimitedToken('viewing-token', as.ana, 'matrix', 'view');
    await addLimitedToken('using-token', site.api.admin, 'commons', 'use');
    // The account behind `ana`, in its own department.
    await addPerson('abroad', 'member', actors.outsider.tenantId);
    await db.user.update({ where: { name: 'ana' }, data: { accountId: actors.abroad.userId } });
    samples = {
      ...{
        drvm: id,
        id,
        pid: 1,
        pids: 1,
        run: 1,
        job: 1,
        guest: 'guest1',
        application: 'jupyterlab',
        console: 1,
        offset: 0,
        path: '/a',
        from: '/a',
        to: 'node1',
        program: '/bin/true',
      },
      ...{ grantee: 'nobody', access: 'view', bySeconds: 3_600, owner: 'ana', action: 'cancel' },
      JobPolicyInput: {},
      AddServiceInput: { name: 'web', command: ['true'] },
      JobImportInput: { files: [{ name: 'slurm.conf', text: 'PartitionName=short Nodes=ALL' }] },
      project: 'optics',
      ProjectInput: { members: [] },
      JobReservationInput: { start: '2027-03-02T14:00', timeZone: 'UTC', minutes: 60 },
      LeaseInput: { forSeconds: 3_600 },
      ResizeDrvmInput: { cpu: 0.2 },
      DrvmRulesInput: { require: [] },
      DrvmLimitsInput: { cpuWeight: 100 },
      DrvmNetworkInput: { outbound: [] },
    };
  }, 120_000);

  test('names every route and field that takes a DRVM', () => {
    expect([...new Set(calls.map(({ name }) => name))].sort()).toEqual(Object.keys(NEEDED).sort());
  });

  test.each([
    ...Object.entries(PEOPLE).map(([who, access]) => [who, 'matrix', access]),
    ['student', 'commons', 'hidden'],
    ['visitor', 'commons', 'view'],
    ['tutor', 'commons', 'use'],
    ['viewing-token', 'matrix', 'view'],
    ['using-token', 'commons', 'use'],
    ['using-token', 'matrix', 'hidden'],
  ])(
    'holds for %s, whose access to %s is %s',
    async (who, drvm, access) => {
      const { id } = (await as.teacher.get(`/drvms/${drvm}`)).expect(200);
      const wrong = [];
      for (const call of calls) {
        const needed = NEEDED[call.name];
        if (needed === 'admin' && access === 'admin') continue;
        // The null of a DRVM without a lease reads as NotFound.
        if (call.name === 'lease' && drvm === 'commons' && access !== 'hidden') continue;
        const values = {
          ...samples,
          drvm: id,
          id,
          ...(/rename/.test(call.name) && { to: '/b' }),
          ...(call.name === 'setFileMode' && { mode: '664' }),
          ...(/reassign/.test(call.name) && { action: 'retire' }),
          ...(/guest|service/i.test(call.name) && { action: 'restart' }),
        };
        const send = (more) => call.send(site.api.url, as[who].token, { ...values, ...more }, ['owner']);
        const { code, text } = await send();
        if (code === null && /^(drvms\.(start|stop|suspend)|(start|stop|suspend)Drvm)$/.test(call.name)) {
          const answer = JSON.parse(text);
          await ended(as.teacher, answer.data?.result ?? answer);
          if (/stop|suspend/.test(call.name))
            await ended(as.teacher, (await as.teacher.post('/drvms/matrix/start')).expect(202));
        }
        const isUnknown = code === 'NotFound' && /there is no DRVM|"result":null/.test(text);
        if (access === 'hidden') {
          const missing = randomUUID();
          const other = await send({ drvm: missing, id: missing });
          const isSame = text.replaceAll(id, missing) === other.text;
          if (!isSame || !['NotFound', 'NotAllowed'].includes(code)) wrong.push([call.name, text]);
        } else if (includesAccess(access, needed)) {
          if (isUnknown || ['NotAllowed', 'InvalidInput', 'Internal'].includes(code))
            wrong.push([call.name, text]);
        } else if (code !== 'NotAllowed') wrong.push([call.name, text]);
      }
      expect(wrong).toEqual([]);
    },
    120_000,
  );

  test('gives a limited token no more than its creator has now', async () => {
    const accessOf = async (who, drvm) => (await as[who].get(`/drvms/${drvm}/shares`)).body.access;
    const tooMuch = { name: 'too-much', drvm: 'matrix', access: 'manage' };
    (await as.partner.post('/tokens', tooMuch)).expect(403);
    (await as.robot.post('/tokens', tooMuch)).expect(404);
    (await as.teacher.post('/tokens', { ...tooMuch, role: 'member' })).expect(400);
    (await as.teacher.post('/tokens', { name: 'no-drvm', role: 'member', access: 'view' })).expect(400);
    await addLimitedToken('head-token', as.teacher, 'commons', 'manage');
    expect(await accessOf('head-token', 'commons')).toBe('manage');
    await share('matrix', 'newcomer', 'manage');
    await addLimitedToken('script-token', as.newcomer, 'matrix', 'manage');
    expect([await names(as['script-token']), await accessOf('script-token', 'matrix')]).toEqual([
      ['matrix'],
      'manage',
    ]);
    expect((await as.newcomer.get('/tokens')).expect(200).items).toContainEqual(
      expect.objectContaining({ drvm: 'matrix', access: 'manage' }),
    );
    await share('matrix', 'newcomer', 'view');
    expect(await accessOf('script-token', 'matrix')).toBe('view');
    await as.ana.delete('/drvms/matrix/shares/newcomer');
    expect(await names(as['script-token'])).toEqual([]);
  });

  test("keeps a limited token from its owner's account, and from all that names no DRVM", async () => {
    const token = as['viewing-token'];
    (await token.post('/tokens', { name: 'child', role: 'member' })).expect(403);
    (await token.post('/drvms', { name: 'by-token', ...SMALL })).expect(403);
    (await token.get('/users/ana')).expect(403);
    expect((await token.get('/ssh-keys')).status).not.toBe(200);
    expect((await token.get('/tokens')).expect(200).items).toMatchObject([{ name: 'viewing-token' }]);
    expect(JSON.stringify((await token.get('/events')).expect(200))).not.toContain('commons');
  });

  test('closes a quarantined DRVM, open or shared, to all but administrators', async () => {
    const db = site.database.unrestricted;
    const open = await create('matrix-open');
    await addBackup(open);
    const { id: nodeId } = await db.node.create({
      data: { name: 'away', credentialHash: 'away', agentVersion: '0.2.0', inventory: {} },
    });
    const copy = { nodeId, reason: 'newer', role: 'primary', state: 'running' };
    await db.quarantinedCopy.createMany({ data: [open, samples.id].map((drvmId) => ({ drvmId, ...copy })) });
    try {
      const wrong = [];
      for (const [who, id] of [
        ['classmate', open],
        ['auditor', open],
        ['ana', samples.id],
      ]) {
        for (const call of calls) {
          if (who === 'auditor' && NEEDED[call.name] === 'none') continue;
          const values = {
            ...samples,
            drvm: id,
            id,
            ...(/rename/.test(call.name) && { to: '/b' }),
            ...(call.name === 'setFileMode' && { mode: '664' }),
            ...(/reassign/.test(call.name) && { action: 'retire' }),
            ...(/guest|service/i.test(call.name) && { action: 'restart' }),
          };
          const { code, text } = await call.send(site.api.url, as[who].token, values, ['owner']);
          if (!['NotFound', 'NotAllowed'].includes(code)) wrong.push([who, call.name, text]);
        }
        const { problem } = await openSocket(who, `port-forward?drvm=${id}&port=80`).closed;
        if (problem.code !== 'NotAllowed') wrong.push([who, 'port-forward', problem.detail]);
      }
      expect(wrong).toEqual([]);
      for (const path of ['drvms', 'home', 'backups', 'events', 'operations'])
        expect(JSON.stringify((await as.ana.get(`/${path}`)).expect(200))).not.toContain('matrix');
      expect((await as.ana.get('/drvms/matrix/files?path=/')).expect(403).detail).toContain('is closed');
      // Who could not see it before learns nothing now.
      (await as.classmate.get('/drvms/matrix/files?path=/')).expect(404);
      (await as.student.get('/drvms/matrix-open/files?path=/')).expect(404);
      (await as.teacher.get('/drvms/matrix/processes')).expect(200);
    } finally {
      await db.node.delete({ where: { id: nodeId } });
    }
    (await as.classmate.get('/drvms/matrix-open/processes')).expect(200);
    await ended(as.teacher, (await as.teacher.delete('/drvms/matrix-open')).expect(202));
    await db.backup.deleteMany({ where: { drvmId: open } });
  }, 120_000);

  async function keyOf({ id: userId }, drvm) {
    const data = { userId, name: 'laptop', type: 'ssh-ed25519', fingerprint: crypto.randomUUID() };
    const { id: keyId } = await site.database.unrestricted.sshKey.create({ data });
    return { kind: 'key', keyId, drvm, address: '' };
  }

  test('lets only those who may use a DRVM log in by SSH, from any of their departments', async () => {
    for (const [who, access] of Object.entries({ ...PEOPLE, abroad: 'owner' }).filter(
      ([name]) => name !== 'robot',
    )) {
      const user = await site.database.unrestricted.user.findUniqueOrThrow({ where: { name: who } });
      const refusal = await site.api.app
        .get(SshLogins)
        .admit(await keyOf(user, 'matrix'), new AbortController())
        .catch((error) => error);
      // Who is let through learns that this kind of DRVM has no logins.
      const code =
        access === 'hidden' ? 'NotFound' : includesAccess(access, 'use') ? 'StateConflict' : 'NotAllowed';
      expect([who, refusal.code]).toEqual([who, code]);
    }
  });

  test.each([
    ['student', 'NotFound'],
    ['visitor', 'NotAllowed'],
  ])('refuses the restricted %s SSH and ports of a DRVM without an owner', async (who, code) => {
    const user = await site.database.unrestricted.user.findUniqueOrThrow({ where: { name: who } });
    await expect(
      site.api.app.get(SshLogins).admit(await keyOf(user, 'commons'), new AbortController()),
    ).rejects.toMatchObject({ code });
    expect((await openSocket(who, 'port-forward?drvm=commons&port=80').closed).problem.code).toBe(code);
  });

  test.each([
    ['forward a port', 'port-forward'],
    ['open its screen', 'screen'],
  ])('lets only those who may use a DRVM %s', async (_, path) => {
    const refusals = {};
    for (const who of Object.keys(ACCESS)) {
      const { problem } = await openSocket(who, `${path}?drvm=${samples.id}&port=80`).closed;
      // Who is let through learns that this kind of DRVM has neither.
      refusals[who] = /port forwarding|support guests/.test(problem.detail) ? null : problem.code;
    }
    expect(refusals).toEqual({
      ...{ teacher: null, ana: null, manager: null, partner: null, tutor: null },
      ...{
        reader: 'NotAllowed',
        auditor: 'NotAllowed',
        classmate: 'NotFound',
        robot: 'NotFound',
        outsider: 'NotFound',
      },
    });
  });
});

describe('what names a private DRVM', () => {
  let ids: string[];
  let live: string;
  let traces: RegExp;

  beforeAll(async () => {
    const { pool } = site.database;
    live = await createShared('secret-live', { lease: { forSeconds: 86_400 }, affinity: ['commons'] });
    const gone = await create('secret-gone', { owner: 'ana' });
    const backups = [
      await addBackup(live),
      await addBackup(gone),
      await addBackup(live, { id: randomUUID(), name: 'secret-forgotten' }),
    ];
    const rule = {
      name: 'watch',
      metric: 'drvm.degraded',
      comparison: 'below',
      threshold: 1,
      forSeconds: 0,
      severity: 'warning',
    };
    (await as.teacher.post('/alert-rules', { ...rule, subject: 'drvm/physics/secret-live' })).expect(201);
    (await as.teacher.post('/alert-rules', { ...rule, name: 'watch-all' })).expect(201);
    await until('the alerts fire', async () => {
      await site.api.app
        .get(AlertWatch)
        .check(Date.now())
        .catch(() => undefined);
      return (
        (await pool.query(`SELECT FROM alert WHERE subject LIKE '%secret%' AND state = 'firing'`)).rowCount >=
        3
      );
    });
    const plan = (await as.teacher.post('/plans', { kind: 'balance' })).expect(201);
    const lease = { startsAt: new Date(Date.now() + 86_400_000).toISOString(), forSeconds: 3_600 };
    const { waiting } = (
      await as.teacher.post('/drvms', { name: 'secret-queued', owner: 'ana', ...SMALL, lease })
    ).expect(201);
    const deletion = (await as.teacher.delete(`/drvms/${gone}`)).expect(202);
    await ended(as.teacher, deletion);
    const of = `FROM drvm d, node n WHERE d.id = '${live}'`;
    await pool.query(`
      INSERT INTO telemetry_subject (node_id, drvm_id, tenant_id, node, drvm) SELECT n.id, d.id, d.tenant_id, n.name, d.name ${of}
        ON CONFLICT DO NOTHING;
      INSERT INTO energy_share (hour, drvm_id, drvm, tenant_id, joules) SELECT date_trunc('hour', now()), d.id, d.name, d.tenant_id, 1 ${of}
        ON CONFLICT DO NOTHING;
      INSERT INTO usage_measured (drvm_id, node_id, hour, tenant_id, tenant, drvm, node)
        SELECT d.id, n.id, 'epoch', d.tenant_id, 'physics', d.name, n.name ${of};
      INSERT INTO published_port (node_id, port, target, drvm_id, tenant_id) SELECT n.id, 8080, 80, d.id, d.tenant_id ${of};
      WITH device AS (INSERT INTO device (node_id, key, host, type, name) SELECT id, 'gpu:0', name, 'gpu', 'gpu0' FROM node RETURNING id)
      INSERT INTO device_allocation (device_id, node_id, drvm_id, tenant_id) SELECT (SELECT id FROM device), n.id, d.id, d.tenant_id ${of}`);
    ids = [live, deletion.id, plan.id, waiting.id, ...backups];
    traces = new RegExp(['secret-', live, gone].join('|'));
  }, 120_000);

  /** The reads that succeed and mention one of them. Each is tried plainly, with its filters, and with every id. */
  async function readsWithTraces(who, pattern = traces) {
    const commons = (await as.teacher.get('/drvms/commons')).expect(200).id;
    const found = new Set();
    const reads = [...restCalls(), ...graphqlCalls()].filter(
      ({ isRead, name }) => isRead && !/^(singleSignOn|openapi)/.test(name),
    );
    for (const call of reads) {
      const takes = (name) => [...call.required, ...call.optional].includes(name);
      const variants = [
        { drvm: commons },
        ...(takes('drvm') ? [{ drvm: live }, { drvm: 'secret-gone' }] : []),
        ...(takes('id') || takes('request') ? ids.map((id) => ({ id, request: id })) : []),
      ];
      for (const [index, variant] of variants.entries()) {
        const samples = {
          node: 'node1',
          name: 'node1',
          tenant: 'physics',
          first: 50,
          group: 'tutors',
          at: new Date().toISOString(),
          pid: 1,
          path: '/',
          ...variant,
        };
        const { code, text } = await call.send(
          site.api.url,
          as[who].token,
          samples,
          index === 0 ? ['first'] : ['first', 'drvm', 'id'],
        );
        expect([call.name, code]).not.toEqual([
          call.name,
          expect.stringMatching(/^(Internal|GRAPHQL|TooMany)/),
        ]);
        if (code === null && pattern.test(text)) found.add(call.name);
      }
    }
    return [...found];
  }

  test('is in no response to a classmate', async () => {
    expect(await readsWithTraces('classmate')).toEqual([]);
  }, 120_000);

  test("is in the owner's responses", async () => {
    expect(await readsWithTraces('ana')).toEqual(
      expect.arrayContaining(
        `alerts.list alerts.rules allocations.list backups.list backups.show candidates.waiting devices.list drvms.list
         energy.report eventStream.list nodes.show operations.list operations.show selfService.home telemetry.history
         alerts backups clusterAt clusterMap drvms energy events home nodePage nodes operations queue`.split(
          /\s+/,
        ),
      ),
    );
  }, 120_000);

  const tablesWithTraces = (who, pattern = traces) =>
    site.database.as(actors[who], async (tx) => {
      // `private_drvm` has ids only, and the policies read it.
      const tables =
        await tx.$queryRaw`SELECT relname::text FROM pg_class WHERE relnamespace = 'public'::regnamespace
        AND relkind IN ('r', 'p', 'v') AND has_table_privilege(oid, 'SELECT') AND relname <> 'private_drvm' ORDER BY 1`;
      const found = [];
      for (const { relname } of tables) {
        const rows = await tx.$queryRawUnsafe(
          `SELECT 1 FROM "${relname}" t WHERE t::text ~ $1`,
          pattern.source,
        );
        if (rows.length > 0) found.push(relname);
      }
      return found;
    });

  test('is hidden by PostgreSQL itself, in every table', async () => {
    expect(await tablesWithTraces('classmate')).toEqual([]);
    expect(await tablesWithTraces('robot')).toEqual([]);
    expect(await tablesWithTraces('ana')).toEqual(
      expect.arrayContaining(
        `alert alert_rule backup device_allocation drvm drvm_affinity drvm_share energy_share event lease operation plan
         published_port slice telemetry_subject usage_measured usage_span waiting_request`.split(/\s+/),
      ),
    );
  });

  test("is in none of a classmate's subscriptions", async () => {
    const texts = {};
    for (const field of subscriptionFields().filter(
      ({ args }) => !args.some(({ name }) => name === 'drvm'),
    )) {
      await using subscription = subscribe('classmate', documentOf('subscription', field, { id: ids[1] }));
      const first = nextOf(subscription).then(({ text }) => (texts[field.name] = text));
      // Until one arrives, a private event always precedes one that the classmate may see.
      await until(`a result of ${field.name}`, async () => {
        await share(live, 'reader', 'view');
        (await as.teacher.patch('/drvms/commons/rules', { require: [] })).expect(200);
        return texts[field.name];
      });
      expect(await first).not.toMatch(traces);
    }
    expect(Object.keys(texts).sort()).toEqual(['clusterMap', 'events', 'operation', 'telemetry']);
    expect(texts.operation).toContain('NotFound');
    for (const name of ['clusterMap', 'events', 'telemetry']) expect(texts[name]).toContain('commons');
  }, 60_000);

  test("still counts in the department's totals", async () => {
    const usedFor = async (who) => (await as[who].get('/tenants/physics')).expect(200).used;
    expect(await usedFor('classmate')).toEqual(await usedFor('teacher'));
  });

  test('is left out of the plans of those who may not use it', async () => {
    const { id } = (await as.reader.post('/plans', { kind: 'balance' })).expect(201);
    const { drvmIds } = await site.database.unrestricted.plan.findUniqueOrThrow({ where: { id } });
    expect(drvmIds).toEqual([(await as.reader.get('/drvms/commons')).expect(200).id]);
    expect((await as.classmate.get(`/plans/${ids[2]}`)).status).toBe(404);
  });

  test.each([
    ['deleted', 5],
    ['forgotten by the database', 6],
  ])(
    'stays private when it is restored after being %s',
    async (_, index) => {
      const name = `restored-${index}`;
      const catalog = site.api.app.get(BackupCatalog);
      const { id } = (await as.teacher.post(`/backups/${ids[index]}/restore`, { name })).expect(202);
      // The backup has no files, so the restore fails and the DRVM goes: its record of privacy stays.
      const { drvmIds } = await site.database.unrestricted.operation.findUniqueOrThrow({ where: { id } });
      expect(
        await site.database.unrestricted.privateDrvm.findUnique({ where: { drvmId: drvmIds[0] } }),
      ).toMatchObject({
        ownerId: (await catalog.manifest(ids[index])).drvm.ownerId,
      });
      expect([
        (await as.ana.get(`/operations/${id}`)).status,
        (await as.classmate.get(`/operations/${id}`)).status,
      ]).toEqual([200, 404]);
    },
    120_000,
  );

  test('is recorded on the nodes, for an adoption', () => {
    expect(agent.specs.get(live).definition.request.ownerId).toBe(actors.ana.userId);
  });

  test("stays hidden from a restricted member when it is opened, as do the department's other resources", async () => {
    const { pool } = site.database;
    const own = await create('homework', { owner: 'student' });
    (await as.teacher.send('PUT', `/drvms/${live}/owner`, { owner: null })).expect(200);
    (await as.teacher.post('/groups', { name: 'secret-group', members: ['ana'] })).expect(201);
    (await as.teacher.post('/templates', { name: 'secret-template', body: SMALL })).expect(201);
    await pool.query(`
      DELETE FROM private_drvm WHERE drvm_id NOT IN (SELECT id FROM drvm);
      INSERT INTO event (kind, tenant_id, text) VALUES ('image.created', '${site.tenantId}', 'secret-image');
      INSERT INTO image SELECT gen_random_uuid(), '${site.tenantId}', name, 'sha256:' || repeat('0', 64), 1, 2, 'x64', '{}', 'import', '', '{}', ''
        FROM unnest(ARRAY['secret-image', 'lesson']) AS name;
      UPDATE drvm SET request = request || jsonb_build_object('image', 'lesson@sha256:' || repeat('0', 64)) WHERE id = '${own}'`);
    const open = new RegExp(`${traces.source}|commons`);

    expect(await tablesWithTraces('classmate', open)).toEqual(
      expect.arrayContaining([
        'alert',
        'backup',
        'event',
        'operation',
        'image',
        'template',
        'user_group',
        'waiting_request',
      ]),
    );
    expect(await tablesWithTraces('student', open)).toEqual([]);
    expect(await readsWithTraces('student', open)).toEqual([]);
    for (const path of ['drvms', 'home', 'events', 'operations', 'images'])
      expect(JSON.stringify((await as.student.get(`/${path}`)).expect(200))).toContain('homework');
    for (const field of subscriptionFields().filter(({ name }) =>
      /^(clusterMap|events|telemetry)$/.test(name),
    )) {
      await using subscription = subscribe('student', documentOf('subscription', field, {}));
      let text: string;
      const first = nextOf(subscription).then((result) => (text = result.text));
      await until(`a result of ${field.name}`, async () => {
        for (const drvm of ['commons', own]) await share(drvm, 'visitor', 'view', as.teacher);
        return text;
      });
      expect(await first).toContain('homework');
      expect(text).not.toMatch(open);
    }
    for (const who of ['student', 'visitor']) (await as[who].post('/plans', { kind: 'balance' })).expect(201);
    (await as.teacher.delete('/templates/secret-template')).expect(204);
  }, 120_000);
});

describe('open connections end', () => {
  const isServed = (call) => until(`${call} is served`, () => serving.has(call));

  async function openStreams(who, id) {
    const { ticket } = (await as[who].post(`/drvms/${id}/consoles/1/tickets`)).expect(201);
    const terminal = openSocket(who, `console?ticket=${ticket}`);
    terminal.socket.once('open', () => terminal.socket.send('{"offset":null,"rows":24,"columns":80}'));
    const follow = (pid, more = '') =>
      fetch(`${site.api.url}/api/v1/drvms/${id}/processes/${pid}/output?follow=true${more}`, {
        headers: { authorization: `Bearer ${as[who].token}` },
      })
        .then((response) => response.text())
        .then(
          () => 'ended',
          () => 'cut',
        );
    const streams = { console: terminal.closed, output: follow(2), attachment: follow(3, '&attached=true') };
    for (const call of ['console.attach', 'process.output 2', 'process.output 3'])
      await isServed(`${id} ${call}`);
    return streams;
  }
  const WITHDRAWN = {
    code: 4403,
    problem: { code: 'NotAllowed', detail: 'your access to the DRVM was withdrawn' },
  };

  test.each([
    ['a share is withdrawn', 'partner', (id) => as.ana.delete(`/drvms/${id}/shares/partner`)],
    ['the user is restricted', 'newcomer', () => restrict('newcomer')],
    ['the user leaves the group', 'tutor', () => as.teacher.patch('/groups/tutors', { remove: ['tutor'] })],
    [
      'the DRVM gets another owner',
      'ana',
      (id) => as.teacher.send('PUT', `/drvms/${id}/owner`, { owner: 'reader' }),
    ],
    [
      'an open DRVM becomes private',
      'classmate',
      (id) => as.teacher.send('PUT', `/drvms/${id}/owner`, { owner: 'ana' }),
    ],
  ])(
    'when %s',
    async (_, who, withdraw) => {
      const id = await (['classmate', 'newcomer'].includes(who) ? create : createShared)(`streams-${who}`);
      const streams = await openStreams(who, id);
      await using output = subscribe(who, {
        query: `subscription { output(drvm: "${id}", pid: 4) { text } }`,
      });
      const outputEnd = nextOf(output);
      await using processes = subscribe(who, { query: `subscription { processes(drvm: "${id}") { pid } }` });
      expect((await nextOf(processes)).code).toBeNull();
      await isServed(`${id} process.output 4`);

      (await withdraw(id)).expect(200);

      expect(await streams.console).toMatchObject(WITHDRAWN);
      expect([await streams.output, await streams.attachment]).toEqual(['cut', 'cut']);
      expect((await outputEnd).code).toBe('NotAllowed');
      expect((await nextOf(processes)).code).toMatch(/^(NotAllowed|NotFound)$/);
      await until(
        'the container serves none of them',
        () => ![...serving].some((call) => call.startsWith(id)),
      );
    },
    120_000,
  );

  test('when a share is reduced, as far as they need more', async () => {
    const id = await createShared('streams-reduced');
    const streams = await openStreams('partner', id);
    await share(id, 'partner', 'view');
    expect(await streams.console).toMatchObject(WITHDRAWN);
    expect(await streams.attachment).toBe('cut');
    expect(serving).toContain(`${id} process.output 2`);
    (await as.ana.delete(`/drvms/${id}/shares/partner`)).expect(200);
    expect(await streams.output).toBe('cut');
  }, 120_000);

  test('when they are forwarded ports, too', async () => {
    const id = await createShared('streams-port');
    await site.database.pool.query(`UPDATE drvm SET dvos = 'linux', linux_number = 1 WHERE id = $1`, [id]);
    const { closed } = openSocket('partner', `port-forward?drvm=${id}&port=80`);
    await isServed(`${id} port.connect`);
    (await as.ana.delete(`/drvms/${id}/shares/partner`)).expect(200);
    expect(await closed).toMatchObject(WITHDRAWN);
  }, 120_000);
});

describe('an owner', () => {
  test('stops and starts the DRVM, which the list shows by state', async () => {
    await addPerson('bruno');
    await create('thesis', { owner: 'bruno', lease: { forSeconds: 86_400, keepSeconds: 3_600 } });
    await ended(as.bruno, (await as.bruno.post('/drvms/thesis/stop')).expect(202));
    expect(await names(as.bruno, '?state=stopped')).toEqual(['thesis']);
    expect(await names(as.teacher, '?owner=bruno')).toEqual(['thesis']);
    expect(await names(as.bruno, '?state=running')).not.toContain('thesis');
    expect((await as.bruno.get('/drvms?state=asleep')).status).toBe(400);
    expect((await as.bruno.post('/drvms/thesis/start', { fresh: true })).status).toBe(403);
    await ended(as.bruno, (await as.bruno.post('/drvms/thesis/start')).expect(202));
    expect((await as.bruno.post('/drvms/commons/stop')).status).toBe(403);

    const [own, open] = (await as.bruno.get('/home')).expect(200).drvms;
    expect(own).toMatchObject({ name: 'thesis', owner: 'bruno', access: 'owner' });
    expect(Date.parse(own.deletesAt) - Date.parse(own.expiresAt)).toBe(3_600_000);
    expect(open).toMatchObject({ name: 'commons', owner: null, access: 'use', expiresAt: null });
  }, 120_000);

  test('is not removed or moved until the DRVM has another', async () => {
    await addPerson('carla');
    await create('notes', { owner: 'carla' });
    const refusal = {
      code: 'StateConflict',
      detail: 'carla owns notes',
      hint: expect.stringContaining('drvm owner notes'),
    };
    expect((await as.teacher.delete('/users/carla')).body).toMatchObject(refusal);
    expect((await site.api.admin.patch('/users/carla', { tenant: 'chemistry' })).body).toMatchObject(refusal);
    (await as.teacher.send('PUT', '/drvms/notes/owner', { owner: 'reader' })).expect(200);
    (await as.teacher.delete('/users/carla')).expect(204);
    expect((await as.reader.get('/drvms/notes')).body).toMatchObject({ owner: 'reader', state: 'running' });
  }, 120_000);

  test('who leaves by another way leaves the DRVM private, until it is opened', async () => {
    await addPerson('dora');
    await create('orphan', { owner: 'dora' });
    await share('orphan', 'reader', 'view', as.dora);
    await site.database.pool.query('UPDATE app_user SET tenant_id = $1 WHERE name = $2', [
      actors.outsider.tenantId,
      'dora',
    ]);
    expect((await as.reader.get('/drvms/orphan')).body).toMatchObject({ owner: null, isPrivate: true });
    expect((await as.classmate.get('/drvms/orphan')).status).toBe(404);
    const sees = async (path: string) =>
      JSON.stringify((await as.classmate.get(`${path}limit=200`)).expect(200)).includes('orphan');
    const history = () => Promise.all(['/operations?', '/events?order=newest&'].map(sees));
    expect(await history()).toEqual([false, false]);
    const opened = (await as.teacher.send('PUT', '/drvms/orphan/owner', { owner: null })).expect(200);
    expect(opened).toMatchObject({ isPrivate: false, shares: [] });
    expect((await as.classmate.get('/drvms/orphan')).status).toBe(200);
    expect(await history()).toEqual([true, true]);
  }, 120_000);

  test('does not pass access to tokens that were made for another role', async () => {
    await create('marks', { owner: 'teacher' });
    expect((await as.robot.get('/drvms/marks')).status).toBe(404);
  }, 120_000);

  test('must be in the department, as must those with whom it shares', async () => {
    const stranger = { code: 'NotFound', detail: 'physics has no user outsider' };
    expect((await as.teacher.post('/drvms', { name: 'x', owner: 'outsider', ...SMALL })).body).toMatchObject(
      stranger,
    );
    expect((await as.teacher.send('PUT', '/drvms/commons/owner', { owner: 'outsider' })).body).toMatchObject(
      stranger,
    );
    expect((await as.teacher.patch('/groups/tutors', { add: ['outsider'] })).body).toMatchObject(stranger);
    expect((await as.outsider.get('/groups')).expect(200).items).toEqual([]);
    expect((await as.ana.patch('/groups/tutors', { add: ['ana'] })).status).toBe(403);
    expect((await as.teacher.send('PUT', '/drvms/commons/shares/ana', { access: 'use' })).body.code).toBe(
      'StateConflict',
    );
  });

  test('pages through open, own and shared DRVMs in one order', async () => {
    const paged = [];
    for (let cursor = ''; cursor !== null;) {
      const page = (await as.reader.get(`/drvms?limit=2&cursor=${cursor}`)).expect(200);
      paged.push(...page.items.map(({ name }) => name));
      cursor = page.nextCursor;
    }
    const rows = await site.database.as(actors.reader, (tx) => tx.drvm.findMany({ orderBy: { id: 'asc' } }));
    expect(paged).toEqual(rows.map(({ name }) => name));
    expect(paged).toEqual(expect.arrayContaining(['commons', 'matrix', 'notes']));
  });

  test('is given to each DRVM of a batch', async () => {
    const drvms = [
      { name: 'batch-1', owner: 'reader', ...SMALL },
      { name: 'batch-2', ...SMALL },
    ];
    const { items } = (await as.teacher.post('/drvms/batch', { drvms })).expect(202);
    expect(items.map(({ drvm }) => drvm.owner)).toEqual(['reader', null]);
    expect((await names(as.classmate)).filter((name) => name.startsWith('batch'))).toEqual(['batch-2']);
  });
});

describe('self-service', () => {
  const use = (who, body) => as[who].post('/templates/small/drvms', body);
  const allow = async (quota) =>
    (await as.teacher.send('PUT', '/tenants/physics/self-service', quota)).expect(200);

  beforeAll(async () => {
    await addPerson('eva');
    (await restrict('eva')).expect(200);
    (await as.teacher.post('/templates', { name: 'small', body: SMALL })).expect(201);
    (await site.api.admin.post('/templates', { name: 'large', body: SMALL })).expect(201);
  });

  test('is off until an administrator sets a personal quota', async () => {
    expect((await use('eva', { name: 'eva-0' })).status).toBe(403);
    expect((await as.eva.send('PUT', '/tenants/physics/self-service', { drvms: 9 })).status).toBe(403);
    expect((await as.outsider.send('PUT', '/tenants/physics/self-service', { drvms: 9 })).status).toBe(404);
  });

  test("takes only the department's templates, as they are, for a person", async () => {
    await allow({ drvms: 1 });
    for (const more of [{ cpu: 1 }, { owner: 'ana' }, { exclusive: true }])
      expect((await use('eva', { name: 'eva-0', ...more })).body).toMatchObject({
        code: 'NotAllowed',
        field: Object.keys(more)[0],
      });
    expect((await as.ana.post('/templates/large/drvms', { name: 'eva-0' })).status).toBe(403);
    expect((await as.eva.post('/drvms', { name: 'eva-0', ...SMALL })).status).toBe(403);
    expect((await use('robot', { name: 'eva-0' })).status).toBe(403);
    expect((await use('eva', { name: 'eva-0', dryRun: true })).status).toBe(200);
  });

  test('holds concurrent requests to the quota, which a deletion frees', async () => {
    await allow({ drvms: 9, cpu: 0.3 });
    const answers = await Promise.all([1, 2, 3, 4, 5].map((n) => use('eva', { name: `eva-${n}` })));
    expect(answers.map(({ body }) => body.code ?? body.drvm.owner).sort()).toEqual([
      'QuotaExceeded',
      'QuotaExceeded',
      'eva',
      'eva',
      'eva',
    ]);
    const made = answers.filter(({ status }) => status === 202).map(({ body }) => body);
    for (const { operation } of made) await ended(as.eva, operation);
    expect((await as.eva.get('/home')).body).toMatchObject({
      owned: { drvms: 3, cpu: 0.3 },
      templates: ['small'],
    });

    await share(made[0].drvm.id, 'manager', 'manage', as.eva);
    expect((await as.manager.delete(`/drvms/${made[0].drvm.id}`)).status).toBe(403);
    await ended(as.eva, (await as.eva.delete(`/drvms/${made[0].drvm.id}`)).expect(202));
    expect((await use('eva', { name: 'eva-6' })).status).toBe(202);
  }, 120_000);
});
