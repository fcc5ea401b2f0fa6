import { createPrivateKey, X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer as createHttpServer, get } from 'node:http';
import { type AddressInfo, connect as connectTcp } from 'node:net';
import { hostname, tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect, createServer } from 'node:tls';
import { DrvsClient } from '@drvs/client';
import { fingerprintOf, type Trust, trustingAgent, trustingFetch } from '@drvs/client/node';
import { type AuthorityView, parseJoinToken } from '@drvs/contracts';
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { WebSocket } from 'ws';
import { CLUSTER_AUTHORITY_CONTEXT } from '../../apps/api/src/cluster/agents/cluster-members.js';
import { AlertWatch } from '../../apps/api/src/monitoring/alerts/alert-watch.js';
import { checkCertificates, checkTls } from '../../apps/api/src/monitoring/diagnosis/cluster-checks.js';
import { createAuthority, issueServerIdentity } from '../../apps/api/src/platform/certificates/authority.js';
import { readConfig } from '../../apps/api/src/platform/config/config.js';
import { SecretBox } from '../../apps/api/src/platform/config/secret-box.js';
import { Database } from '../../apps/api/src/platform/database/database.js';
import { plainPolicy, sendToHttps } from '../../apps/api/src/platform/tls/accept-tls.js';
import { ApiAuthority } from '../../apps/api/src/platform/tls/api-authority.js';
import { defaultRouters } from '../../apps/api/src/platform/tls/default-routers.js';
import { ServerCertificates } from '../../apps/api/src/platform/tls/server-certificates.js';
import { readSiteCertificate } from '../../apps/api/src/platform/tls/site-certificate.js';
import { ApiClient as CliClient } from '../../apps/cli/src/api/client.js';
import { buildCommandLine, runCommand } from '../../apps/cli/src/testing/command-line.js';
import { AgentWorld } from '../../apps/node-agent/src/testing/agent-process.js';
import { AgentPeer } from '../support/agent-peer.js';
import { startApi, type TestApi } from '../support/api.js';
import { until } from '../support/cluster.js';
import { freePort } from '../support/ports.js';
import { startPostgres, type TestPostgres } from '../support/postgres.js';
import { siteAuthority } from '../support/site-authority.js';

/** Two API processes on one database: `own` has only the cluster's certificate, `site` also the site's, and a base path. */

const DAY_MS = 86_400_000;
const WRONG = `sha256:${'0'.repeat(64)}`;
const folder = mkdtempSync(join(tmpdir(), 'drvs-tls-'));
const files = { certificateFile: join(folder, 'site.crt'), keyFile: join(folder, 'site.key') };
let postgres: TestPostgres;
let own: TestApi;
let site: TestApi;
let university: Awaited<ReturnType<typeof siteAuthority>>;
let authority: AuthorityView;

const https = ({ url }: TestApi) => url.replace('http:', 'https:');
const portOf = ({ url }: TestApi) => Number(new URL(url).port);
const refresh = (api: TestApi, now?: Date) => api.app.get(ServerCertificates).refresh(now);
const newToken = async () =>
  (await own.admin.post<{ token: string }>('/nodes/enroll-tokens', {})).expect(201).token;
const health = async (url: string, trust: Trust) =>
  (await trustingFetch(trust)(new Request(`${url}/healthz`))).status;

function install({ cert, key }: { cert: string | Buffer; key: string }, to = files) {
  writeFileSync(to.certificateFile, cert);
  writeFileSync(to.keyFile, key);
  return to;
}

async function served(api: TestApi) {
  const socket = connect({ host: '127.0.0.1', port: portOf(api), rejectUnauthorized: false });
  await once(socket, 'secureConnect');
  const certificate = socket.getPeerX509Certificate()!;
  socket.destroy();
  return certificate;
}

