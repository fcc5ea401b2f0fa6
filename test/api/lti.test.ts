import { tmpdir } from 'node:os';
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { generateKeyPair } from 'jose';
import { LtiLoop } from '../../apps/api/src/lti/lti-loop.js';
import { roleOf } from '../../apps/api/src/lti/platform-person.js';
import { ApiClient } from '../support/api.js';
import { type StartedCluster, startCluster, until } from '../support/cluster.js';
import { runInProcess } from '../support/in-process-command.js';
import { ltiBrowser, startLtiPlatform } from '../support/lti-platform.js';

const PASSWORD = 'seven quiet harbours';
const CLAIM = 'https://purl.imsglobal.org/spec/lti/claim/';
const TEACHER = { id: '1', role: 'Instructor', name: 'Prof. Paz' };
let site: StartedCluster;
let physics: ApiClient;
let anybody: ApiClient;
let moodle: Awaited<ReturnType<typeof startLtiPlatform>>;
let canvas: typeof moodle;

const student = (username, more = {}) => ({
  id: `id-${username}`,
  username,
  name: username.toUpperCase(),
  email: `${username}@alu.example`,
  ...more,
});

const browser = () => ltiBrowser(site.api.url);

async function signIn(name) {
  const login = await anybody.post('/auth/login', { name, password: PASSWORD });
  const headers = {
    'x-csrf-token': login.expect(200).csrfToken,
    cookie: login.headers.get('set-cookie').split(';')[0],
  };
  return (method, path, body?) => anybody.send(method, path, body, headers);
}

const addUser = async (name, more = {}) =>
  (await physics.post('/users', { name, role: 'member', password: PASSWORD, ...more })).expect(201);

async function createCourse(name, more = {}) {
  const file = btoa('username,role\npaz,teacher');
  return (await physics.post('/courses', { name, template: 'c', file, invite: 'none', ...more })).expect(200)
    .course;
}

async function teachersTicket(platform, course) {
  const teacher = browser();
  expect(await teacher.click(platform, TEACHER.id, course)).toBe('/lti/link');
  return teacher.ticket();
}

async function linkedCourse(platform, name, people) {
  platform.people[name] = [TEACHER, ...people];
  const course = await createCourse(name);
  (await physics.post(`/courses/${name}/lti`, { ticket: await teachersTicket(platform, name) })).expect(200);
  return course;
}

const sync = async (course) => (await physics.post(`/courses/${course}/lti/sync`)).expect(200).link;
const members = async (course) => (await physics.get(`/courses/${course}/members`)).expect(200).items;
const names = async (course) => (await members(course)).map(({ user }) => user);
const countUsers = () => site.database.unrestricted.user.count();

beforeAll(async () => {
  site = await startCluster();
  const agent = await site.cluster.node('node1');
  const inventory = { ...agent.inventory(), traits: ['dvos:linux', 'pool:a'] };
  agent.inventory = () => inventory;
  agent.emit('inventory', inventory);
  await until('the node runs linux', () =>
    site.database.unrestricted.node.count({ where: { foundTraits: { has: 'dvos:linux' } } }),
  );
  await site.database.pool.query('UPDATE inventory SET total = total * 8');
  (await site.api.admin.patch('/tenants/physics', { allowedDvos: ['linux'] })).expect(200);
  anybody = new ApiClient(site.api.url, null);
  physics = await site.api.clientFor('tenant-admin', 'physics');
  (
    await physics.post('/templates', {
      name: 'c',
      body: { dvos: 'linux', applications: ['vscode'], cpu: 0.1, memoryMiB: 256, diskGiB: 1 },
    })
  ).expect(201);
  await addUser('paz');
  [moodle, canvas] = await Promise.all(
    ['moodle', 'canvas'].map((kind) => startLtiPlatform(kind, site.api.url)),
  );
  for (const [kind, { url, clientId }] of Object.entries({ moodle, canvas }))
    (await site.api.admin.send('PUT', `/lti/platforms/${kind}`, { kind, url: `${url}/`, clientId })).expect(
      200,
    );
}, 120_000);

