import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { get, type IncomingMessage } from 'node:http';
import { buffer } from 'node:stream/consumers';
import { DrvsError, encodeFrame } from '@drvs/contracts';
import { afterAll, afterEach, beforeAll, describe, expect, test } from '@jest/globals';
import { unzipSync } from 'fflate';
import { HandOutLoop } from '../../apps/api/src/courses/hand-out-loop.js';
import { LeaseLoop } from '../../apps/api/src/drvms/leases/lease-loop.js';
import { newApiToken } from '../../apps/api/src/platform/access/secrets.js';
import { MailDispatcher } from '../../apps/api/src/platform/mail/mail-dispatcher.js';
import type { AgentPeer } from '../support/agent-peer.js';
import { ApiClient } from '../support/api.js';
import { graphqlCalls, restCalls } from '../support/api-surface.js';
import { type StartedCluster, startCluster, until } from '../support/cluster.js';
import { MemoryFiles } from '../support/memory-files.js';
import { startSmtpServer } from '../support/smtp-server.js';

const DAY_S = 86_400;
const SMALL = { cpu: 1, memoryMiB: 256, diskGiB: 1 };
const files = new MemoryFiles();
let site: StartedCluster;
let agent: AgentPeer;
let teacher: ApiClient;

const db = () => site.database.unrestricted;
const csv = (...lines: string[]): string => Buffer.from(lines.join('\n')).toString('base64');
const people = (...names: string[]): string => csv('username', ...names);
const settled = () =>
  until(
    'no operation is open',
    async () => (await db().operation.count({ where: { state: { in: ['queued', 'running'] } } })) === 0,
  );
const idOf = async (name: string): Promise<string> =>
  (await db().drvm.findFirstOrThrow({ where: { name } })).id;
const outcomes = ({ rows }) => rows.map(({ name, outcome, drvm }) => `${name} ${outcome} ${drvm}`);
const members = async (course: string) => (await teacher.get(`/courses/${course}/members`)).expect(200).items;
const leaseOf = async (drvm: string) => (await teacher.get(`/drvms/${drvm}/lease`)).expect(200);
const setQuota = (quota: object) => db().tenant.update({ where: { id: site.tenantId }, data: quota });

/** Of a CSV file with a byte-order mark and without quoted cells. */
function recordsOf(text: string): Record<string, string>[] {
  expect(text[0]).toBe('\uFEFF');
  const [header, ...rows] = text
    .trim()
    .split('\r\n')
    .map((line) => line.split(','));
  return rows.map((cells) => Object.fromEntries(header.map((name, at) => [name, cells[at]])));
}

async function create(name: string, file: string, more = {}) {
  const report = (await teacher.post('/courses', { name, template: 'small', file, ...more })).expect(200);
  await settled();
  return report;
}

async function sync(name: string, file: string, more = {}) {
  const report = (await teacher.post(`/courses/${name}/sync`, { file, ...more })).expect(200);
  await settled();
  return report;
}

async function clientOf(name: string): Promise<ApiClient> {
  const { id: createdById, role, tenantId } = await db().user.findUniqueOrThrow({ where: { name } });
  const { id, token, hash } = newApiToken();
  await db().apiToken.create({ data: { id, hash, name: id, role, tenantId, createdById } });
  return new ApiClient(site.api.url, token);
}

const seenBy = async (name: string) =>
  (await (await clientOf(name)).get('/drvms'))
    .expect(200)
    .items.map((drvm) => drvm.name)
    .sort();

const accept = (url: string) =>
  new ApiClient(site.api.url, null).post('/auth/links/use', {
    token: url.split('#')[1],
    password: 'seven quiet harbours',
  });

beforeAll(async () => {
  site = await startCluster();
  for (const key of ['rateLimits.token', 'rateLimits.tenant'])
    (await site.api.admin.send('PUT', `/settings/${key}`, { value: null })).expect(200);
  await site.api.app.get(MailDispatcher).stop();
  await site.api.app.get(LeaseLoop).stop();
  agent = await site.cluster.node('node1');
  agent.containerCall = files.call;
  teacher = await site.api.clientFor('tenant-admin', 'physics');
  const body = { ...SMALL, lease: { forSeconds: 120 * DAY_S, keepSeconds: 30 * DAY_S } };
  (await teacher.post('/templates', { name: 'small', body })).expect(201);
  (await teacher.post('/templates', { name: 'endless', body: SMALL })).expect(201);
}, 120_000);

afterEach(async () => {
  agent.containerCall = files.call;
  await setQuota({ quotaDiskGiB: null, quotaCpuMilli: null });
});

afterAll(async () => {
  site?.cluster.stop();
  await site?.stop();
});

