import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { ApiClient } from '../support/api.js';
import { type StartedCluster, startCluster, until } from '../support/cluster.js';

const PASSWORD = 'seven quiet harbours';
let site: StartedCluster;
let physics: ApiClient;
let biology: ApiClient;
let anybody: ApiClient;

const base64 = (text) => Buffer.from(text).toString('base64');
const tokenOf = ({ url }) => url.split('#')[1];
const setPassword = async (link) =>
  (await anybody.post('/auth/links/use', { token: tokenOf(link), password: PASSWORD })).expect(200);

async function enrol(admin, name, roster, more = {}) {
  const report = (
    await admin.post('/courses', { name, template: 'c', file: base64(roster), absent: 'keep', ...more })
  ).expect(200);
  const open = { state: { in: ['queued', 'running'] } };
  await until(
    'they exist',
    async () => (await site.database.unrestricted.operation.count({ where: open })) === 0,
  );
  return report;
}

async function signIn(name, password = PASSWORD) {
  const login = await anybody.post('/auth/login', { name, password });
  const headers = {
    'x-csrf-token': login.expect(200).csrfToken,
    cookie: login.headers.get('set-cookie').split(';')[0],
  };
  const send = (method, path, body?, more = {}) => anybody.send(method, path, body, { ...headers, ...more });
  return {
    send,
    drvms: async () => (await send('GET', '/drvms')).expect(200).items.map((drvm) => drvm.name),
  };
}

beforeAll(async () => {
  site = await startCluster();
  await site.cluster.node('node1');
  await site.cluster.tenant('biology');
  anybody = new ApiClient(site.api.url, null);
  physics = await site.api.clientFor('tenant-admin', 'physics');
  biology = await site.api.clientFor('tenant-admin', 'biology');
  for (const [admin, memoryMiB] of [
    [physics, 256],
    [biology, 300],
  ])
    (await admin.post('/templates', { name: 'c', body: { cpu: 0.1, memoryMiB } })).expect(201);
}, 120_000);

afterAll(async () => {
  site?.cluster.stop();
  await site?.stop();
});

test('a name that two departments use is found by its department, and is never guessed', async () => {
  const { admin } = site.api;
  expect((await admin.get('/templates/biology~c')).expect(200).tenant).toBe('biology');
  expect((await admin.delete('/templates/c')).expect(400).hint).toMatch(/(physics|biology)~c/);
  expect(
    (await enrol(admin, 'any', 'a@uni.example', { tenant: 'biology', dryRun: true })).each.memoryMiB,
  ).toBe(300);
  (await physics.get('/templates/biology~c')).expect(404);
});

describe('an account in two departments', () => {
  async function inBoth(name) {
    await setPassword((await enrol(physics, 'optics', `username\n${name}`)).invitations.items[0]);
    const { rows, invitations } = await enrol(biology, 'cells', `username\n${name}`);
    expect(rows).toMatchObject([{ name: `biology.${name}`, account: name, drvm: `cells-${name}` }]);
    const token = tokenOf(invitations.items[0]);
    const person = await signIn(name);
    (await person.send('PUT', '/auth/departments/current', { user: 'biology' })).expect(404);
    (await person.send('POST', '/auth/departments', { token })).expect(200);
    expect(await person.drvms()).toEqual([`cells-${name}`]);
    return person;
  }

  test('switches between them, and a repeated roster changes nothing', async () => {
    const ana = await inBoth('ana');
    (await ana.send('PUT', '/auth/departments/current', { user: 'physics' })).expect(200);
    expect(await ana.drvms()).toEqual(['optics-ana']);
    expect(await enrol(biology, 'cells', 'username\nana')).toMatchObject({
      rows: [{ outcome: 'exists' }],
      invitations: { items: [] },
    });
  });

  test('is not reached through its user in the second department', async () => {
    await inBoth('bea');
    (await biology.patch('/users/bea', { password: PASSWORD })).expect(404);
    (await biology.patch('/users/biology.bea', { password: PASSWORD })).expect(200);
    (
      await (await signIn('biology.bea')).send('PUT', '/auth/departments/current', { user: 'physics' })
    ).expect(404);
  });

  test.each([
    ['password', () => physics.patch('/users/password', { password: PASSWORD })],
    ['address', () => physics.patch('/users/address', { email: 'boss@uni.example' })],
    ['link', () => physics.post('/users/link/links', { purpose: 'reset' })],
  ])('loses the second when its own administrator gives it a new %s', async (name, takeOver) => {
    await inBoth(name);
    expect((await takeOver()).status).toBeLessThan(300);
    (await (await signIn(name)).send('PUT', '/auth/departments/current', { user: 'biology' })).expect(404);
    const { items } = (
      await biology.post('/courses/cells/invitations', { users: [`biology.${name}`] })
    ).expect(200);
    const again = await (await signIn(name)).send('POST', '/auth/departments', { token: tokenOf(items[0]) });
    expect(again.status).toBe(name === 'password' ? 409 : 200);
  });
});