/** A TLS server that records whatever it is sent. */
async function recordingServer(identity: { cert: string; key: string }) {
  const received: Buffer[] = [];
  const server = createServer(identity, (socket) => {
    socket.on('data', (bytes: Buffer) => received.push(bytes) && socket.destroy()).on('error', () => {});
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return {
    url: `https://127.0.0.1:${(server.address() as AddressInfo).port}`,
    /** When all connections have ended. */
    async received() {
      await new Promise((resolve) => server.close(resolve));
      return Buffer.concat(received).toString();
    },
  };
}

beforeAll(async () => {
  buildCommandLine();
  university = await siteAuthority();
  install(await university.server(60, { isRsa: true }));
  postgres = await startPostgres();
  const databaseUrl = await postgres.createDatabase();
  const shared = { secretFile: join(folder, 'secret'), bootstrapFile: join(folder, 'bootstrap.json') };
  const tls = { site: null, names: ['drvs.example.org'], plainFrom: [] };
  own = await startApi(databaseUrl, { ...shared, tls });
  site = await startApi(databaseUrl, { ...shared, tls: { ...tls, site: files }, basePath: '/drvs' });
  // The tests reload by hand, so that no reload meets their writing.
  for (const { app } of [own, site]) await app.get(ServerCertificates).stop();
  authority = (await own.admin.get<AuthorityView>('/authority')).expect(200);
}, 120_000);

afterAll(async () => {
  await own?.stop();
  await site?.stop();
  await postgres?.stop();
  rmSync(folder, { recursive: true });
});

describe("the cluster's own authority", () => {
  test('is the same in all processes, in join tokens and in its download', async () => {
    const { fingerprint, certificate } = authority;
    expect((await site.admin.get('/authority')).body).toEqual(authority);
    for (const token of [await newToken(), own.bootstrap.enrolTokens[0]!])
      expect(parseJoinToken(token)?.fingerprint).toBe(fingerprint);
    const downloaded = await (await fetch(`${own.url}/api/v1/authority.crt`)).text();
    expect(fingerprintOf(new X509Certificate(downloaded))).toBe(fingerprint);
    expect(await health(https(own), { ca: certificate })).toBe(200);
    expect((await served(own)).checkHost('drvs.example.org')).toBe('drvs.example.org');
  });

  test('serves REST and GraphQL to a client that pins it, also beside the certificate of the site', async () => {
    const { fingerprint } = authority;
    for (const url of [https(own), `${https(site)}/drvs`]) {
      const client = new DrvsClient({
        url,
        token: own.bootstrap.token,
        fetch: trustingFetch({ fingerprint }),
      });
      expect((await client.rest.GET('/api/v1/auth/me')).data?.role).toBe('supra-admin');
      expect(await client.graphql('{ authority { fingerprint } }')).toEqual({ authority: { fingerprint } });
    }
  });

  test('serves WebSockets to the command line', async () => {
    const trust = { fingerprint: authority.fingerprint };
    using client = new CliClient({ url: https(own), token: own.bootstrap.token, session: null, trust });
    const socket = await client.socket('/port-forward', { drvm: 'none' });
    const [said] = await once(socket, 'message');
    expect(JSON.parse(String(said)).problem.code).toBe('NotFound');
  });

  test('serves the WebSocket of GraphQL, also below a base path', async () => {
    for (const url of [https(own), `${https(site)}/drvs`]) {
      const socket = new WebSocket(`${url}/graphql`, 'graphql-transport-ws', {
        agent: trustingAgent({ fingerprint: authority.fingerprint }),
        origin: new URL(url).origin,
      });
      await once(socket, 'open');
      const payload = { authorization: `Bearer ${own.bootstrap.token}` };
      socket.send(JSON.stringify({ type: 'connection_init', payload }));
      const [said] = await once(socket, 'message');
      socket.close();
      expect(JSON.parse(String(said)).type).toBe('connection_ack');
    }
  });

  test('makes the session cookie Secure', async () => {
    const { user: name, password } = own.bootstrap;
    const request = new Request(`${https(own)}/api/v1/auth/login`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ name, password }),
    });
    const response = await trustingFetch({ ca: authority.certificate })(request);
    expect(response.headers.getSetCookie()).toEqual([expect.stringContaining('; Secure')]);
  });

  test('is not believed of a server that merely shows its certificate', async () => {
    const { certificate } = authority;
    const name = new X509Certificate(certificate).subject.split(':')[1]!;
    const { cert, key } = await issueServerIdentity(
      await createAuthority(name),
      ['127.0.0.1'],
      new Date(),
      DAY_MS,
    );
    const other = await recordingServer({ cert: `${new X509Certificate(cert)}${certificate}`, key });
    await expect(health(other.url, { fingerprint: authority.fingerprint })).rejects.toThrow(
      'nothing was sent',
    );
    expect(await other.received()).toBe('');
  });

  test('is accepted by a machine whose clock is behind, and one far ahead is told of its clock', async () => {
    const signer = await own.app.get(ApiAuthority).current();
    const issuedIn = async (days: number) =>
      recordingServer(
        await issueServerIdentity(signer, ['a'], new Date(Date.now() + days * DAY_MS), 90 * DAY_MS),
      );
    const [behind, ahead] = [await issuedIn(400), await issuedIn(-400)];
    const trust = { fingerprint: authority.fingerprint };
    await expect(health(behind.url, trust)).rejects.toMatchObject({ code: 'ECONNRESET' });
    expect(await behind.received()).toContain('GET /healthz');
    await expect(health(ahead.url, trust)).rejects.toThrow('the clock of this machine says');
    expect(await ahead.received()).toBe('');
  });
});

