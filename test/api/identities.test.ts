// Who can get into an account, and whom a name means.
import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, jest, test } from '@jest/globals';
import { AgentsService } from '../../apps/api/src/drvms/agent-channel/agents.service.js';
import { accountHolders } from '../../apps/api/src/drvms/people/account-holders.js';
import { PrimaryService } from '../../apps/api/src/drvms/processes/primary.service.js';
import { AuthService } from '../../apps/api/src/identity/auth/auth.service.js';
import { CredentialWatch } from '../../apps/api/src/identity/auth/credential-watch.js';
import { knownPerson } from '../../apps/api/src/identity/single-sign-on/known-person.js';
import { newApiToken } from '../../apps/api/src/platform/access/secrets.js';
import { ApiClient } from '../support/api.js';
import { type StartedCluster, startCluster, until } from '../support/cluster.js';
import { MemoryFiles } from '../support/memory-files.js';

jest.setTimeout(120_000);

const PASSWORD = 'seven quiet harbours';
let site: StartedCluster;
let supra: ApiClient;
let physics: ApiClient;
let anybody: ApiClient;
let accounts: object[] = [];

const db = () => site.database.unrestricted;
const addUser = async (name, more = {}) =>
  (await physics.post('/users', { name, role: 'member', withoutPassword: true, ...more })).expect(201);
const invite = async (name) =>
  (await physics.post(`/users/${name}/links`, { purpose: 'invitation' })).expect(201);
const use = ({ url }) => anybody.post('/auth/links/use', { token: url.split('#')[1], password: PASSWORD });
const migration = (name) =>
  readFileSync(new URL(`../../prisma/migrations/${name}/migration.sql`, import.meta.url), 'utf8');

const settled = () =>
  until('no operation is open', async () => (await db().operation.count({ where: { endedAt: null } })) === 0);

async function enrol(name, roster, more = {}, by = physics) {
  const report = (await by.post('/courses', { name, template: 'c', file: btoa(roster), ...more })).expect(
    200,
  );
  await settled();
  return report;
}

async function clientOf(name) {
  const { id: createdById, role, tenantId } = await db().user.findUniqueOrThrow({ where: { name } });
  const { id, token, hash } = newApiToken();
  await db().apiToken.create({ data: { id, hash, name: 'laptop', role, tenantId, createdById } });
  return new ApiClient(site.api.url, token);
}

async function signIn(name) {
  const login = await anybody.post('/auth/login', { name, password: PASSWORD });
  const headers = {
    'x-csrf-token': login.expect(200).csrfToken,
    cookie: login.headers.get('set-cookie').split(';')[0],
  };
  return (method, path, body?) => anybody.send(method, path, body, headers);
}

beforeAll(async () => {
  site = await startCluster();
  const files = new MemoryFiles();
  (await site.cluster.node('node1')).containerCall = (drvmId, method, ...rest) =>
    method === 'account.list' ? accounts : files.call(drvmId, method, ...rest);
  supra = site.api.admin;
  physics = await site.api.clientFor('tenant-admin', 'physics');
  anybody = new ApiClient(site.api.url, null);
  (await physics.post('/templates', { name: 'c', body: { cpu: 0.1, memoryMiB: 256, diskGiB: 1 } })).expect(
    201,
  );
});

afterAll(async () => {
  site?.cluster.stop();
  await site?.stop();
});