afterAll(async () => {
  moodle?.stop();
  canvas?.stop();
  site?.cluster.stop();
  await site?.stop();
});

describe.each(['moodle', 'canvas'])('a course of %s', (kind) => {
  const platform = () => ({ moodle, canvas })[kind];
  const [ana, beto, caro, dani] = ['ana', 'beto', 'caro', 'dani'].map((name) => student(`${name}${kind[0]}`));
  ana.name = "Ana O'Neill & Vega";
  const account = ({ username }) => `${username}@${kind}`;
  const give = async (who, body) =>
    (await physics.send('PUT', `/courses/${kind}/assignments/tp1/feedback/${account(who)}`, body)).expect(
      200,
    );

  test('gets the active students of every page of the roster, and a click signs one in', async () => {
    const others = [student('parent', { role: 'Mentor' }), student('gone', { status: 'Inactive' })];
    const { id } = await linkedCourse(platform(), kind, [ana, ...others, beto, caro]);
    expect(await members(kind)).toMatchObject(
      [ana, beto, caro].map((each) => ({
        user: account(each),
        displayName: each.name,
        invitation: 'accepted',
      })),
    );
    const person = browser();
    const [{ drvmId }] = await members(kind);
    expect(await person.click(platform(), ana.id, kind)).toBe(`/open?drvm=${drvmId}&application=vscode`);
    expect(await person.name()).toBe(account(ana));
    expect((await person.get('/drvms')).items).toMatchObject([{ name: `${kind}-${ana.username}` }]);

    const teacher = browser();
    expect(await teacher.click(platform(), TEACHER.id, kind)).toBe(`/courses/${id}`);
    expect(await teacher.name()).toBeUndefined();
  });

  test('removes nobody after an incomplete or empty roster, and gives a returning student the same DRVM', async () => {
    const before = await members(kind);
    const { people } = platform();
    people[kind] = [TEACHER, ana, caro, dani];
    platform().down = /from=2/;
    expect((await sync(kind)).syncError.message).toBe(`a request to the platform ${kind} failed: HTTP 503`);
    platform().down = null;
    platform().nextOrigin = (kind === 'moodle' ? canvas : moodle).url;
    expect((await sync(kind)).syncError.message).toMatch(/refers to another host/);
    platform().nextOrigin = platform().url;
    people[kind] = [TEACHER];
    expect((await sync(kind)).syncError.message).toMatch(/lists no students/);
    expect(await names(kind)).toEqual([ana, beto, caro].map(account));

    people[kind] = [TEACHER, ana, caro, dani];
    expect((await sync(kind)).syncError).toBeNull();
    expect(await names(kind)).toEqual([ana, caro, dani].map(account));
    people[kind].push(beto);
    await browser().click(platform(), beto.id, kind);
    expect((await members(kind))[1]).toMatchObject({ user: account(beto), drvmId: before[1].drvmId });
  });

  test('gets each mark once, also after an outage, and a refused mark holds up no other', async () => {
    const { scores, lineItems, people } = platform();
    const dueAt = new Date(Date.now() + 86_400_000).toISOString();
    (await physics.post(`/courses/${kind}/assignments`, { name: 'tp1', path: '/home/tp1', dueAt })).expect(
      201,
    );
    const loop = site.api.app.get(LtiLoop);
    const unsent = async () => (await physics.get(`/courses/${kind}/lti`)).expect(200).link.unsentMarks;
    const sendUntil = (what, holdsForEach) =>
      until(what, async () => {
        await loop.now();
        return (await unsent()).every(holdsForEach);
      });
    platform().down = /./;
    await give(ana, { mark: { score: 4, outOf: 10 } });
    await give(beto, { mark: { score: 0, outOf: 10 } });
    await give(caro, { comment: 'No mark yet' });
    const outage = { message: expect.stringMatching(/HTTP 503/) };
    await sendUntil('both are tried', ({ error }) => error);
    expect(await unsent()).toMatchObject([ana, beto].map((each) => ({ user: account(each), error: outage })));

    await give(beto, { mark: { score: 7.5, outOf: 10 } });
    expect(await give(beto, { comment: 'Better' })).toMatchObject({ mark: { score: 7.5 } });
    people[kind] = people[kind].filter((each) => each !== ana);
    platform().down = null;
    await sendUntil('one is refused', ({ error }) => error?.message.includes('HTTP 422'));
    people[kind].push(ana);
    expect((await sync(kind)).unsentMarks).toEqual([]);
    await give(beto, { removeMark: true });
    await sendUntil('none is left', () => false);
    expect(lineItems).toMatchObject([{ label: 'tp1', scoreMaximum: 10 }]);
    expect(
      scores.map((each) => [each.userId, each.scoreGiven, each.scoreMaximum, each.gradingProgress]),
    ).toEqual([
      [beto.id, 7.5, 10, 'FullyGraded'],
      [ana.id, 4, 10, 'FullyGraded'],
      [beto.id, undefined, undefined, 'NotReady'],
    ]);
  });
});