describe('the port', () => {
  test('outlives connections that send garbage or nothing', async () => {
    for (const bytes of ['', '\x16', '\x16\x03\x01\x00\x05hello', '\x00\xff']) {
      const socket = connectTcp(portOf(own), '127.0.0.1').on('error', () => {});
      await new Promise((resolve) => socket.end(bytes, 'latin1').resume().on('close', resolve));
    }
    expect(await health(https(own), { ca: authority.certificate })).toBe(200);
  });

  test('has TLS by default on every address but loopback', () => {
    const hasTls = (settings) =>
      readConfig({ DATABASE_URL: 'postgresql://db/drvs', ...settings }).tls !== null;
    const hosts = [undefined, 'localhost', '::1', '0.0.0.0', '::', '192.0.2.1', 'drvs.example.org'];
    expect(hosts.filter((HOST) => hasTls({ HOST }))).toEqual(hosts.slice(3));
    expect(hasTls({ HOST: '0.0.0.0', DRVS_TLS: 'off' })).toBe(false);
  });

  test('takes plain HTTP only from this machine and from the listed networks', () => {
    const mayBePlain = plainPolicy(['192.0.2.0/28', '2001:db8:1::/48'], []);
    const allowed = ['127.0.0.1', '::1', '198.51.100.1', '192.0.2.15', '::ffff:192.0.2.1', '2001:db8:1::9'];
    const refused = ['192.0.2.16', '198.51.100.2', '2001:db8:2::9', undefined];
    expect(
      [...allowed, ...refused].filter((remoteAddress) =>
        mayBePlain({ remoteAddress, localAddress: '198.51.100.1' }),
      ),
    ).toEqual(allowed);
  });

  test("takes no plain HTTP from a listed network's router, whose address the clients of rootless Docker have", () => {
    const routers = defaultRouters('eth0\t00000000\t01391EAC\t0003\neth0\t00391EAC\t00000000\t0001\n');
    const accepted = (...networks) =>
      ['172.30.57.1', '::ffff:172.30.57.1', '172.30.57.3'].filter((remoteAddress) =>
        plainPolicy(networks, routers)({ remoteAddress, localAddress: '172.30.57.2' }),
      );
    expect(accepted('172.30.57.0/24')).toEqual(['172.30.57.3']);
    expect(accepted('172.30.57.0/24', '172.30.57.1/32')).toHaveLength(3);
  });

  test('redirects the other browsers, and gives the other programs an error', async () => {
    await using server = createHttpServer(sendToHttps);
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const host = `127.0.0.1:${(server.address() as AddressInfo).port}`;
    const [page] = await once(
      get(`http://${host}/drvms?a=b`, { headers: { accept: 'text/html' } }),
      'response',
    );
    expect([page.resume().statusCode, page.headers.location]).toEqual([307, `https://${host}/drvms?a=b`]);
    const call = await fetch(`http://${host}/api/v1/nodes`);
    expect([call.status, await call.text()]).toEqual([400, expect.stringContaining('only over HTTPS')]);
  });
});

