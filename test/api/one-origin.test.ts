import { once } from 'node:events';
import { createServer, type Server } from 'node:http';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { createClient } from 'graphql-ws';
import { WebSocket, WebSocketServer } from 'ws';
import type { AgentPeer } from '../support/agent-peer.js';
import { startApi, type TestApi } from '../support/api.js';
import { TestCluster } from '../support/cluster.js';
import { startPostgres, type TestPostgres } from '../support/postgres.js';
import { listening, reverseProxy } from '../support/reverse-proxy.js';

let postgres: TestPostgres;
let portal: Server;
const proxies: Server[] = [];
/** DRVS as the browsers of this host see it: below a path of it, which its proxy hands on or takes off. */
const urls = { 'hands on': '', 'takes off': '' };
let api: TestApi;
let cluster: TestCluster;
let agent: AgentPeer;

beforeAll(async () => {
  postgres = await startPostgres();
  portal = createServer((request, response) => {
    response.setHeader(
      'x-nonce-seen',
      `${request.headers['x-nonce']} ${request.headers['content-security-policy']}`,
    );
    if (request.url === '/drvs/old') response.writeHead(308, { location: '/drvs/new' });
    response.end(`the portal's ${request.url}`);
  });
  const echo = new WebSocketServer({ server: portal });
  echo.on('connection', (socket) => socket.on('message', (data) => socket.send(`portal: ${data}`)));
  const portalUrl = await listening(portal);
  api = await startApi(await postgres.createDatabase(), { portalUrl, basePath: '/drvs', trustProxy: true });
  cluster = new TestCluster(api);
  agent = await cluster.node('node1');
  for (const kind of ['hands on', 'takes off'] as const) {
    const proxy = reverseProxy('/drvs', api.url, kind === 'takes off');
    proxies.push(proxy);
    urls[kind] = `${await listening(proxy)}/drvs`;
  }
});

afterAll(async () => {
  cluster?.stop();
  await api?.stop();
  for (const server of [...proxies, portal]) {
    server?.closeAllConnections();
    server?.close();
  }
  await postgres?.stop();
});

test.each(['hands on', 'takes off'] as const)(
  'the portal’s pages and WebSockets, the agents’ channel and GraphQL share one address, also below a path that the proxy %s',
  async (kind) => {
    const url = urls[kind];
    expect(await (await fetch(`${url}/en/nodes?a=1`)).text()).toBe("the portal's /drvs/en/nodes?a=1");
    expect(await (await fetch(url)).text()).toBe("the portal's /drvs/");
    expect(await (await fetch(`${url}/old`)).text()).toBe("the portal's /drvs/new");
    const direct = await fetch(`${api.url}/en/nodes`, { redirect: 'manual' });
    expect(direct.headers.get('location')).toBe('/drvs/en/nodes');
    const { user: name, password } = api.bootstrap;
    const signedIn = await fetch(`${url}/api/v1/auth/login`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ name, password }),
    });
    expect(signedIn.headers.get('set-cookie')).toMatch(/; Path=\/drvs;/);

    const page = new WebSocket(`${url.replace('http', 'ws')}/_next/webpack-hmr`);
    await once(page, 'open');
    page.send('hello');
    const [said] = (await once(page, 'message')) as [Buffer];
    expect(said.toString()).toBe('portal: hello');

    const token = await cluster.token('supra-admin');
    const client = createClient({
      url: `${url.replace('http', 'ws')}/graphql`,
      webSocketImpl: WebSocket,
      connectionParams: { authorization: `Bearer ${token}` },
      retryAttempts: 0,
    });
    const pictures = client.iterate<{ telemetry: { name: string }[] }>({
      query: 'subscription{telemetry{name}}',
    });
    expect((await pictures.next()).value?.data).toEqual({ telemetry: [{ name: 'node1' }] });
    await client.dispose();

    expect(page.readyState).toBe(WebSocket.OPEN);
    expect(agent.isConnected).toBe(true);
    page.terminate();
  },
);

test('a page may run inline scripts only with its own nonce, which a client cannot choose', async () => {
  const nonces = new Set();
  for (const url of Object.values(urls)) {
    const chosen = { 'x-nonce': 'chosen', 'content-security-policy': "script-src 'nonce-chosen'" };
    const { headers } = await fetch(`${url}/login`, { headers: chosen });
    const [, nonce] = /script-src 'self' 'nonce-([\w+/=]{24})';/.exec(
      headers.get('content-security-policy')!,
    )!;
    expect(headers.get('x-nonce-seen')).toBe(`${nonce} script-src 'nonce-${nonce}'`);
    nonces.add(nonce);
  }
  expect(nonces.size).toBe(2);
});

test('an unknown WebSocket below the API’s own paths is refused, not handed on', async () => {
  const socket = new WebSocket(`${urls['hands on'].replace('http', 'ws')}/api/v1/nonsense`);
  const outcome = await new Promise((resolve) => {
    socket.once('unexpected-response', (_, response) => resolve(response.statusCode));
    socket.once('open', () => resolve('open'));
    socket.once('error', () => resolve('refused'));
  });
  expect([404, 'refused']).toContain(outcome);
});