describe('a roster', () => {
  const MOODLE = csv(
    'Nombre;Apellido(s);Dirección de correo;Grupos',
    'María;Núñez;Maria.Nunez@example.edu;A',
    '=cmd|x;Pérez;luis@example.edu;A',
    'Luis;Otro;luis@example.org;B',
    'María;Otra vez;maria.nunez@example.edu;B',
    'Sin;Correo;not an address;B',
  );

  test('is previewed without a change, and then becomes people, a group, private DRVMs and links', async () => {
    const preview = await create('redes', MOODLE, { dryRun: true });
    expect(outcomes(preview)).toEqual([
      'maria.nunez@example.edu new redes-maria-nunez',
      'luis@example.edu new redes-luis',
      'luis@example.org new redes-luis-2',
      'maria.nunez@example.edu refused null',
      'not an address refused null',
    ]);
    expect(preview).toMatchObject({
      course: null,
      each: SMALL,
      notices: [expect.stringContaining('Grupos')],
    });
    expect(preview.rows.slice(3)).toMatchObject([
      { line: 5, error: { message: 'maria.nunez@example.edu is also on line 2' } },
      { line: 6, column: 'Dirección de correo' },
    ]);
    expect([await db().course.count(), await db().drvm.count(), await db().userGroup.count()]).toEqual([
      0, 0, 0,
    ]);

    const made = await create('redes', MOODLE);
    expect(outcomes(made)).toEqual(outcomes(preview).map((line) => line.replace(' new ', ' added ')));
    expect(made.course).toMatchObject({
      people: 3,
      accepted: 0,
      drvms: 3,
      group: 'redes',
      keepSeconds: 30 * DAY_S,
    });
    expect((await teacher.get('/groups/redes')).expect(200).members).toHaveLength(3);
    expect(await seenBy('luis@example.org')).toEqual(['redes-luis-2']);
    expect((await teacher.get('/drvms/redes-luis')).expect(200)).toMatchObject({
      state: 'stopped',
      onDemand: true,
    });
    expect(await leaseOf('redes-luis')).toMatchObject({ endsAt: made.course.endsAt, idleAction: 'stop' });

    const links = recordsOf(made.invitations.csv);
    expect(links.map(({ displayName }) => displayName)).toEqual([
      "'=cmd|x Pérez",
      'Luis Otro',
      'María Núñez',
    ]);
    expect((await accept(links[2].url)).expect(200).user).toBe('maria.nunez@example.edu');
    expect((await accept(links[2].url)).body).toMatchObject({ code: 'LinkNotValid' });
    expect((await teacher.get('/courses/redes')).expect(200).accepted).toBe(1);
  });

  test('adds and reports when it is repeated, and deletes nothing', async () => {
    await create('again', people('a1', 'a2'));
    const repeated = await create('again', people('a2', 'a3'), { absent: 'keep' });
    expect(outcomes(repeated)).toEqual(['a2 exists again-a2', 'a3 added again-a3']);
    expect(repeated).toMatchObject({
      absent: ['a1'],
      course: { drvms: 3 },
      invitations: { items: [{ user: 'a3' }] },
    });
    const other = await teacher.post('/courses', { name: 'again', template: 'endless', file: people('a4') });
    expect(other.body).toMatchObject({ code: 'AlreadyExists', hint: expect.stringContaining('course sync') });
    expect((await teacher.delete('/users/a1')).body).toMatchObject({ detail: 'a1 owns again-a1' });
  });

  test('finishes an import that was cut off before or after a DRVM was created', async () => {
    await create('cut', people('c1', 'c2'), { invite: 'none' });
    (await teacher.delete('/drvms/cut-c1')).expect(202);
    await settled();
    const drvmId = await idOf('cut-c2');
    await db().courseSeat.update({ where: { drvmId }, data: { drvmId: null } });
    await db().lease.delete({ where: { drvmId } });

    const report = await sync('cut', people('c1', 'c2'));
    expect(report.rows).toMatchObject([
      { outcome: 'added', drvm: 'cut-c1', isNewUser: false, isNewDrvm: true },
      { outcome: 'added', drvm: 'cut-c2', isNewUser: false, isNewDrvm: false },
    ]);
    expect(report.invitations.items).toHaveLength(2);
    expect(await leaseOf(drvmId)).toMatchObject({ endsAt: report.course.endsAt });
  });

  test("leaves somebody else's DRVM, group and user name alone", async () => {
    (await teacher.post('/users', { name: 'k0', role: 'member', withoutPassword: true })).expect(201);
    (await teacher.post('/drvms', { name: 'clash-k1', owner: 'k0', ...SMALL, onDemand: true })).expect(202);
    await db().user.create({
      data: {
        name: 'k2',
        role: 'member',
        passwordHash: '',
        tenantId: await site.cluster.tenant('chemistry'),
      },
    });
    const report = await create('clash', people('k1', 'k2'));
    expect(outcomes(report)).toEqual(['k1 added clash-k1-2', 'physics.k2 added clash-k2']);
    expect(report.invitations.items).toMatchObject([{ user: 'k1' }, { user: 'physics.k2' }]);
    (await teacher.post('/groups', { name: 'staff' })).expect(201);
    const refused = await teacher.post('/courses', { name: 'staff', template: 'small', file: people('k3') });
    expect(refused.body).toMatchObject({ code: 'AlreadyExists', field: 'name' });
  });

  test('above the quota is refused by line, and finished when the quota is raised', async () => {
    const { used } = (await teacher.get('/tenants/physics')).expect(200);
    await setQuota({ quotaDiskGiB: used.diskGiB + 2, quotaCpuMilli: 1_000 });
    const roster = people('q1', 'q2', 'q3');
    for (const dryRun of [true, false]) {
      const { rows } = await create('quota', roster, { dryRun });
      expect(rows.map(({ line, error }) => [line, error?.code])).toEqual([
        [2, undefined],
        [3, undefined],
        [4, 'QuotaExceeded'],
      ]);
    }
    await setQuota({ quotaDiskGiB: null });
    expect(outcomes(await sync('quota', roster)).at(-1)).toBe('q3 added quota-q3');
  });

  test("is refused where the nodes' disks end, and whole above 2,000 rows", async () => {
    const names = Array.from({ length: 2_001 }, (_, n) => `many${n}`);
    const { rows } = await create('many', people(...names.slice(1)), { dryRun: true });
    expect([rows[0].outcome, rows[100].error.code]).toEqual(['new', 'InsufficientResources']);
    const refused = await teacher.post('/courses', {
      name: 'many',
      template: 'small',
      file: people(...names),
    });
    expect(refused.body).toMatchObject({ field: 'file', hint: 'One import takes 1 to 2000 rows.' });
  });

  test('gives a team one DRVM, and a person who changes teams only the new one', async () => {
    const made = await create('lab', csv('username,Grupos', 't1,Ñandú', 't2,ñandú', 't3,火', 't4,'), {
      perTeam: true,
    });
    expect(made.rows.map(({ drvm }) => drvm)).toEqual(['lab-nandu', 'lab-nandu', 'lab-team', 'lab-t4']);
    expect([await seenBy('t2'), await seenBy('t3')]).toEqual([['lab-nandu'], ['lab-team']]);
    const roster = ['username,team', 't1,火', 't2,Ñandú', 't3,火', 't4,火', 't5,Ñandú'];
    const moved = await sync('lab', csv(...roster));
    expect(moved.notices).toEqual([
      'line 5: t4 joins 火, and keeps their own DRVM lab-t4',
      'line 2: t1 is not in the team Ñandú, and loses access to lab-nandu',
    ]);
    const seen = (...names) => Promise.all(names.map(seenBy));
    expect(await seen('t1', 't4', 't5')).toEqual([['lab-team'], ['lab-t4', 'lab-team'], ['lab-nandu']]);
    expect((await teacher.get('/drvms/lab-nandu/shares')).expect(200).owner).toMatch(/^t[25]$/);

    // Release 0.5.0 left such a share behind.
    (await teacher.send('PUT', '/drvms/lab-nandu/shares/t3', { access: 'manage' })).expect(200);
    const again = await sync('lab', csv(...roster.with(4, 't4,').map((row) => row.replace('Ñandú', 'Rhea'))));
    expect(await seen('t2', 't3', 't4')).toEqual([['lab-nandu'], ['lab-team'], ['lab-t4']]);
    expect([again.course.drvms, (await members('lab'))[1].team]).toEqual([3, 'Rhea']);
  });

  test('that lacks students changes nothing until it is told to remove or keep them', async () => {
    const HEAD = 'username,team,role';
    await create('drop', csv(HEAD, 'd1,A,', 'd2,A,', 'd3,,', 'd4,,', 'd0,,teacher'), { perTeam: true });
    const rows = [HEAD, 'd2,A,', 'd4,,no such role', 'd5,A,'];
    const refusal = (await teacher.post('/courses/drop/sync', { file: csv(...rows) })).expect(409);
    expect(refusal).toMatchObject({ field: 'absent', details: { absent: ['d1', 'd3'] } });
    const doubtful = { file: csv(...rows, 'd 3,,'), absent: 'remove' };
    expect((await teacher.post('/courses/drop/sync', doubtful)).expect(400).detail).toContain('line 5');
    expect(await members('drop')).toHaveLength(4);

    await sync('drop', csv(...rows), { absent: 'remove' });
    expect((await teacher.get('/groups/drop')).expect(200).members).toEqual(['d2', 'd4', 'd5']);
    expect(await Promise.all(['d1', 'd3', 'd4', 'd0'].map(seenBy))).toEqual([
      [],
      [],
      ['drop-d4'],
      ['drop-a', 'drop-d3', 'drop-d4'],
    ]);
    await sync('drop', csv(...rows, 'd3,,'));
    expect((await teacher.get('/drvms/drop-d3/shares')).expect(200).owner).toBe('d3');
  });

  test('does not use up a personal quota', async () => {
    await create('own', people('o1'));
    await db().personalQuota.create({ data: { tenantId: site.tenantId, drvms: 1 } });
    const student = await clientOf('o1');
    expect((await student.get('/home')).expect(200).owned.drvms).toBe(0);
    (await student.post('/templates/small/drvms', { name: 'notes', dryRun: true })).expect(200);
  });
});