test('a page of another origin cannot use the session', async () => {
  const ana = await signIn('ana');
  (await ana.send('GET', '/drvms', undefined, { 'sec-fetch-site': 'same-origin' })).expect(200);
  (await ana.send('GET', '/drvms', undefined, { 'sec-fetch-site': 'same-site' })).expect(401);
});

test("an administrator cannot take over a fellow's account", async () => {
  (await physics.post('/users', { name: 'fellow', role: 'tenant-admin' })).expect(201);
  for (const change of [
    { password: PASSWORD },
    { email: 'me@uni.example' },
    { role: 'member', password: PASSWORD },
  ])
    (await physics.patch('/users/fellow', change)).expect(403);
  (await physics.post('/users/fellow/links', { purpose: 'reset' })).expect(403);
  (await site.api.admin.patch('/users/fellow', { password: PASSWORD })).expect(200);
});

test('a teammate locks nobody out, and a removed student loses access and no files', async () => {
  const roster = 'username,team\nuno,A\ndos,A\ntres,';
  for (const link of (await enrol(physics, 'lab', roster, { perTeam: true })).invitations.items)
    await setPassword(link);
  const [uno, dos, tres] = [await signIn('uno'), await signIn('dos'), await signIn('tres')];
  (await uno.send('DELETE', '/drvms/lab-a/shares/dos')).expect(403);
  (await uno.send('PUT', '/drvms/lab-a/shares/dos', { access: 'view' })).expect(403);
  expect((await uno.send('DELETE', '/drvms/lab-a')).expect(403).detail).toContain('team');
  for (const name of ['uno', 'tres']) (await physics.delete(`/courses/lab/members/${name}`)).expect(204);
  const seen = () => Promise.all([uno, dos, tres].map(({ drvms }) => drvms()));
  expect(await seen()).toEqual([[], ['lab-a'], []]);
  await enrol(physics, 'lab', roster, { perTeam: true });
  expect(await seen()).toEqual([['lab-a'], ['lab-a'], ['lab-tres']]);
});

test('a share with a group does not admit a student who has left the team or the course', async () => {
  const sync = (rows) => enrol(physics, 'duo', `username,team\n${rows}`, { perTeam: true, absent: 'remove' });
  const names = ['stays', 'moves', 'drops', 'other'];
  const first = 'stays,A\nmoves,A\ndrops,A\nother,B';
  await sync(first);
  (await physics.post('/groups', { name: 'friends', members: ['moves', 'drops'] })).expect(201);
  for (const path of ['duo-a/shares/group:duo', 'duo-a/shares/group:friends', 'duo-b/shares/group:friends'])
    (await physics.send('PUT', `/drvms/${path}`, { access: 'use' })).expect(200);
  const reached = async () => {
    const rows = await site.database.unrestricted.$queryRaw`
      SELECT DISTINCT u.name || ' ' || d.name AS pair FROM app_user u, grants_of(u.id) g JOIN drvm d USING (id)
      WHERE u.name = ANY(${names}) ORDER BY 1`;
    return rows.map(({ pair }) => pair).join(', ');
  };
  await sync('stays,A\nmoves,B\nother,B');
  expect(await reached()).toBe('moves duo-b, other duo-a, other duo-b, stays duo-a');
  await sync(first);
  expect(await reached()).toMatch(/drops duo-a.*moves duo-a/);
});

describe('a roster', () => {
  const preview = async (text, more = {}) =>
    (await enrol(physics, 'new', text, { dryRun: true, ...more })).rows.map(
      ({ name, displayName, team, staff, error }) =>
        [name, displayName, team, staff, error?.message].filter(Boolean).join('|'),
    );

  test.each([
    ['Student Name,Student ID,Email\nLía Paz,1,lp@u.example', ['lp@u.example|Lía Paz']],
    [
      'Student,ID,SIS Login ID,Quiz\n  Points Possible,,,5\n"Paz, Lía",1,lp@u.example,\n"Student, Test",2,f00,',
      ['lp@u.example|Paz, Lía'],
    ],
    ['Legajo;Alumno;E-mail\n7;PAZ, LÍA;"lp@u.example, lia@m.example"', ['lp@u.example|PAZ, LÍA']],
    ['Legajo;Alumno;Nota\n7001;PAZ, LÍA;8\nTotal;;8', ['7001|PAZ, LÍA']],
    ['Legajo;Apellido y Nombre;DNI\n7001;PAZ, LÍA;1', ['7001|PAZ, LÍA']],
    [
      'Correo,Rol\na@u.example,Profesor\nb@u.example,Ayudante\nc@u.example,Alumno',
      ['a@u.example|teacher', 'b@u.example|assistant', 'c@u.example'],
    ],
    [
      '"Paz, Lía" <LP@u.example>; b@u.example,\r\nCiro <c@u.example>',
      ['lp@u.example|Paz, Lía', 'b@u.example', 'c@u.example|Ciro'],
    ],
  ])('reads %j', async (text, people) => expect(await preview(text)).toEqual(people));

  test("takes the team from among Moodle's groups", async () => {
    expect(
      await preview('user,Grupos\nx,"Turno 1, Equipo B"\ny,"Equipo B, Turno 2"', { perTeam: true }),
    ).toEqual(['x|Equipo B', 'y|Equipo B']);
  });

  test('with unknown headers offers them, and is read once they are chosen', async () => {
    const text = 'Lista 2027\nQuién;Contacto\nLía;lp@u.example';
    const refusal = (
      await physics.post('/courses', { name: 'new', template: 'c', file: base64(text) })
    ).expect(400);
    expect(refusal.details.headers).toEqual(['Quién', 'Contacto']);
    expect(await preview(text, { columns: { email: 'Contacto', fullName: 'Quién' } })).toEqual([
      'lp@u.example|Lía',
    ]);
  });
});

