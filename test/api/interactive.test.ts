import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { request } from 'node:http';
import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import ssh2 from 'ssh2';
import { isApplicationHost } from '../../apps/api/src/gateway/applications/hosts.js';
import { hostKeyOf } from '../../apps/api/src/gateway/ssh/keys.js';
import { originOf } from '../../apps/api/src/interactive/applications/origins.js';
import { ApplicationsUrl } from '../../apps/api/src/platform/config/applications-url.js';
import { Database } from '../../apps/api/src/platform/database/database.js';
import { ApiClient, startApi, type TestApi } from '../support/api.js';
import { until } from '../support/cluster.js';
import { startPostgres, type TestPostgres } from '../support/postgres.js';

const WILDCARD = ApplicationsUrl.parse('https://*.apps.uni.example');
const PORTAL = new URL('https://drvs.uni.example');
let postgres: TestPostgres;
let api: TestApi;

beforeAll(async () => {
  postgres = await startPostgres();
  api = await startApi(await postgres.createDatabase(), { applicationsUrl: WILDCARD, sshPort: 0 });
}, 120_000);
afterAll(async () => {
  await api?.stop();
  await postgres?.stop();
});

const origin = (setting, id, portal = PORTAL) =>
  api.app.get(Database).system((tx) => originOf(tx, setting, portal, id, 'vscode'));

async function me(headers) {
  const [response] = await once(request(`${api.url}/api/v1/auth/me`, { headers }).end(), 'response');
  const body = await text(response);
  return response.statusCode === 200 ? JSON.parse(body).name : response.statusCode;
}

test.each([
  'http://*.apps.uni.example',
  'https://apps.uni.example',
  'https://*.uni.example:1-2',
  'https://a.example:9-1',
])('applications cannot be at %s', (url) => expect(ApplicationsUrl.safeParse(url).success).toBe(false));

test("the API does not respond at an application's host", async () => {
  const { host } = await origin(WILDCARD, randomUUID());
  for (const each of [host, host.toUpperCase(), `${host}.:443`])
    expect(await me({ host: each, authorization: `Bearer ${api.admin.token}` })).toBe(401);
  await expect(origin(undefined, randomUUID())).rejects.toThrow('need a host name');
});

test('a port belongs to one application for good, and never on the host of the portal', async () => {
  const range = ApplicationsUrl.parse('https://apps.uni.example:9000-9001');
  const [a, b, c] = [randomUUID(), randomUUID(), randomUUID()];
  const given = [await origin(range, a), await origin(range, b), await origin(range, a)];
  expect(given.map(({ port, host }) => isApplicationHost(range, host) && port)).toEqual([
    '9000',
    '9001',
    '9000',
  ]);
  await expect(origin(range, c)).rejects.toThrow('all ports');
  await expect(origin(range, a, new URL('https://apps.uni.example'))).rejects.toThrow('need a host name');
});

test('a cookie that a page has set for the parent domain signs nobody in', async () => {
  const cookies = {};
  for (const name of ['teacher', 'student']) {
    const { password } = (await api.admin.post('/users', { name, role: 'auditor' })).expect(201);
    const { headers } = await new ApiClient(api.url, null).post('/auth/login', { name, password });
    expect(headers.getSetCookie()[1]).toMatch(/^__Host-drvs_session=.*HttpOnly.*; Path=\/; Secure$/);
    cookies[name] = headers.getSetCookie().map((line) => line.split(';')[0]);
  }
  const browser = { host: PORTAL.host, 'sec-fetch-site': 'same-origin' };
  const [planted] = cookies.student;
  expect(await me({ ...browser, cookie: [planted, ...cookies.teacher].join('; ') })).toBe('teacher');
  expect(await me({ ...browser, cookie: planted })).toBe(401);
  expect(await me({ host: PORTAL.host, cookie: planted })).toBe('student');
});

test('an SSH client without a common algorithm is told so, also when its offer arrives with its version', async () => {
  const { port } = (await api.admin.get('/ssh')).expect(200);
  const string = (bytes) => Buffer.concat([Buffer.from([0, 0, 0, bytes.length]), Buffer.from(bytes)]);
  // RFC 4253, sections 6 and 7.1: a KEXINIT with a cookie, ten lists of algorithms, and five more bytes.
  const offer = Buffer.concat([Buffer.alloc(17, 20), ...Array(10).fill(string('none')), Buffer.alloc(5)]);
  const padding = 16 - ((offer.length + 5) % 8);
  const packet = string(Buffer.concat([Buffer.from([padding]), offer, Buffer.alloc(padding)]));
  const socket = connect(port, '127.0.0.1');
  socket.write(Buffer.concat([Buffer.from('SSH-2.0-old\r\n'), packet]));
  expect(await text(socket)).toContain('curve25519-sha256');
});

// Last, since it locks this address out.
test('an SSH key is registered once, and knowing it without its private half is no login', async () => {
  const [own, other] = [1, 2].map((seed) => hostKeyOf(Buffer.alloc(32, seed)));
  const key = `ssh-ed25519 ${own.blob.toString('base64')}`;
  (await api.admin.post('/ssh/keys', { key })).expect(201);
  (await api.admin.post('/ssh/keys', { key: `${key} again` })).expect(409);
  (await (await api.clientFor('auditor')).post('/ssh/keys', { key })).expect(403);

  const { port } = (await api.admin.get('/ssh')).expect(200);
  function logsIn({ privateKey }) {
    const agent = Object.assign(new ssh2.BaseAgent(), {
      getIdentities: (done) => done(null, [key]),
      sign: (_key, data, _options, done) => done(null, ssh2.utils.parseKey(privateKey).sign(data)),
    });
    const client = new ssh2.Client()
      .on('error', () => {})
      .connect({ host: '127.0.0.1', port, username: 'lab', agent });
    return once(client, 'ready')
      .then(
        () => true,
        () => false,
      )
      .finally(() => client.end());
  }
  expect(await logsIn(own)).toBe(true);
  await until('the address is refused', async () => {
    expect(await Promise.all(Array.from({ length: 10 }, () => logsIn(other)))).not.toContain(true);
    const socket = connect(port, '127.0.0.1');
    const [greeting] = await once(socket, 'data');
    socket.destroy();
    return greeting.includes('too many failed logins');
  });
  expect((await api.admin.get('/audit?action=ssh.login.failed')).expect(200).items).not.toEqual([]);
});