test('invitations are reissued for expired links, and never for a person who has a password or has left', async () => {
  const roster = csv('username,email', 'i1,i1@example.edu', 'i2,', 'i3,i3@example.edu', 'i4,');
  const { items } = (await create('inv', roster)).invitations;
  const invite = async (body = {}) => (await teacher.post('/courses/inv/invitations', body)).expect(200);
  (await accept(items[2].url)).expect(200);
  await db().user.update({ where: { name: 'i4' }, data: { tenantId: await site.cluster.tenant('biology') } });
  await db().accountLink.updateMany({ where: { user: { name: 'i1' } }, data: { expiresAt: new Date(0) } });
  expect((await members('inv')).map(({ invitation }) => invitation)).toEqual([
    'expired',
    'pending',
    'accepted',
  ]);
  expect((await invite()).items).toMatchObject([{ user: 'i1' }]);
  expect((await teacher.post('/courses/inv/invitations', { users: ['i4'] })).status).toBe(404);
  expect((await teacher.post('/courses/inv/invitations', { mail: true })).body).toMatchObject({
    field: 'mail',
  });

  await using smtp = await startSmtpServer();
  (await site.api.admin.send('PUT', '/settings/mail.smtp', { value: smtp.setting })).expect(200);
  const mailed = await invite({ all: true, mail: true, language: 'es' });
  expect(mailed.items).toMatchObject([
    { user: 'i1', url: null, mailedTo: 'i1@example.edu' },
    { user: 'i2', url: expect.any(String), mailedTo: null },
  ]);
  expect(
    (await site.database.pool.query("SELECT recipients, subject FROM mail_outbox WHERE origin <> 'test'"))
      .rows,
  ).toEqual([{ recipients: ['i1@example.edu'], subject: 'Su cuenta de DRVS: inv' }]);
  expect((await accept(items[1].url)).body).toMatchObject({ details: { reason: 'revoked' } });

  await site.database.pool.query("UPDATE mail_outbox SET error = 'No such user' WHERE origin = 'invitation'");
  const errors = async () => (await members('inv')).map(({ invitationError }) => invitationError);
  expect(await errors()).toEqual(['No such user', null, null]);
  await invite({ mail: true });
  expect(await errors()).toEqual([null, null, null]);
});