describe('a site account', () => {
  beforeAll(async () => {
    await addUser('sara');
    (await supra.patch('/users/sara', { siteAccount: 'sgil', linksByName: false })).expect(200);
  });

  test.each([
    ['POST', '/links', { purpose: 'invitation' }],
    ['POST', '/links', { purpose: 'reset' }],
    ['PATCH', '', { linksByName: true }],
    ['PATCH', '', { email: 'boss@uni.example' }],
    ['PATCH', '', { oidcSubject: null }],
    ['PATCH', '', { password: PASSWORD }],
    ['DELETE', '/totp', undefined],
  ])("refuses a department's administrator: %s %s %j", async (method, path, body) => {
    expect((await physics.send(method, `/users/sara${path}`, body)).expect(403).detail).toContain(
      "sara has one of the site's accounts",
    );
  });

  test("gets a course's invitation only from a supra-administrator", async () => {
    for (const name of ['saul', 'sol']) {
      await addUser(name);
      (await supra.patch(`/users/${name}`, { siteAccount: name })).expect(200);
    }
    const { invitations } = await enrol('hpc', 'username,role\nsaul,\nsol,teacher\nplain,');
    expect(invitations).toMatchObject({ items: [{ user: 'plain' }], withheld: ['saul', 'sol'] });
    const again = async (by) => (await by.post('/courses/hpc/invitations', { users: ['saul'] })).expect(200);
    const { items } = await again(supra);
    expect(await again(physics)).toEqual({ items: [], csv: null, withheld: ['saul'] });
    (await use(items[0])).expect(200);
  });

  test('is not opened by a link from before the mapping', async () => {
    await addUser('early');
    const link = await invite('early');
    (await supra.patch('/users/early', { siteAccount: 'early' })).expect(200);
    expect((await use(link)).body.details).toEqual({ reason: 'revoked' });
  });

  test("ends a token's open connection when the mapping is removed", async () => {
    const { app } = site.api;
    await addUser('gone');
    (await supra.patch('/users/gone', { siteAccount: 'gone' })).expect(200);
    const { id } = await db().drvm.create({
      data: { tenantId: site.tenantId, name: 'homes', state: 'stopped', request: { accounts: 'site' } },
    });
    const credentials = { authorization: `Bearer ${(await clientOf('gone')).token}` };
    const admitted = await app.get(AuthService).authenticate(credentials);
    await app.get(PrimaryService).find(admitted.actor, id, 'use');
    const reasons = [];
    const unwatch = app
      .get(CredentialWatch)
      .watch(credentials, admitted, ({ message }) => reasons.push(message));
    (await supra.patch('/users/gone', { siteAccount: null })).expect(200);
    await until('the connection ends', async () => reasons.length > 0).finally(unwatch);
    expect(reasons[0]).toBe('your site account was changed or removed');
  });

  test('signs its user out when the mapping is corrected', async () => {
    await addUser('typo', { password: PASSWORD });
    const send = await signIn('typo');
    (await supra.patch('/users/typo', { siteAccount: 'wrong' })).expect(200);
    (await send('GET', '/auth/me')).expect(200);
    (await supra.patch('/users/typo', { siteAccount: 'right' })).expect(200);
    expect((await send('GET', '/auth/me')).body.detail).toBe('the session has ended');
  });
});

test('a teacher gets no link for a student who has access outside the course', async () => {
  await addUser('prof');
  (await physics.send('PUT', '/course-quotas/prof', { drvms: 4 })).expect(200);
  const prof = await clientOf('prof');
  await enrol('own', 'username\np1\np2\np3\np4', { invite: 'none' }, prof);
  await enrol('other', 'username\nq1');
  (await physics.send('PUT', '/drvms/other-q1/shares/p2', { access: 'use' })).expect(200);
  (await physics.patch('/groups/other', { add: ['p3'] })).expect(200);
  (await physics.send('PUT', '/course-quotas/p4', { drvms: 1 })).expect(200);
  expect((await prof.post('/courses/own/invitations', {})).expect(200)).toMatchObject({
    items: [{ user: 'p1' }],
    withheld: ['p2', 'p3', 'p4'],
  });
});