describe('an agent', () => {
  const logs = (agent: AgentWorld, text: string) =>
    until(`the agent logs "${text}"`, () => agent.output.join('').includes(text), 60_000);

  test('sends no token to a server with another fingerprint', async () => {
    await using agent = await AgentWorld.create();
    const other = await recordingServer(await university.server(60));
    const child = agent.spawn({ DRVS_API_URL: other.url, DRVS_ENROL_TOKEN: await newToken() });
    expect((await once(child, 'close'))[0]).toBe(1);
    expect(agent.output.join('')).toContain(`, not ${authority.fingerprint}; nothing was sent`);
    expect(await other.received()).toBe('');
  });

  test('joins by its token, and keeps the fingerprint for later starts without it', async () => {
    await using agent = await AgentWorld.create();
    const start = async (env: Record<string, string>, expected: string) => {
      agent.output.length = 0;
      const child = agent.spawn({ DRVS_ENROL_TOKEN: '', ...env });
      await logs(agent, expected);
      child.kill('SIGKILL');
      await once(child, 'close');
    };
    const first = agent.spawn({ DRVS_API_URL: https(own), DRVS_ENROL_TOKEN: await newToken() });
    const { clusterMember } = own.app.get(Database).unrestricted;
    const where = { certificateExpiresAt: { not: null } };
    await until('it is a member', async () => (await clusterMember.count({ where })) === 1, 60_000);
    first.kill('SIGKILL');
    await once(first, 'close');
    const other = await recordingServer(await university.server(60));
    await start({ DRVS_API_URL: other.url }, `, not ${authority.fingerprint}`);
    expect(await other.received()).toBe('');
    await start({ DRVS_API_URL: `${https(site)}/drvs` }, '"connected to the API"');
  }, 120_000);

  test('of the first release enrols with the whole token, as any does with the part before the dot', async () => {
    expect((await new AgentPeer(own.url, 'whole').enrol(await newToken())).status).toBe(201);
    expect((await new AgentPeer(own.url, 'part').enrol((await newToken()).split('.')[0]!)).status).toBe(201);
  });
});

describe('drvs login', () => {
  const env = { DRVS_CONFIG: join(folder, 'cli.json') };
  const login = (url: string, ...more: string[]) =>
    runCommand(['login', url, '--token', own.bootstrap.token, ...more], env);

  test('explains an unknown authority and a wrong fingerprint', async () => {
    expect((await login(https(own))).stderr).toMatch(/no secure connection.*\n.*--fingerprint/);
    expect((await login(https(own), '--fingerprint', WRONG)).stderr).toContain(
      `is ${authority.fingerprint}, not ${WRONG}; nothing was sent (TlsFailed)`,
    );
  });

  test('keeps a fingerprint or a file of authorities for later commands', async () => {
    writeFileSync(join(folder, 'root.der'), new X509Certificate(university.root).raw);
    for (const [url, ...trust] of [
      [https(own), '--fingerprint', authority.fingerprint],
      [https(site), '--ca', join(folder, 'root.der')],
    ] as const) {
      expect((await login(url, ...trust)).stderr).toBe('');
      expect(String((await runCommand(['authority'], env)).stdout)).toBe(`${authority.fingerprint}\n`);
    }
    expect(Object.keys(JSON.parse(readFileSync(env.DRVS_CONFIG, 'utf8')))).toEqual(['url', 'trust', 'token']);
  });

  test('warns of plain HTTP beyond loopback, and signs in', async () => {
    // Linux delivers this address over loopback.
    const { stdout, stderr } = await login(`http://0.0.0.0:${portOf(own)}`);
    expect([String(stdout), stderr]).toEqual([
      expect.stringContaining('signed in'),
      expect.stringContaining('plain HTTP'),
    ]);
  });
});