async function handOut(course: string, contents: Record<string, string>, replace = false) {
  const entries = Object.entries(contents).map(([path, text]) => ({
    path,
    kind: 'file',
    mode: 0o644,
    modifiedMs: 0,
    size: text.length,
    inline: true,
  }));
  const response = await fetch(
    `${site.api.url}/api/v1/courses/${course}/hand-outs?path=/home/tp&replace=${replace}`,
    {
      method: 'POST',
      headers: { authorization: `Bearer ${teacher.token}`, 'content-type': 'application/octet-stream' },
      body: encodeFrame({ entries }, Buffer.from(Object.values(contents).join(''))),
    },
  );
  const view = await response.json();
  return response.ok ? delivered(course, view.id) : view;
}

async function delivered(course: string, id: string) {
  const view = await until('the deliveries have ended or are waiting', async () => {
    void site.api.app.get(HandOutLoop).now();
    const now = (await teacher.get(`/courses/${course}/hand-outs/${id}`)).expect(200);
    return now.deliveries.every(({ state, error }) => state !== 'pending' || error) && now;
  });
  await settled();
  return view;
}

const textsOf = async (drvm: string) =>
  Object.fromEntries(
    [...files.of(await idOf(drvm))].map(([path, content]) => [
      path.replace('/home/tp/', ''),
      String(content),
    ]),
  );

describe('a hand-out', () => {
  test('reaches stopped DRVMs without room to start, and never loses a changed file', async () => {
    await create('tp', people('h1', 'h2'));
    await setQuota({ quotaCpuMilli: 0 });
    expect(await handOut('tp', { 'main.c': 'v1', 'doc/empty': '' })).toMatchObject({
      delivered: 2,
      files: 2,
    });
    expect((await members('tp')).map(({ drvmState }) => drvmState)).toEqual(['stopped', 'stopped']);
    expect(agent.containers.get(await idOf('tp-h1')).state).toBe('stopped');
    files.of(await idOf('tp-h1')).set('/home/tp/main.c', Buffer.from('me'));

    const second = await handOut('tp', { 'main.c': 'v2' });
    expect(second.deliveries.map(({ changed }) => changed)).toEqual([['/home/tp/main.c'], []]);
    expect([(await textsOf('tp-h1'))['main.c'], (await textsOf('tp-h2'))['main.c']]).toEqual(['me', 'v2']);

    await handOut('tp', { 'main.c': 'v3' }, true);
    expect(await textsOf('tp-h1')).toEqual({ 'main.c': 'v3', 'main.c.~1~': 'me', 'doc/empty': '' });
    expect(await textsOf('tp-h2')).toEqual({ 'main.c': 'v3', 'doc/empty': '' });

    await setQuota({ quotaCpuMilli: null });
    await sync('tp', people('h3'), { absent: 'keep' });
    await delivered('tp', (await teacher.get('/courses/tp/hand-outs')).expect(200).items[0].id);
    expect(await textsOf('tp-h3')).toEqual(await textsOf('tp-h2'));
  });

  test('that is withdrawn reaches nobody else, and a corrected one still replaces its files', async () => {
    await create('oops', people('o1', 'o2'));
    const full = await idOf('oops-o2');
    agent.containerCall = (drvmId, method, ...rest) => {
      if (method === 'file.write' && drvmId === full) throw new DrvsError('InsufficientResources', 'no');
      return files.call(drvmId, method, ...rest);
    };
    const { id } = await handOut('oops', { a: 'wrong', solution: '42' });
    agent.containerCall = files.call;
    const withdrawn = (await teacher.post(`/courses/oops/hand-outs/${id}/withdraw`)).expect(200);
    expect(withdrawn).toMatchObject({ withdrawnAt: expect.any(String), delivered: 1, failed: 0 });
    await sync('oops', people('o1', 'o2', 'o3'));
    await handOut('oops', { a: 'right' });
    expect(await Promise.all(['oops-o1', 'oops-o2', 'oops-o3'].map(textsOf))).toEqual([
      { a: 'right', solution: '42' },
      { a: 'right' },
      { a: 'right' },
    ]);
  });

  test('is refused outside the homes of a linux course', async () => {
    await db().course.updateMany({ where: { name: 'oops' }, data: { request: { ...SMALL, dvos: 'linux' } } });
    const query = `mutation { handOutToCourse(course: "oops", input: { path: "/tmp", files: [{ path: "a", content: "" }] }) { id } }`;
    const response = await fetch(`${site.api.url}/graphql`, {
      method: 'POST',
      headers: { authorization: `Bearer ${teacher.token}`, 'content-type': 'application/json' },
      body: JSON.stringify({ query }),
    });
    expect((await response.json()).errors).toMatchObject([{ message: 'the folder must be below /home' }]);
  });

  test('keeps a file that is saved during the upload', async () => {
    await create('race', people('r1'));
    agent.containerCall = (drvmId, method, ...rest) => {
      if (method === 'file.write') files.of(drvmId).set('/home/tp/a', Buffer.from('mine'));
      return files.call(drvmId, method, ...rest);
    };
    expect((await handOut('race', { a: 'theirs' })).deliveries).toMatchObject([{ changed: ['/home/tp/a'] }]);
    expect(await textsOf('race-r1')).toEqual({ a: 'mine' });
  });

  test('waits while a DRVM is suspended, whose work can still be collected', async () => {
    await create('nap', people('n1'));
    const command = async (verb: string) => {
      (await teacher.post(`/drvms/nap-n1/${verb}`)).expect(202);
      await settled();
    };
    await command('start');
    await command('suspend');
    const { id, deliveries } = await handOut('nap', { a: '1' });
    expect(deliveries).toMatchObject([{ state: 'pending', error: { message: 'nap-n1 is suspended' } }]);
    await buffer(await archiveOf('nap'));
    await settled();
    expect(await members('nap')).toMatchObject([{ collection: { outcome: 'missing' } }]);

    await command('resume');
    await until('it is delivered', () =>
      db().handOutDelivery.count({ where: { handOutId: id, state: 'delivered' } }),
    );
    await command('stop');
  });

  test('reports a full disk and an unreachable DRVM, and a retry finishes it', async () => {
    await create('bad', people('b1', 'b2', 'b3'));
    const faults = {
      [await idOf('bad-b1')]: 'InsufficientResources',
      [await idOf('bad-b2')]: 'ContainerUnreachable',
    };
    agent.containerCall = (drvmId, method, ...rest) => {
      if (method === 'file.write' && faults[drvmId]) throw new DrvsError(faults[drvmId], 'no');
      return files.call(drvmId, method, ...rest);
    };
    const { id, deliveries } = await handOut('bad', { a: '1' });
    expect(deliveries.map(({ state }) => state)).toEqual(['failed', 'pending', 'delivered']);
    agent.containerCall = files.call;
    (await teacher.post(`/courses/bad/hand-outs/${id}/retry`)).expect(200);
    expect((await delivered('bad', id)).delivered).toBe(3);
    for (const contents of [{}, { '../up': 'x' }, { a: 'x', 'a/b': 'y' }])
      expect(await handOut('bad', contents)).toMatchObject({ code: 'InvalidInput' });
  });
});