describe('a campus identity', () => {
  const arrive = (name, more = {}) =>
    site.database
      .system((tx) => knownPerson(tx, { subject: `ldap|${name}`, name, ...more }, null))
      .then(
        () => 'admitted',
        (error) => error.details?.refused ?? error,
      );

  test("gets a namesake's account only when its user allows that with their password", async () => {
    const email = 'luz@uni.example';
    await addUser('luz', { password: PASSWORD, email });
    const send = await signIn('luz');
    expect(await arrive('luz', { email })).toBe('taken');
    expect((await send('PATCH', '/users/luz', { linksByName: true })).body.detail).toBe(
      'the current password is missing or wrong',
    );
    (await send('PATCH', '/users/luz', { linksByName: true, currentPassword: PASSWORD })).expect(200);
    expect([await arrive('luz'), await arrive('luz', { subject: 'ldap|other' })]).toEqual([
      'admitted',
      'taken',
    ]);
  });

  test('gets an invited account only with its address, which ends the invitation', async () => {
    const { invitations } = await enrol('guests', 'username,email\nivo,ivo@far.example');
    expect([await arrive('ivo'), await arrive('ivo', { email: 'ivo@uni.example' })]).toEqual([
      'taken',
      'taken',
    ]);
    expect(await arrive('ivo', { email: 'ivo@far.example' })).toBe('admitted');
    expect((await use(invitations.items[0])).body.details).toEqual({ reason: 'revoked' });
  });

  test('gets an account that was created for it, unless that has since got a password or a role', async () => {
    await enrol('campus', 'username\nc1\nc2\nc3', { invite: 'none' });
    (await physics.patch('/users/c2', { password: PASSWORD })).expect(200);
    (await physics.patch('/users/c3', { role: 'auditor' })).expect(200);
    expect([await arrive('c1'), await arrive('c2'), await arrive('c3')]).toEqual([
      'admitted',
      'taken',
      'taken',
    ]);
    expect((await physics.patch('/users/c3', { linksByName: true })).body.detail).toContain('only members');
  });

  test.each([
    ['relinked', { oidcSubject: 'ldap|new' }, 401],
    ['unlinked', { oidcSubject: null }, 401],
    ['migrated', { oidcSubject: 'ldap|same', keepTokens: true }, 200],
  ])('decides on the tokens of a user who is %s with %j: %i', async (name, change, status) => {
    await addUser(name);
    expect(await arrive(name)).toBe('admitted');
    const client = await clientOf(name);
    (await supra.patch(`/users/${name}`, change)).expect(200);
    expect([(await client.get('/auth/me')).status, await arrive(name)]).toEqual([status, 'taken']);
  });

  test('keeps a link of 0.4.0, and an account that waited for one', async () => {
    await addUser('waiting');
    for (const name of ['linked', 'local']) await addUser(name, { password: PASSWORD });
    (await supra.patch('/users/linked', { oidcSubject: 'ldap|linked' })).expect(200);
    await site.database.pool.query(`ALTER TABLE app_user DROP links_by_name, DROP site_account_from_directory;
      ${migration('20270104000000_identity_links')}`);
    expect([await arrive('waiting'), await arrive('linked'), await arrive('local')]).toEqual([
      'admitted',
      'admitted',
      'taken',
    ]);
  });
});

describe('feedback', () => {
  const inAnHour = () => new Date(Date.now() + 3_600_000);
  const assign = async (course, name) =>
    (
      await physics.post(`/courses/${course}/assignments`, { name, path: '/home/tp', dueAt: inAnHour() })
    ).expect(201);
  const give = (course, name, user, comment) =>
    physics.send('PUT', `/courses/${course}/assignments/${name}/feedback/${encodeURIComponent(user)}`, {
      comment,
    });
  const submissions = async (course, name) =>
    (await physics.get(`/courses/${course}/assignments/${name}/submissions`)).expect(200).items;
  const marksOf = async (name) =>
    (await (await clientOf(name)).get('/receipts'))
      .expect(200)
      .items.map(({ assignment, feedback }) => `${assignment} ${feedback?.comment ?? '-'}`)
      .sort();

  async function reachDeadline(course, name) {
    await db().assignment.updateMany({ where: { name }, data: { dueAt: new Date() } });
    await until('the copies are taken', async () =>
      (await submissions(course, name)).every(({ isPending }) => !isPending),
    );
  }

  test('goes to the user of exactly that name, and a short name of two people is refused', async () => {
    await enrol('nets', 'username\nana@alu.example.org\nana\neva@a.example\neva@b.example');
    await assign('nets', 'n1');
    (await give('nets', 'n1', 'Ana', '9')).expect(200);
    (await give('nets', 'n1', 'ana', '10')).expect(200);
    expect([await marksOf('ana'), await marksOf('ana@alu.example.org')]).toEqual([['n1 10'], []]);
    expect((await give('nets', 'n1', 'eva', '1')).expect(400).hint).toBe(
      'Give one of these: eva@a.example, eva@b.example.',
    );
    for (const { folder, users } of await submissions('nets', 'n1')) {
      (await give('nets', 'n1', folder, folder)).expect(200);
      expect(await marksOf(users[0])).toEqual([`n1 ${folder}`]);
    }
  });

  test('for a name that is both a user and a team needs a prefix or an id', async () => {
    await enrol('birds', 'username,team\nrobin,Owl\ntom,Robin', { perTeam: true });
    await assign('birds', 'b1');
    expect((await give('birds', 'b1', 'robin', '1')).expect(400).hint).toContain('user:robin, folder:robin');
    const { id } = (await physics.get('/users/robin')).body;
    for (const to of ['folder:robin', id, 'user:robin']) (await give('birds', 'b1', to, to)).expect(200);
    expect([await marksOf('robin'), await marksOf('tom')]).toEqual([['b1 user:robin'], ['b1 folder:robin']]);
  });

  test('stays with the people who did the work when teams change, also that of 0.4.0', async () => {
    await enrol('teams', 'username,team\nuno,A\ndos,A\ntres,B', { perTeam: true });
    for (const name of ['old', 'marked', 'copied', 'reopened', 'open']) await assign('teams', name);
    for (const team of 'ab') (await give('teams', 'old', team, team)).expect(200);
    await site.database.pool.query(
      `DROP TABLE submission_author; ${migration('20270104000100_submission_authors')}`,
    );
    for (const team of 'ab') (await give('teams', 'marked', team, team)).expect(200);
    for (const name of ['copied', 'reopened']) await reachDeadline('teams', name);

    await enrol('teams', 'username,team\ndos,B\nlate,B', { perTeam: true, absent: 'keep' });
    expect(await marksOf('late')).toEqual([]);
    expect((await give('teams', 'copied', 'late', '0')).body.detail).toBe(
      'late joined the team after the deadline of copied',
    );
    for (const name of ['marked', 'reopened']) await reachDeadline('teams', name);
    for (const name of ['copied', 'reopened', 'open']) (await give('teams', name, 'dos', 'dos')).expect(200);
    expect(await marksOf('dos')).toEqual(['copied dos', 'marked a', 'old a', 'open dos', 'reopened dos']);
    expect(await marksOf('uno')).toEqual(['copied dos', 'marked a', 'old a', 'reopened -']);
    expect(await marksOf('tres')).toEqual(['copied -', 'marked b', 'old b', 'open dos', 'reopened dos']);
    expect(await marksOf('late')).toEqual(['marked -', 'open dos', 'reopened dos']);
    expect(await submissions('teams', 'copied')).toMatchObject([
      { users: ['dos', 'uno'] },
      { users: ['tres'] },
    ]);
  });

  test('does not pass to a later user of the same name', async () => {
    await enrol('again', 'username,team\nfirst,A\nreused,A', { perTeam: true });
    await assign('again', 'r1');
    (await give('again', 'r1', 'reused', '4')).expect(200);
    (await physics.delete('/users/reused')).expect(204);
    await enrol('again', 'username,team\nreused,A', { perTeam: true, absent: 'keep' });
    expect([await marksOf('first'), await marksOf('reused')]).toEqual([['r1 4'], []]);
  });
});