describe('a launch', () => {
  const now = () => Math.floor(Date.now() / 1000);
  const eve = student('eve');
  beforeAll(async () => {
    await linkedCourse(moodle, 'open', []);
    moodle.people.open.push(eve, student('parent', { role: 'Mentor' }));
    moodle.people.other = [eve];
    await site.api.app.get(LtiLoop).stop();
  });

  test.each([
    ['expired', () => ({ claims: { iat: now() - 300, exp: now() - 240 } })],
    ['expired', () => ({ claims: { iat: now() - 900, exp: now() + 2_700 } })],
    ['signature', async () => ({ key: (await generateKeyPair('RS256')).privateKey })],
    ['signature', () => ({ claims: { iss: canvas.issuer, aud: canvas.clientId } })],
    ['unregistered', () => ({ claims: { aud: 'another-tool' } })],
    ['unregistered', () => ({ claims: { aud: [moodle.clientId, 'another-tool'], azp: moodle.clientId } })],
    ['unlinked', () => ({ claims: { [`${CLAIM}context`]: { id: 'other' } } })],
    ['unlinked', () => ({ claims: { [`${CLAIM}deployment_id`]: '2' } })],
    ['role', () => ({ claims: { [`${CLAIM}roles`]: [] } })],
    ['invalid', () => ({ claims: { sub: undefined } })],
    ['invalid', () => ({ claims: { [`${CLAIM}message_type`]: 'LtiDeepLinkingRequest' } })],
    ['cookies', () => ({ claims: { nonce: 'of another browser' } })],
  ])('is refused as %s, without an account or a session (%#)', async (reason, options) => {
    const [person, users] = [browser(), await countUsers()];
    expect(await person.click(moodle, eve.id, 'open', await options())).toBe(`/lti?refused=${reason}`);
    expect([await person.name(), person.ticket(), await countUsers()]).toEqual([undefined, undefined, users]);
  });

  test('works once, and only in the browser that began it', async () => {
    const [own, other] = [browser(), browser()];
    const form = await own.formOf(moodle, eve.id, 'open');
    expect(await other.go('launch', form)).toBe('/lti?refused=cookies');
    const twice = await Promise.all([own.go('launch', form), own.go('launch', form)]);
    expect(twice.filter((path) => path === '/lti?refused=replayed')).toHaveLength(1);
    expect(await other.go('launch', form)).toBe('/lti?refused=replayed');
    expect([await own.name(), await other.name()]).toEqual(['eve@moodle', undefined]);
  });

  test('in a frame offers a new window, and its parameters stay text', async () => {
    const fields = moodle.loginParameters('"><script>', 'open');
    const response = await browser().post('login', fields, {
      'sec-fetch-dest': 'iframe',
      'accept-language': 'es-AR',
    });
    const page = await response.text();
    expect(page).toMatch(/login_hint=%22%3E%3Cscript%3E.*target="_blank".*Abrir DRVS en una ventana nueva/);
    expect([response.headers.get('x-frame-options'), response.headers.getSetCookie()]).toEqual([null, []]);
    expect(response.headers.get('content-security-policy')).not.toContain('frame-ancestors');
  });

  test('of several new students at once gives each their own account, also without a name', async () => {
    const people = ['a', 'b', 'c'].map((id) => ({ id }));
    moodle.people.open.push(...people);
    const signedIn = await Promise.all(
      people.map(async ({ id }) => {
        const person = browser();
        await person.click(moodle, id, 'open');
        return person.name();
      }),
    );
    expect(signedIn.sort()).toEqual(['student-2@moodle', 'student-3@moodle', 'student@moodle']);
  });

  test('signs in neither a disabled account nor an administrator', async () => {
    const person = browser();
    (await physics.patch('/users/eve@moodle', { disabled: true })).expect(200);
    expect(await person.click(moodle, eve.id, 'open')).toBe('/lti?refused=inactive');
    (
      await physics.patch('/users/eve@moodle', { disabled: false, role: 'tenant-admin', restricted: false })
    ).expect(200);
    await person.click(moodle, eve.id, 'open');
    expect(await person.name()).toBeUndefined();
  });
});