/** Not by fetch, which replaces an aborted connection with an unused one that delays the API's shutdown. */
async function archiveOf(course: string): Promise<IncomingMessage> {
  const headers = { authorization: `Bearer ${teacher.token}` };
  const request = get(`${site.api.url}/api/v1/courses/${course}/archive?path=/home/tp`, {
    headers,
    agent: false,
  });
  return (await once(request, 'response'))[0];
}

describe('a collection', () => {
  test('after the end has safe names, and says whose work is missing or unreadable', async () => {
    await create('exam', csv('username,full name', 'e1,@Ana', 'e2,', 'e3,', 'e4,', 'e5,'));
    const large = randomBytes(1_200_000);
    files
      .of(await idOf('exam-e1'))
      .set('/home/tp/large', large)
      .set('/home/tp/..\\up', Buffer.from('a'));
    files
      .of(await idOf('exam-e2'))
      .set('/home/tp/a', Buffer.from('b'))
      .set('/home/tp/link', '/etc/passwd');
    files.of(await idOf('exam-e5')).set('/home/tp/large', large);
    const [broken, cut] = [await idOf('exam-e4'), await idOf('exam-e5')];
    agent.containerCall = (drvmId, method, params, context) => {
      if (drvmId === broken || (drvmId === cut && params.offset > 0))
        throw new DrvsError('StorageDamaged', 'damaged');
      return files.call(drvmId, method, params, context);
    };
    (await teacher.post('/courses/exam/end')).expect(200);
    await site.api.app.get(LeaseLoop).check();

    const archive = unzipSync(await buffer(await archiveOf('exam')));
    expect(
      Object.keys(archive)
        .filter((name) => !name.endsWith('/'))
        .sort(),
    ).toEqual(['e1/..%5Cup', 'e1/large', 'e2/a', 'e5/large', 'report.csv'].map((name) => `exam/${name}`));
    expect(large.equals(archive['exam/e1/large'])).toBe(true);
    expect(recordsOf(Buffer.from(archive['exam/report.csv']).toString())).toMatchObject([
      { folder: 'e1', outcome: 'collected', names: "'@Ana", files: '2' },
      { folder: 'e2', outcome: 'partial', detail: 'link is a link and was left out' },
      { folder: 'e3', outcome: 'missing', detail: 'there is no file in /home/tp' },
      { folder: 'e4', outcome: 'failed', detail: 'damaged' },
      { folder: 'e5', outcome: 'partial', detail: '/home/tp/large is incomplete: damaged' },
    ]);
    expect((await members('exam'))[2]).toMatchObject({
      drvmState: 'stopped',
      collection: { outcome: 'missing' },
    });
  });

  test('closes the DRVM when its reader leaves', async () => {
    await create('left', people('l1'));
    const reached = Promise.withResolvers<void>();
    agent.containerCall = async (_drvm, _method, _params, { signal }) => {
      reached.resolve();
      await new Promise((resolve) => signal.addEventListener('abort', resolve));
      throw signal.reason;
    };
    const response = await archiveOf('left');
    await reached.promise;
    response.destroy();
    await settled();
    expect(agent.containers.get(await idOf('left-l1')).state).toBe('stopped');
  });
});

describe('feedback', () => {
  const give = (user, comment, contents = {}) =>
    teacher.send('PUT', `/courses/marked/assignments/tp/feedback/${user}`, {
      comment,
      files: Object.entries(contents).map(([path, text]) => ({ path, content: btoa(String(text)) })),
    });
  const receiptsOf = async (name) => (await (await clientOf(name)).get('/receipts')).expect(200).items;

  test("reaches only its student, and replaces the teacher's file but never the student's", async () => {
    await create('marked', people('f1', 'f2'));
    const dueAt = new Date(Date.now() + 3_600_000);
    await teacher.post('/courses/marked/assignments', { name: 'tp', path: '/home/tp', dueAt });
    const home = files.of(await idOf('marked-f1'));
    (await give('f1', 'good', { 'notes.txt': '8' })).expect(200);
    (await give('f1', '<b>better</b>', { 'notes.txt': '9' })).expect(200);
    expect(String(home.get('/home/feedback/tp/notes.txt'))).toBe('9');

    home.set('/home/feedback/tp/notes.txt', Buffer.from('my answer'));
    expect((await give('f1', 'again', { 'notes.txt': '10' })).body.code).toBe('AlreadyExists');
    expect(String(home.get('/home/feedback/tp/notes.txt'))).toBe('my answer');
    expect((await give('f1', '', { '../../.bashrc': 'x' })).body.code).toBe('InvalidInput');
    expect(await receiptsOf('f1')).toMatchObject([
      { feedback: { comment: '<b>better</b>', files: ['notes.txt'] } },
    ]);
    expect(await receiptsOf('f2')).toEqual([]);
  });
});