test('a row of a roster that matches several users is refused', async () => {
  for (const [name, box] of [
    ['r1', 'lab'],
    ['r2', 'lab'],
    ['r3', 'r3'],
  ])
    await addUser(name, { email: `${box}@uni.example` });
  const { rows } = await enrol(
    'rows',
    'username,email\n,lab@uni.example\nr1,r3@uni.example\nr2,lab@uni.example',
    { dryRun: true },
  );
  expect(rows.map(({ name, error }) => error?.message ?? name)).toEqual([
    'this row matches several users: r1, r2',
    'this row matches several users: r1, r3',
    'r2',
  ]);
});

test("a member cannot retry a colleague's plan with a token of the same name", async () => {
  await addUser('planner');
  const data = {
    kind: 'plan.apply',
    subject: 'plan/balance',
    tenantId: site.tenantId,
    state: 'failed',
    endedAt: new Date(),
  };
  const { id } = await db().operation.create({
    data: { ...data, requestedBy: 'token/laptop', params: { requesterId: 'another' } },
  });
  expect((await (await clientOf('planner')).post(`/operations/${id}/retry`)).body.detail).toBe(
    'The role member may not change this operation',
  );
});

test("the name on a task means the account's holder, and not a user of that name", async () => {
  await addUser('mruiz');
  (await physics.post('/drvms', { name: 'tasks', cpu: 0.1, memoryMiB: 256 })).expect(202);
  await settled();
  const { id } = await addUser('marta');
  (await supra.patch('/users/marta', { siteAccount: 'mruiz' })).expect(200);
  accounts = [{ name: 'mruiz', uid: 2000, personId: id }];
  const drvm = await db().drvm.findFirstOrThrow({ where: { name: 'tasks' } });
  for (const kind of ['site', 'personal']) {
    await db().drvm.update({
      where: { id: drvm.id },
      data: { request: { ...drvm.request, accounts: kind } },
    });
    expect([...(await accountHolders(db(), site.api.app.get(AgentsService), drvm.id, ['mruiz']))]).toEqual([
      [id, 'mruiz'],
    ]);
  }
});