describe('restricted accounts', () => {
  const restrictAll = (admin, body = {}) => admin.post('/users/restrict-course-accounts', body);
  const finding = async () =>
    (await site.api.admin.post('/diagnosis'))
      .expect(200)
      .findings.find(({ check }) => check === 'course-accounts');
  let pupil: Awaited<ReturnType<typeof signIn>>;

  test('are what a course creates, and reach an open DRVM only through a share', async () => {
    (await physics.post('/drvms', { name: 'research', cpu: 0.1, memoryMiB: 192 })).expect(202);
    (await physics.post('/users', { name: 'postdoc', role: 'member', password: PASSWORD })).expect(201);
    const { invitations, notices } = await enrol(
      physics,
      'waves',
      'user,role\npupil,\npostdoc,\naide,assistant',
    );
    expect(notices).toContainEqual(expect.stringContaining('`drvs user restrict postdoc`'));
    await setPassword(invitations.items.find(({ user }) => user === 'pupil'));
    pupil = await signIn('pupil');
    expect(await pupil.drvms()).toEqual(['waves-pupil']);
    expect(await (await signIn('postdoc')).drvms()).toContain('research');
    expect((await physics.get('/users/aide')).body.restricted).toBe(true);
    const { token } = (await pupil.send('POST', '/tokens', { name: 'own', role: 'member' })).expect(201);
    (await new ApiClient(site.api.url, token).get('/drvms/research')).expect(404);

    (await physics.send('PUT', '/drvms/research/shares/group:waves', { access: 'manage' })).expect(409);
    (await physics.send('PUT', '/drvms/research/shares/group:waves', { access: 'view' })).expect(200);
    expect(await pupil.drvms()).toEqual(['research', 'waves-pupil']);
    (await pupil.send('DELETE', '/drvms/research/files?path=/data')).expect(403);
    (await physics.delete('/courses/waves/members/pupil')).expect(204);
    expect(await pupil.drvms()).toEqual([]);
  });

  test('are members, and only their administrators lift the restriction', async () => {
    (await pupil.send('PATCH', '/users/pupil', { restricted: false })).expect(403);
    (await pupil.send('POST', '/users/restrict-course-accounts', { dryRun: true })).expect(403);
    (await biology.patch('/users/pupil', { restricted: false })).expect(404);
    (await restrictAll(biology, { tenant: 'physics' })).expect(404);
    (await physics.post('/users', { name: 'boss', role: 'auditor', restricted: true })).expect(400);
    (await physics.patch('/users/postdoc', { role: 'auditor', restricted: true })).expect(400);
  });

  test('of an earlier release are named by the doctor, and restricted in one request', async () => {
    const migration = readFileSync(
      new URL('../../prisma/migrations/20261230030100_restricted_accounts/migration.sql', import.meta.url),
      'utf8',
    );
    await enrol(biology, 'cells', 'user\nzoe');
    await site.database.pool.query(`UPDATE app_user SET restricted = false; DELETE FROM course WHERE name = 'waves';
      ${/WITH imports[^;]+/.exec(migration)[0]}`);
    expect(await finding()).toMatchObject({ status: 'warning', detail: expect.stringContaining('aide') });
    (await physics.patch('/users/aide', { restricted: false })).expect(200);

    const { users } = (await restrictAll(physics, { dryRun: true })).expect(200);
    expect(['aide', 'postdoc', 'pupil', 'zoe'].filter((name) => users.includes(name))).toEqual(['pupil']);
    expect(await pupil.drvms()).toEqual(['research']);
    expect((await restrictAll(physics)).expect(200)).toEqual({ users });
    expect(await pupil.drvms()).toEqual([]);
    expect((await restrictAll(site.api.admin)).expect(200).users).toContain('zoe');
    expect((await finding()).status).toBe('ok');
  }, 60_000);
});