describe('an assignment', () => {
  const submissions = async () =>
    (await teacher.get('/courses/late/assignments/tp/submissions')).expect(200).items;
  const copied = () =>
    until('the copies are taken', async () => (await submissions()).every(({ isPending }) => !isPending));

  test('keeps the name of a removed student, who gets their DRVM back on their return', async () => {
    await create('late', people('lk1', 'lk2'));
    const dueAt = new Date(Date.now() + 3_600_000);
    (await teacher.post('/courses/late/assignments', { name: 'tp', path: '/home/tp', dueAt })).expect(201);
    await handOut('late', { a: '1' });
    (await teacher.delete('/courses/late/members/lk2')).expect(204);
    await db().assignment.updateMany({ where: { dueAt }, data: { dueAt: new Date() } });
    await copied();
    expect((await submissions()).map(({ users }) => users)).toEqual([['lk1'], ['lk2']]);
    (await teacher.send('PUT', '/courses/late/assignments/tp/feedback/lk2', { comment: '4' })).expect(200);
    await sync('late', people('lk1', 'lk2'));
    expect((await (await clientOf('lk2')).get('/drvms/late-lk2/shares')).expect(200)).toMatchObject({
      owner: 'lk2',
      course: 'late',
    });
  }, 60_000);

  test('is missing for a late joiner, whether the hand-out has arrived or not', async () => {
    await sync('late', people('lk1', 'lk2', 'lk3'));
    await copied();
    const expected = {
      outcome: 'missing',
      files: 0,
      detail: 'the DRVM was created after the deadline, and /home/tp has no work',
      detailText: expect.any(Object),
    };
    expect((await submissions())[2].copy).toMatchObject(expected);
    await handOut('late', { b: '2' });
    const { id: seatId } = await db().courseSeat.findFirstOrThrow({ where: { drvmName: 'late-lk3' } });
    await db().submission.deleteMany({ where: { seatId } });
    await copied();
    expect((await submissions()).map(({ copy }) => copy)).toMatchObject([
      { files: 1 },
      { files: 1 },
      expected,
    ]);
  }, 90_000);

  test("is not announced for a time after the DRVM's deletion", async () => {
    for (const days of [1, 9]) {
      const assignment = {
        name: `in-${days}`,
        path: '/home',
        dueAt: new Date(Date.now() + days * DAY_S * 1000),
      };
      (await teacher.post('/courses/late/assignments', assignment)).expect(201);
    }
    (await teacher.post('/courses/late/end', { keepSeconds: 2 * DAY_S })).expect(200);
    expect((await (await clientOf('lk1')).get('/home')).expect(200).drvms).toMatchObject([
      { assignments: [{ name: 'in-1' }] },
    ]);
  });
});

test('staff are added by their address, unless several users have it', async () => {
  await create('staffed', people('st1'));
  const addUser = async (name) =>
    (
      await teacher.post('/users', { name, role: 'member', email: 'lab@uni.example', withoutPassword: true })
    ).expect(201);
  const appoint = () => teacher.send('PUT', '/courses/staffed/staff/Lab@uni.example', { role: 'assistant' });
  await addUser('labaide');
  expect((await appoint()).expect(200).items).toMatchObject([{ user: 'labaide' }]);
  await addUser('labaide2');
  expect((await appoint()).expect(400).detail).toBe('several users have the address lab@uni.example');
});

describe("a team's assignment", () => {
  const TP = '/courses/crews/assignments/tp';
  const inHours = (hours) => new Date(Date.now() + hours * 3_600_000);
  const submissions = async () => (await teacher.get(`${TP}/submissions`)).expect(200).items;
  async function reachDeadline() {
    await db().assignment.updateMany({ where: { path: '/home/crews' }, data: { dueAt: new Date() } });
    await until('the copies are taken', async () =>
      (await submissions()).every(({ isPending }) => !isPending),
    );
  }

  beforeAll(async () => {
    await create('crews', csv('username,team', 'g1,A', 'g2,A', 'g3,B'), { perTeam: true });
    (
      await teacher.post('/courses/crews/assignments', { name: 'tp', path: '/home/crews', dueAt: inHours(1) })
    ).expect(201);
    await reachDeadline();
    for (const mark of ['6', '7'])
      (
        await teacher.send('PUT', `${TP}/feedback/g1`, { files: [{ path: 'mark', content: btoa(mark) }] })
      ).expect(200);
  }, 60_000);

  test('keeps its marked copy when the deadline moves for everybody', async () => {
    for (const team of 'ab') files.of(await idOf(`crews-${team}`)).set('/home/crews/late', Buffer.from('x'));
    (await teacher.send('PUT', `${TP}/deadline`, { dueAt: inHours(2) })).expect(200);
    expect((await submissions()).map(({ isPending }) => isPending)).toEqual([false, true]);
    await reachDeadline();
    expect((await submissions()).map(({ copy }) => copy.files)).toEqual([0, 1]);
    (await teacher.send('PUT', `${TP}/deadline`, { user: 'g1', dueAt: inHours(2) })).expect(200);
    expect((await submissions())[0].isPending).toBe(true);
  }, 60_000);

  test('has returned files that only its authors get, also after they have changed teams', async () => {
    await sync('crews', csv('username,team', 'g1,B', 'g3,B', 'g4,A'), { absent: 'remove' });
    const [{ assignmentId, feedback }] = (await (await clientOf('g1')).get('/receipts')).expect(200).items;
    expect(feedback).toMatchObject({ files: [], attachments: ['mark'] });
    const download = async (name) =>
      fetch(`${site.api.url}/api/v1/receipts/${assignmentId}/attachments`, {
        headers: { authorization: `Bearer ${(await clientOf(name)).token}` },
      });
    const archive = unzipSync(new Uint8Array(await (await download('g1')).arrayBuffer()));
    expect(String(Buffer.from(archive['crews-tp-feedback/mark']))).toBe('7');
    expect([(await download('g3')).status, (await download('g4')).status]).toEqual([404, 404]);
    expect([...files.of(await idOf('crews-a')).keys()]).toEqual(['/home/crews/late']);
    expect((await submissions())[0].users).toEqual(expect.arrayContaining(['g1', 'g2']));
  });
});