describe("the site's certificate", () => {
  const other = { certificateFile: join(folder, 'other.crt'), keyFile: join(folder, 'other.key') };

  test('is refused with the file and the fault', async () => {
    const good = await university.server(60);
    const locked = { type: 'pkcs8', format: 'pem', cipher: 'aes-256-cbc', passphrase: 'x' } as const;
    const faults: [{ cert: string; key: string }, RegExp][] = [
      [{ ...good, key: (await university.server(60)).key }, /other.key is not the key of a certificate in/],
      [await university.server(-1), /other.crt expired at 20/],
      [await university.server(60, { fromDays: 1 }), /other.crt is not valid before 20/],
      [{ ...good, cert: good.cert.slice(0, -100) }, /other.crt holds no certificate, or a damaged one/],
      [{ cert: good.key, key: good.cert }, /other.crt holds no certificate/],
      [
        { ...good, key: String(createPrivateKey(good.key).export(locked)) },
        /other.key .* needs a passphrase/,
      ],
    ];
    for (const [identity, message] of faults)
      await expect(readSiteCertificate(install(identity, other))).rejects.toThrow(message);
    for (const keyFile of [folder, join(folder, 'none')])
      await expect(readSiteCertificate({ ...other, keyFile })).rejects.toThrow(`${keyFile} cannot be read`);
    expect(() => readConfig({ DATABASE_URL: 'postgres://h/d', DRVS_TLS_CERT: 'a' })).toThrow('DRVS_TLS_KEY');
  });

  test('is read in any order, with comments, from Windows, and with its key in the same file', async () => {
    const { cert, key } = await university.server(60);
    const text = `\ufeffsubject=Site root\n${university.root}\n${key}${cert}`.replaceAll('\n', '\r\n');
    install({ cert: Buffer.from(text, 'utf16le'), key: text }, other);
    expect(new X509Certificate((await readSiteCertificate(other)).cert).subject).toBe('CN=drvs');
  });

  test('is served with its chain, replaced after a renewal, and kept after a bad one', async () => {
    const renewed = await university.server(80);
    const { serialNumber } = new X509Certificate(renewed.cert);
    for (const identity of [renewed, { ...renewed, cert: (await university.server(90)).cert }]) {
      install(identity);
      await refresh(site);
      expect((await served(site)).serialNumber).toBe(serialNumber);
      expect(await health(https(site), { ca: university.root })).toBe(200);
      expect(await health(https(site), { fingerprint: authority.fingerprint })).toBe(200);
    }
    const diagnosis = () => checkTls(own.app.get(Database).unrestricted);
    expect(await diagnosis()).toMatchObject({
      status: 'warning',
      detail: expect.stringContaining('is not the key'),
    });
    install(renewed);
    await refresh(site);
    expect((await diagnosis()).status).toBe('ok');
  });
});