describe('an existing account', () => {
  const [byName, byAddress] = [student('hugo'), student('ines', { email: 'Ines@uni.example' })];
  beforeAll(async () => {
    await addUser('hugo');
    await addUser('isosa', { email: 'ines@uni.example' });
    await linkedCourse(moodle, 'known', [byName, byAddress]);
  });

  test('is taken neither by its name nor by its address, and the person can have a new one', async () => {
    expect((await sync('known')).notEnrolled.map(({ name }) => name)).toEqual(['HUGO', 'INES']);
    const person = browser();
    for (const { id } of [byName, byAddress]) expect(await person.click(moodle, id, 'known')).toBe('/lti');
    expect([await person.name(), await names('known')]).toEqual([undefined, []]);
    await person.go('new-account');
    expect(await person.name()).toBe('ines@moodle');
    expect(await browser().go('new-account')).toBe('/lti?refused=expired');
  });

  test('is connected by its owner, and must be confirmed again after its password is reset', async () => {
    const person = browser();
    await person.click(moodle, byName.id, 'known');
    const ticket = { ticket: person.ticket() };
    (await physics.post('/lti/connections', ticket)).expect(403);
    const hugo = await signIn('hugo');
    expect((await hugo('POST', '/lti/waiting-launch', ticket)).expect(200)).toEqual({
      platform: 'moodle',
      title: 'Course known',
      person: 'HUGO',
    });
    (await hugo('POST', '/lti/connections', ticket)).expect(200);
    (await hugo('POST', '/lti/connections', ticket)).expect(404);
    await person.click(moodle, byName.id, 'known');
    expect([await person.name(), await names('known')]).toEqual(['hugo', ['hugo', 'ines@moodle']]);

    (await physics.patch('/users/hugo', { password: `other ${PASSWORD}` })).expect(200);
    expect(await person.click(moodle, byName.id, 'known')).toBe('/lti/connect');
    expect(await person.go('new-account')).toBe('/lti/connect');
    expect(await person.name()).toBeUndefined();
  });

  test('that was connected by mistake is replaced once that connection has ended', async () => {
    await addUser('hugo2');
    const person = browser();
    await person.click(moodle, byName.id, 'known');
    (await (await signIn('hugo2'))('POST', '/lti/connections', { ticket: person.ticket() })).expect(200);
    await person.click(moodle, byName.id, 'known');
    expect(await person.name()).toBe('hugo2');
  });

  test('that a file has enrolled is not removed by the platform', async () => {
    (await physics.post('/courses/known/sync', { file: btoa('username\nguest'), absent: 'keep' })).expect(
      200,
    );
    await sync('known');
    expect(await names('known')).toEqual(['guest', 'hugo', 'hugo2', 'ines@moodle']);
  });
});