test("a student sees no classmate's name in groups, shares or events", async () => {
  (await teacher.post('/users', { name: 'v3@uni.example', role: 'member', withoutPassword: true })).expect(
    201,
  );
  await create(
    'veil',
    csv('email,role', 'v1@uni.example,', 'v2@uni.example,', 'v3@uni.example,', 'v0@uni.example,teacher'),
  );
  (await teacher.post('/drvms', { name: 'datasets', ...SMALL, onDemand: true })).expect(202);
  await settled();
  for (const grantee of ['group:veil', 'v2@uni.example'])
    (await teacher.send('PUT', `/drvms/datasets/shares/${grantee}`, { access: 'view' })).expect(200);
  const read = async (name, paths) => {
    const client = await clientOf(`${name}@uni.example`);
    const bodies = await Promise.all(paths.map(async (path) => (await client.get(path)).expect(200)));
    return [...new Set(JSON.stringify(bodies).match(/v\d(?=@)/g))];
  };
  const groups = ['/groups', '/groups/veil'];
  expect(
    await read('v1', [...groups, '/drvms/datasets/shares', '/events', '/operations', '/drvms', '/home']),
  ).toEqual(['v1']);
  expect([await read('v3', groups), await read('v0', groups)]).toEqual([['v3'], ['v1', 'v2', 'v3']]);
});

describe('a course quota', () => {
  test('lets a member create and manage own courses up to it, and gives no other right', async () => {
    await create('theirs', people('owner', 'pupil'));
    const [owner, pupil] = [await clientOf('owner'), await clientOf('pupil')];
    const course = (name, file) => ({ name, template: 'small', file });
    expect((await owner.post('/courses', course('hers', people('w7')))).body.code).toBe('NotAllowed');
    expect((await owner.send('PUT', '/course-quotas/owner', { drvms: 9 })).body.code).toBe('NotAllowed');
    (await teacher.send('PUT', '/course-quotas/owner', { drvms: 2 })).expect(200);

    const { rows, invitations } = (
      await owner.post('/courses', course('hers', people('w7', 'pupil', 'w8')))
    ).expect(200);
    await settled();
    expect(rows.map(({ drvm }) => drvm)).toEqual(['hers-w7', 'hers-pupil', null]);
    // An invitation would let the teacher set the password of another course's student.
    expect(invitations.items.map(({ user }) => user)).toEqual(['w7']);
    expect((await owner.get('/course-quotas')).expect(200).items).toMatchObject([{ drvms: 2, used: 2 }]);
    expect((await pupil.get('/course-quotas')).expect(200).items).toEqual([]);
    for (const refused of [
      await owner.post('/courses/theirs/end'),
      await owner.post('/courses', course('theirs', people('w7'))),
      await owner.post('/drvms', { name: 'mine', ...SMALL }),
      await pupil.post('/courses/hers/end'),
    ])
      expect(refused.body.code).toMatch(/NotAllowed|AlreadyExists|NotFound/);
    expect(await seenBy('owner')).not.toContain('theirs-pupil');
    (await owner.post('/courses/hers/end')).expect(200);
  });

  test('lets its teacher start and stop its DRVMs, and invite a student of two of her courses', async () => {
    const owner = await clientOf('owner');
    (await owner.post('/courses/hers/extend', { bySeconds: DAY_S })).expect(200);
    for (const verb of ['start', 'stop']) {
      (await owner.post(`/drvms/hers-w7/${verb}`)).expect(202);
      await settled();
    }
    (await owner.delete('/drvms/hers-w7')).expect(403);
    (await owner.send('PUT', '/drvms/hers-w7/shares/pupil', { access: 'use' })).expect(403);

    (await teacher.send('PUT', '/course-quotas/owner', { drvms: 3 })).expect(200);
    (await owner.post('/courses', { name: 'hers2', template: 'small', file: people('w7') })).expect(200);
    await settled();
    const again = (await owner.post('/courses/hers2/invitations', { users: ['w7'] })).expect(200);
    expect(again).toMatchObject({ items: [{ user: 'w7' }], withheld: [] });

    // A course that passes to the administrators is no longer hers, even if she still teaches it.
    (await teacher.delete('/courses/hers2/members/owner')).expect(204);
    (await teacher.send('PUT', '/courses/hers2/staff/owner', { role: 'teacher' })).expect(200);
    (await owner.post('/drvms/hers2-w7/start')).expect(403);
    expect((await owner.post('/courses/hers/invitations', { users: ['w7'] })).expect(200).withheld).toEqual([
      'w7',
    ]);
  });

  test('does not let its teacher lock herself out, and is freed when an administrator removes her', async () => {
    const owner = await clientOf('owner');
    (await owner.delete('/courses/hers/members/owner')).expect(409);
    (await owner.send('PUT', '/courses/hers/staff/owner', { role: 'assistant' })).expect(409);
    (await teacher.delete('/courses/hers/members/owner')).expect(204);
    expect((await owner.get('/course-quotas')).expect(200).items).toMatchObject([{ used: 0 }]);
  });
});