describe('expiry', () => {
  test('of every certificate is a series, and that of the site alerts and shows in the diagnosis', async () => {
    const { unrestricted } = own.app.get(Database);
    const scrape = async () => {
      const headers = { authorization: `Bearer ${own.bootstrap.token}` };
      const text = await (await fetch(`${own.url}/api/v1/metrics`, { headers })).text();
      return [...text.matchAll(/^drvs_certificate_expiry_timestamp_seconds\{kind="([\w-]+)"/gm)].map(
        ([, kind]) => kind,
      );
    };
    await until(
      'all have a series',
      async () => `${(await scrape()).sort()}` === 'agent-authority,api,api-authority,node,site',
      60_000,
    );

    install(await university.server(10.5));
    await refresh(site);
    await Promise.all([own, site].map(({ app }) => app.get(AlertWatch).stop()));
    const firing = async () => {
      for (const minutes of [0, 11]) await own.app.get(AlertWatch).check(Date.now() + minutes * 60_000);
      const where = { state: 'firing', rule: { metric: 'certificate.expiry' } };
      return (await unrestricted.alert.findMany({ where })).map(({ subject, value }) => [subject, value]);
    };
    expect(await firing()).toEqual([[`site/${hostname()}`, 10]]);
    expect(await checkCertificates(unrestricted, Date.now())).toMatchObject({
      status: 'warning',
      remedy: expect.stringContaining('DRVS_TLS_CERT'),
    });
    install(await university.server(80));
    await refresh(site);
    expect(await firing()).toEqual([]);
  }, 120_000);

  test("of the agents' authority is put off by a renewal, which leaves their roster alone", async () => {
    const { clusterAuthority } = own.app.get(Database).unrestricted;
    const { certificate, privateKey } = await createAuthority(
      'cluster',
      new Date(Date.now() - 3_500 * DAY_MS),
    );
    const key = own.app.get(SecretBox).seal(privateKey, CLUSTER_AUTHORITY_CONTEXT);
    await clusterAuthority.upsert({
      where: { id: 1 },
      create: { certificate, key },
      update: { certificate, key },
    });
    await using agent = await AgentWorld.create();
    const kept = { port: await freePort(), key: '', authority: certificate, certificate: null, seeds: [] };
    const file = join(agent.data, 'cluster.json');
    writeFileSync(file, JSON.stringify(kept));
    mkdirSync(join(agent.data, 'roster'));
    writeFileSync(join(agent.data, 'roster/mark'), '');
    agent.spawn({ DRVS_NODE_NAME: 'node2', DRVS_API_URL: https(own), DRVS_ENROL_TOKEN: await newToken() });
    const given = () => JSON.parse(readFileSync(file, 'utf8'));
    await until('it has a certificate', () => given().certificate !== null, 60_000);
    const [former, renewed] = [certificate, given().authority].map((pem) => new X509Certificate(pem));
    expect(renewed!.validToDate.getTime()).toBeGreaterThan(Date.now() + 3_000 * DAY_MS);
    expect(new X509Certificate(given().certificate).verify(former!.publicKey)).toBe(true);
    expect(existsSync(join(agent.data, 'roster/mark'))).toBe(true);
  }, 120_000);
});

describe('renewal', () => {
  test("replaces the server's certificate after 30 days, and again when the clock is set back", async () => {
    const seen = [(await served(own)).serialNumber];
    for (const days of [29, 31, 0]) {
      await refresh(own, new Date(Date.now() + days * DAY_MS));
      seen.push((await served(own)).serialNumber);
    }
    expect(seen.map((serial) => seen.indexOf(serial))).toEqual([0, 0, 2, 3]);
    expect(await health(https(own), { ca: authority.certificate })).toBe(200);
  });

  test('extends the authority in its last year; its fingerprint and its former certificate stay valid', async () => {
    await own.app.get(ApiAuthority).current(new Date(Date.parse(authority.expiresAt) - 300 * DAY_MS));
    const renewed = (await site.admin.get<AuthorityView>('/authority')).expect(200);
    expect(renewed.fingerprint).toBe(authority.fingerprint);
    expect(Date.parse(renewed.expiresAt)).toBeGreaterThan(Date.parse(authority.expiresAt) + 3_000 * DAY_MS);
    await refresh(own, new Date(Date.now() - 1_000 - DAY_MS));
    expect(await health(https(own), { fingerprint: authority.fingerprint })).toBe(200);
    expect(await health(https(own), { ca: authority.certificate })).toBe(200);
  });
});