test("a link needs a teacher on both sides, and stays within that teacher's quota", async () => {
  (await physics.send('PUT', '/course-quotas/paz', { drvms: 1 })).expect(200);
  const paz = await signIn('paz');
  (
    await paz('POST', '/courses', { name: 'own', template: 'c', file: btoa('username,role\npaz,teacher') })
  ).expect(200);
  moodle.people.own = [TEACHER, student('first'), student('second')];
  const ticket = await teachersTicket(moodle, 'own');
  await createCourse('assisted', { file: btoa('username,role\npaz,assistant') });
  (await paz('POST', '/courses/assisted/lti', { ticket })).expect(403);
  // She teaches this one, which an administrator has created and linked.
  (await paz('POST', '/courses/known/lti', { ticket })).expect(409);
  const waiting = browser();
  moodle.people.known.push(student('paz'));
  expect(await waiting.click(moodle, 'id-paz', 'known')).toBe('/lti');
  (await paz('POST', '/courses/own/lti', { ticket: waiting.ticket() })).expect(404);
  (await paz('POST', '/courses/own/lti', { ticket })).expect(200);
  expect((await paz('GET', '/courses/own/lti')).expect(200).link.notEnrolled).toMatchObject([
    { name: 'SECOND', error: { code: 'QuotaExceeded' } },
  ]);
  expect(await browser().click(moodle, 'id-second', 'own')).toBe('/lti?refused=noRoom');

  (await paz('DELETE', '/courses/own/lti')).expect(204);
  expect(await browser().click(moodle, 'id-first', 'own')).toBe('/lti?refused=unlinked');
  expect(await names('own')).toEqual(['first@moodle']);
});

test('only a supra-administrator registers a platform, which then stays the same site', async () => {
  const { admin } = site.api;
  const settings = { kind: 'moodle', url: canvas.url, clientId: 'new' };
  (await physics.send('PUT', '/lti/platforms/third', settings)).expect(403);
  (await admin.send('PUT', '/lti/platforms/Third_', settings)).expect(400);
  (await admin.send('PUT', '/lti/platforms/moodle', settings)).expect(409);
  (await admin.delete('/lti/platforms/moodle')).expect(409);
  (await admin.send('PUT', '/lti/platforms/third', settings)).expect(200);
  (await admin.delete('/lti/platforms/third')).expect(204);
  const { keys } = (await anybody.get('/lti/keys')).expect(200);
  expect(keys.map((key) => Object.keys(key).sort().join(' '))).toEqual(Array(2).fill('alg e kid kty n use'));
});

test('the command line gives a mark, and shows it until it is sent', async () => {
  const environment = { DRVS_URL: site.api.url, DRVS_TOKEN: site.api.bootstrap.token };
  const drvs = (line) => runInProcess(line.split(' '), tmpdir(), environment);
  const give = (mark) => drvs(`assignment return moodle tp1 anam@moodle --mark ${mark}`);
  expect((await give('7')).stderr).toContain('such as 7.5/10');
  expect((await give('11/10')).stderr).toContain('cannot be above the highest');
  expect((await give('7,5/10')).code).toBe(0);
  expect((await drvs('lti show moodle')).stdout).toMatch(/anam@moodle +the mark of tp1/);
  expect((await drvs('lti sync moodle')).code).toBe(0);
  expect(moodle.scores.at(-1)).toMatchObject({ userId: 'id-anam', scoreGiven: 7.5 });
  expect((await drvs('lti list')).stdout).toContain(canvas.clientId);
});

test.each([
  ['staff', 'membership/Instructor#TeachingAssistant'],
  ['staff', 'system/person#Administrator'],
  ['student', 'membership#Learner institution/person#Instructor institution/person#Administrator'],
  ['other', 'membership#Mentor institution/person#Student'],
])('a person is %s with the roles %s', (role, roles) => {
  expect(roleOf(roles.split(' ').map((each) => `http://purl.imsglobal.org/vocab/lis/v2/${each}`))).toBe(role);
});