describe('the end of a course', () => {
  test('includes the whole local day of a date, as a deadline does', async () => {
    const year = new Date().getFullYear() + 1;
    const { course } = await create('dated', people('d1'), { endsAt: `${year}-01-14` });
    const assignment = { name: 'tp', path: '/home', dueAt: `${year}-01-14` };
    const { dueAt } = (await teacher.post('/courses/dated/assignments', assignment)).expect(201);
    const end = new Date(year, 0, 14, 23, 59, 59, 999).toISOString();
    expect([course.endsAt, dueAt]).toEqual([end, end]);
  });

  test('stops its DRVMs and keeps their files, and an extension undoes it', async () => {
    await create('term', people('n1', 'n2'));
    (
      await teacher.send('PUT', '/drvms/term-n2/lease', { forSeconds: 400 * DAY_S, keepSeconds: 90 * DAY_S })
    ).expect(200);
    const own = await leaseOf('term-n2');
    const extended = (await teacher.post('/courses/term/extend', { bySeconds: DAY_S })).expect(200);
    expect([(await leaseOf('term-n1')).endsAt, (await leaseOf('term-n2')).endsAt]).toEqual([
      extended.endsAt,
      own.endsAt,
    ]);
    const earlier = { endsAt: new Date(Date.now() + 1000 * DAY_S).toISOString() };
    expect((await teacher.post('/courses/term/extend', earlier)).body).toMatchObject({ field: 'endsAt' });
    (await teacher.post('/drvms/term-n1/start')).expect(202);
    await settled();

    expect((await teacher.post('/courses/term/end', { keepSeconds: 0 })).body).toMatchObject({
      field: 'keepSeconds',
    });
    expect((await teacher.post('/courses/term/end', { keepSeconds: 2 * DAY_S })).expect(200).state).toBe(
      'ended',
    );
    await site.api.app.get(LeaseLoop).check();
    await settled();
    expect([await leaseOf('term-n1'), await leaseOf('term-n2')]).toMatchObject([
      { state: 'ended', keepSeconds: 2 * DAY_S },
      { state: 'ended', keepSeconds: 90 * DAY_S },
    ]);
    expect((await teacher.get('/courses/term')).expect(200)).toMatchObject({ drvms: 2, running: 0 });
    for (const refused of [
      await teacher.post('/courses/term/sync', { file: people('n3') }),
      await teacher.delete('/courses/term'),
    ])
      expect(refused.body).toMatchObject({ code: 'StateConflict' });

    expect((await teacher.post('/courses/term/extend', { bySeconds: DAY_S })).expect(200).state).toBe(
      'active',
    );
    expect(await leaseOf('term-n1')).toMatchObject({ state: 'active', filesUntil: null });
  });

  test('gives leases to a course that had none, which can be deleted once its DRVMs are', async () => {
    const { notices } = await create('open', people('p1'), { template: 'endless' });
    expect(notices).toEqual([expect.stringContaining('has no end')]);
    expect((await teacher.get('/drvms/open-p1/lease')).status).toBe(404);
    (await teacher.post('/courses/open/end')).expect(200);
    expect(await leaseOf('open-p1')).toMatchObject({ keepSeconds: 7 * DAY_S });
    (await teacher.delete('/drvms/open-p1')).expect(202);
    await settled();
    (await teacher.delete('/courses/open')).expect(204);
    expect((await teacher.get('/groups/open')).expect(200).members).toEqual(['p1']);
  });
});

test('every route and field of a course refuses members and other departments, and lets auditors only read', async () => {
  await create('closed', people('m1'));
  const { id: handOutId } = await handOut('closed', { a: '1' });
  await site.cluster.tenant('geology');
  const samples = {
    ...{ course: 'physics~closed', handOut: handOutId, path: '/home', file: people('m2') },
    ...{ assignment: 'absent', user: 'nobody', role: 'teacher', dueAt: '2020-01-01T00:00:00Z' },
    SoftwareInput: { packages: ['numpy'] },
    FeedbackInput: { comment: 'good' },
    ticket: 'absent',
    CourseExtensionInput: { bySeconds: DAY_S },
  };
  const bodies = {
    'courses.sync': { file: samples.file },
    'courses.extend': samples.CourseExtensionInput,
    'courses.end': {},
    'courseSetup.buildEnvironment': samples.SoftwareInput,
    'feedback.give': samples.FeedbackInput,
    'courses.invite': {},
    'lti.link': { ticket: samples.ticket },
    'teaching.create': { name: 'tp', path: '/home', dueAt: samples.dueAt },
  };
  const calls = [...restCalls(bodies), ...graphqlCalls()].filter(({ required }) =>
    required.includes('course'),
  );
  expect(calls).toHaveLength(57);
  const [member, auditor] = [await clientOf('m1'), await site.api.clientFor('auditor', 'physics')];
  const outsider = await site.api.clientFor('tenant-admin', 'geology');
  for (const { name, isRead, send } of calls) {
    const codes = [];
    for (const { token } of [member, outsider, auditor])
      codes.push((await send(site.api.url, token, samples)).code);
    const isAudited = isRead && !/collect|archive|submissions|^lti/.test(name);
    expect([name, ...codes]).toEqual([name, 'NotAllowed', 'NotFound', isAudited ? null : 'NotAllowed']);
  }
  expect((await outsider.get('/courses')).expect(200).items).toEqual([]);

  await sync('closed', csv('username,role', 'prof,Profesora', 'aide,Ayudante'), { absent: 'keep' });
  await create('beside', csv('username,role', 'peer,Teacher'));
  const staff = await Promise.all(['aide', 'prof', 'peer'].map(clientOf));
  for (const { name, isRead, send } of calls) {
    const isTeaching =
      /handOut|retry|withdraw|feedback|environment|assignment|^teaching\.(create|extend|remove)|removeFromCourse|lti/i.test(
        name,
      );
    const refused = [];
    for (const { token } of staff) {
      const { code, text } = await send(site.api.url, token, samples);
      // The course has no link, so those fields are also null for the people who may use them.
      const hidden = /lti/i.test(name) ? /there is no course/ : /there is no course|"result":null/;
      refused.push(code === 'NotAllowed' || hidden.test(text));
    }
    expect([name, ...refused]).toEqual([name, !isRead, !isRead && !isTeaching, true]);
  }
  expect(
    [await seenBy('aide'), await seenBy('peer')].map((names) => names.filter((name) => name.includes('-'))),
  ).toEqual([['closed-m1'], []]);
});
