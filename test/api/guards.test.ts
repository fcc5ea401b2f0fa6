import { once } from 'node:events';
import { request } from 'node:http';
import { DrvsError, encodeFrame, type OperationView, type Page, withBody } from '@drvs/contracts';
import { afterAll, beforeAll, beforeEach, describe, expect, test } from '@jest/globals';
import {
  buildClientSchema,
  type GraphQLOutputType,
  getIntrospectionQuery,
  getNamedType,
  isLeafType,
  isObjectType,
  isRequiredArgument,
  parse,
} from 'graphql';
import { WebSocket } from 'ws';
import type { AuditView } from '../../apps/api/src/platform/audit/audit.service.js';
import { encodeCursor } from '../../apps/api/src/platform/http/paging.js';
import type { AgentPeer } from '../support/agent-peer.js';
import { type StartedCluster, startCluster, until } from '../support/cluster.js';

let site: StartedCluster;
let agent: AgentPeer;
/** What reached the container. */
let calls: string[] = [];
let openCalls = 0;
const sockets: WebSocket[] = [];
const CONSOLE = {
  console: 1,
  pid: 7,
  command: '/bin/sh',
  rows: 24,
  columns: 80,
  viewers: 0,
  startedAt: '2026-11-24T00:00:00.000Z',
};
const DEEP = `${'['.repeat(20_000)}${']'.repeat(20_000)}`;

beforeAll(async () => {
  site = await startCluster();
  agent = await site.cluster.node('node1');
  await site.cluster.node('foreign-node');
  await site.cluster.tenant('foreign-department');
  for (const [name, tenant, node] of [
    ['lab', 'physics', 'node1'],
    ['foreign-neighbour', 'foreign-department', 'node1'],
    ['foreign-drvm', 'foreign-department', 'foreign-node'],
  ]) {
    const body = { name, tenant, cpu: 0.25, memoryMiB: 256, diskGiB: 1, nodes: [node] };
    const { operation } = (await site.api.admin.post<{ operation: OperationView }>('/drvms', body)).expect(
      202,
    );
    await site.api.admin.get(`/operations/${operation.id}/wait?timeoutSeconds=60`);
  }
});
beforeEach(() => {
  calls = [];
  agent.containerCall = (_, method) => {
    calls.push(method);
    throw new DrvsError('NotFound', method);
  };
});
afterAll(async () => {
  for (const socket of sockets) socket.terminate();
  site?.cluster.stop();
  await site?.stop();
});

const bearer = (token: string | null): Record<string, string> =>
  token ? { authorization: `Bearer ${token}` } : {};
const send = (method: string, path: string, body?: string, token: string | null = site.admin, headers = {}) =>
  fetch(`${site.api.url}${path.startsWith('/') ? '' : '/api/v1/'}${path}`, {
    method,
    body,
    redirect: 'manual',
    headers: { ...bearer(token), ...(body && { 'content-type': 'application/json' }), ...headers },
  });
const json = async (response: Promise<Response>) => JSON.parse(await (await response).text());
const graphql = (query: string, token: string | null = site.admin, variables = {}) =>
  json(send('POST', '/graphql', JSON.stringify({ query, variables }), token));
const member = () => site.cluster.token('member', site.tenantId);
const revoke = async (token: string) =>
  (await site.api.admin.delete(`/tokens/${token.split('_')[1]}`)).expect(204);
const repeat = (length: number, each: (n: number) => string) =>
  Array.from({ length }, (_, n) => each(n)).join(' ');

async function connect(path: string, token: string | null, protocols: string[] = []) {
  const socket = new WebSocket(`${site.api.url.replace('http', 'ws')}${path}`, protocols, {
    headers: bearer(token),
  });
  sockets.push(socket);
  const heard: { type?: string; id?: string; payload?: unknown }[] = [];
  socket.on('message', (data) => heard.push(JSON.parse(data.toString())));
  const closed = once(socket, 'close').then(([code]) => code);
  await once(socket, 'open');
  return { socket, heard, closed, say: (message: object) => socket.send(JSON.stringify(message)) };
}

async function subscriber(token: string | null) {
  const client = await connect('/graphql', token, ['graphql-transport-ws']);
  client.say({ type: 'connection_init' });
  return {
    ...client,
    subscribe: (id: number, query: unknown = 'subscription{events{kind}}', variables = {}) =>
      client.say({ type: 'subscribe', id: String(id), payload: { query, variables } }),
    first: (type: string) => until(type, () => client.heard.find((message) => message.type === type)),
  };
}

/** Every operation of the REST API, so that a new route is tested without being listed here. */
async function routes() {
  type Paths = Record<
    string,
    Record<string, { requestBody?: object; parameters?: { name: string; in: string }[] }>
  >;
  const { paths }: { paths: Paths } = await json(send('GET', 'openapi.json'));
  return Object.entries(paths).flatMap(([path, methods]) =>
    Object.entries(methods).map(([method, operation]) => ({
      ...operation,
      path,
      method: method.toUpperCase(),
    })),
  );
}
const OWN: Record<string, string> = { drvm: 'lab', node: 'node1', tenant: 'physics' };
const fill = (path: string, other = '1') => path.replace(/\{(\w+)\}/g, (_, name) => OWN[name] ?? other);

describe('invalid text', () => {
  test('is refused by every REST route before anything happens', async () => {
    for (const { method, path, requestBody } of await routes()) {
      const attempts = [send(method, `${fill(path)}?a=%00`)];
      if (path.includes('{')) attempts.push(send(method, path.replace(/\{\w+\}/g, 'a%00')));
      for (const body of requestBody ? ['{"command":["\\ud800"]}', '{"env":{"\\u0000":""}}', DEEP] : []) {
        attempts.push(send(method, fill(path), body));
      }
      for (const problem of await Promise.all(attempts.map(json))) {
        expect({ path, ...problem }).toMatchObject({
          path,
          code: 'InvalidInput',
          detail: expect.stringMatching(/NUL|surrogate|nested/),
        });
      }
    }
    expect(calls).toEqual([]);
  });

  test('and odd values in paths, queries and cursors are no internal error', async () => {
    const failures: string[] = [];
    for (const { method, path, parameters = [] } of await routes()) {
      for (const value of [
        '9'.repeat(30),
        '__proto__',
        '%ED%A0%80',
        '0000-01-01T00:00:00Z',
        encodeCursor('\0'),
        encodeCursor('x'),
      ]) {
        const urls = parameters
          .filter((each) => each.in === 'query')
          .map(({ name }) => `${fill(path)}?${name}=${value}`);
        const inPath = fill(path, value) === fill(path) ? [] : [fill(path, value)];
        for (const url of method === 'GET' ? [...urls, ...inPath] : inPath) {
          const response = await send(method, url);
          await response.text();
          if (response.status === 500) failures.push(`${method} ${url}`);
        }
      }
    }
    expect(failures).toEqual([]);
  });

  test('is refused in GraphQL literals, variables, embedded JSON and subscriptions', async () => {
    const query = 'query($d:ID!){files(drvm:$d,path:"/"){path}}';
    const client = await subscriber(site.admin);
    client.subscribe(1, 'subscription($d:ID!){processes(drvm:$d){pid}}', { d: '\ud800' });
    for (const { errors } of [
      await graphql('mutation{login(name:"\\u0000",password:"x"){id}}', null),
      await graphql(query, site.admin, { d: '\ud800' }),
      await json(send('GET', `/graphql?${new URLSearchParams({ query, variables: '{"d":"\\u0000"}' })}`)),
      await graphql('mutation($v:String!){setSetting(key:"mail.smtp",value:$v){key}}', site.admin, {
        v: DEEP,
      }),
      { errors: (await client.first('error')).payload },
    ]) {
      expect(errors).toMatchObject([
        { message: expect.stringMatching(/NUL|surrogate|nested/), extensions: { code: 'InvalidInput' } },
      ]);
    }
  });

  test('is refused in a batch of files', async () => {
    const response = fetch(`${site.api.url}/api/v1/drvms/lab/files/tree?path=/a`, {
      method: 'PUT',
      headers: { ...bearer(site.admin), 'content-type': 'application/octet-stream' },
      body: Buffer.from(encodeFrame({ entries: [{ path: '\ud800' }] }, new Uint8Array(0))),
    });
    expect((await json(response)).detail).toBe('entries.0.path contains an unpaired UTF-16 surrogate');
  });

  test('from an agent is replaced', async () => {
    agent.containerCall = () => {
      throw new DrvsError('NotFound', 'ñ\0 \ud800 😀 \\u0000');
    };
    expect((await json(send('GET', 'drvms/lab/processes'))).detail).toBe('ñ\ufffd \ufffd 😀 \\u0000');
  });
});

describe('the audit', () => {
  const latest = async () => (await site.api.admin.get<Page<AuditView>>('/audit?limit=2')).expect(200).items;

  test.each([
    ['POST', 'consoles', '{}'],
    ['DELETE', 'consoles/1', undefined],
    ['POST', 'processes', '{"program":"/bin/sh"}'],
    ['POST', 'processes/2/kill', '{}'],
    ['GET', 'files/content?path=/a', undefined],
    ['GET', 'files/tree?path=/a', undefined],
    ['POST', 'snapshots', '{}'],
    ['POST', 'files/directories', '{"path":"/a"}'],
    ['POST', 'files/rename', '{"from":"/a","to":"/b"}'],
    ['DELETE', 'files?path=/a', undefined],
  ])('comes first: %s %s does nothing when it cannot be recorded', async (method, path, body) => {
    const { pool } = site.database;
    await pool.query('ALTER TABLE audit_entry ADD CONSTRAINT closed CHECK (false) NOT VALID');
    const { status } = await send(method, `drvms/lab/${path}`, body);
    await pool.query('ALTER TABLE audit_entry DROP CONSTRAINT closed');
    expect({ status, calls }).toEqual({ status: 500, calls: [] });
  });

  test('bounds an entry, names the token and its owner, and tells the outcome', async () => {
    const command = ['/bin/echo', ...Array(7).fill('😀'.repeat(32_000))];
    (await site.api.admin.post('/drvms/lab/consoles', { command })).expect(404);
    const [outcome, intent] = await latest();
    expect(outcome).toMatchObject({ action: 'console.open.failed', details: { error: 'NotFound' } });
    expect(intent).toMatchObject({
      action: 'console.open.requested',
      tokenId: site.api.bootstrap.token.split('_')[1],
      tokenOwner: 'admin',
      details: {
        command: expect.arrayContaining(['/bin/echo']),
        truncated: { bytes: Buffer.byteLength(JSON.stringify({ command })) },
      },
    });
    expect(Buffer.byteLength(JSON.stringify(intent!.details))).toBeLessThanOrEqual(8_192);
    const { items } = (await site.api.admin.get<Page<AuditView>>('/audit')).expect(200);
    expect(items.find(({ action }) => action === 'drvm.create')?.tokenOwner).toBe('admin');
  });
});

describe('revoking a token', () => {
  beforeEach(() => {
    agent.containerCall = async (_, method, params, { signal }) => {
      calls.push(method);
      if (method === 'console.list') return [CONSOLE];
      if (method === 'file.read' && params.offset === 0)
        return withBody({ size: 2, eof: false }, new Uint8Array(1));
      if (method === 'file.stat') throw new DrvsError('NotFound', method);
      if (method === 'file.remove') return {};
      if (method === 'file.write') return { size: 1 };
      openCalls++;
      await once(signal, 'abort');
      openCalls--;
      throw signal.reason;
    };
  });
  const ticketed = async (token: string) => {
    const { ticket } = await json(send('POST', 'drvms/lab/consoles/1/tickets', '{}', token));
    return connect(`/api/v1/console?ticket=${ticket}`, token);
  };

  test.each([
    'processes/2/output?follow=true',
    'processes/2/wait?timeoutSeconds=300',
    'files/content?path=/a',
  ])('cuts %s of its child', async (path) => {
    const parent = await member();
    const { token } = await json(send('POST', 'tokens', '{"name":"child","role":"member"}', parent));
    const body = send('GET', `drvms/lab/${path}`, undefined, token)
      .then((response) => response.text())
      .catch(() => 'cut');
    await until('the container is asked', () => openCalls === 1);
    await revoke(parent);
    expect(await body).toBe('cut');
    await until('the container is released', () => openCalls === 0);
  });

  test('ends its event stream', async () => {
    const token = await member();
    const response = await send('GET', 'events', undefined, token, { accept: 'text/event-stream' });
    await revoke(token);
    expect(await response.text()).toContain('connected');
  });

  test('aborts its upload', async () => {
    const token = await member();
    const headers = { ...bearer(token), 'content-type': 'application/octet-stream' };
    const upload = request(`${site.api.url}/api/v1/drvms/lab/files/content?path=/a`, {
      method: 'PUT',
      headers,
    });
    const failed = once(upload, 'error');
    upload.write(Buffer.alloc(1_100_000));
    await until('the upload began', () => calls.includes('file.write'));
    await revoke(token);
    await failed;
    await until('the draft is removed', () => calls.includes('file.remove'));
    expect(calls).not.toContain('file.rename');
  });

  test('detaches its console, even if the client ignores the close frame', async () => {
    const token = await member();
    const { socket, say, closed } = await ticketed(token);
    say({ rows: 24, columns: 80 });
    await until('it is attached', () => openCalls === 1);
    socket.pause();
    await revoke(token);
    await until('it is detached', () => openCalls === 0);
    socket.send(Buffer.from('late\r'));
    socket.resume();
    expect(await closed).toBe(4401);
    expect(calls).not.toContain('console.input');
  });
});

describe('GraphQL refuses before validation', () => {
  test.each([
    ['repeated fields', `{${'me{id} '.repeat(300)}}`],
    ['repeated fields', `{me{id}} fragment Unused on Query{${'me{id} '.repeat(300)}}`],
    ['repeated fields', `{${`me{${'id '.repeat(20)}} `.repeat(20)}}`],
    ['repeated fields', `{${'...{'.repeat(25)}${'me{id} '.repeat(30)}${'}'.repeat(25)}}`],
    ['repeated fields', `{${`me(a:[${'1 '.repeat(100)}]) `.repeat(30)}}`],
    ['definitions', repeat(200, (n) => `query Q${n}{me{id}}`)],
    ['depth', '{...A} fragment A on Query{...A}'],
    ['tokens', `{me${'@a'.repeat(5_000)}{id}}`],
    ['length', `{me{id}}${' '.repeat(100_000)}`],
    // A syntax tree in JSON would escape the limit of tokens.
    ['Syntax Error', JSON.stringify(parse('{me{id}}'))],
  ])('by its limit of %s (%#)', async (limit, query) => {
    expect((await graphql(query)).errors).toMatchObject([{ message: expect.stringContaining(limit) }]);
  });

  test('a long query without credentials', async () => {
    const { errors } = await graphql(`{identityProvider${' '.repeat(5_000)}}`, null);
    expect(errors).toMatchObject([{ extensions: { code: 'NotAuthenticated' } }]);
  });

  test('on a WebSocket too', async () => {
    const client = await subscriber(site.admin);
    client.subscribe(1, `subscription{${'events{kind} '.repeat(300)}}`);
    expect(JSON.stringify(await client.first('error'))).toContain('repeated fields');
  });
});

describe('subscriptions', () => {
  const TOO_MANY = [{ extensions: { code: 'TooManyRequests' } }];

  test('are limited per connection and per token, until one ends', async () => {
    const token = await member();
    const clients = [];
    for (const allowed of [100, 100, 56]) {
      const client = await subscriber(token);
      clients.push(client);
      for (let id = 0; id <= allowed; id++) client.subscribe(id);
      expect(await client.first('error')).toMatchObject({ id: String(allowed), payload: TOO_MANY });
    }
    const events = async () => {
      const { status, body } = await send('GET', 'events', undefined, token, { accept: 'text/event-stream' });
      await body?.cancel();
      return status;
    };
    expect(await events()).toBe(429);
    for (const { socket } of clients) socket.terminate();
    await until('slots are free', async () => (await events()) === 200);
  });

  test('that are ended at once hold no slot', async () => {
    const client = await subscriber(await member());
    for (let id = 0; id < 120; id++) {
      client.subscribe(id);
      client.say({ type: 'complete', id: String(id) });
    }
    client.subscribe(120, 'subscription{telemetry{name}}');
    await client.first('next');
    expect(client.heard.filter(({ type }) => type === 'error')).toEqual([]);
    client.subscribe(120);
    expect(await client.closed).toBe(4409);
  });

  test('close a connection that floods', async () => {
    const client = await subscriber(null);
    for (let n = 0; n < 5_000; n++) client.say({ type: 'ping' });
    expect(await client.closed).toBe(4429);
  });
});

describe("a department's auditor reads no more than its administrator, and nothing of others", () => {
  let tokens: string[];
  beforeAll(async () => {
    tokens = [
      await site.cluster.token('auditor', site.tenantId),
      await site.cluster.token('tenant-admin', site.tenantId),
    ];
  });

  test('in any REST route', async () => {
    const refused: string[] = [];
    for (const { path } of (await routes()).filter(({ method }) => method === 'GET')) {
      const [auditor, admin] = await Promise.all(
        tokens.map((token) => send('GET', fill(path), undefined, token)),
      );
      if (!admin!.ok) expect([path, auditor!.ok]).toEqual([path, false]);
      expect(`${path} ${await auditor!.text()} ${await admin!.text()}`).not.toContain('foreign-');
      if (auditor!.status === 403) refused.push(path.replace('/api/v1/', ''));
    }
    expect(refused).toEqual(
      expect.arrayContaining(['settings', 'power', 'nodes/{node}/power', 'planner', 'schedules', 'failures']),
    );
  });

  test('in any GraphQL query', async () => {
    const schema = buildClientSchema((await graphql(getIntrospectionQuery())).data);
    const all = (type: GraphQLOutputType, depth: number): string => {
      const named = getNamedType(type);
      if (isLeafType(named)) return '';
      const fields = isObjectType(named) && depth > 0 ? Object.values(named.getFields()) : [];
      const plain = fields.filter(({ args }) => !args.some(isRequiredArgument));
      return `{__typename ${plain.map((field) => `${field.name}${all(field.type, depth - 1)}`).join(' ')}}`;
    };
    agent.containerCall = () => [];
    const answered: string[] = [];
    for (const { name, args, type } of Object.values(schema.getQueryType()!.getFields())) {
      const given = args
        .filter((arg) => isRequiredArgument(arg) || arg.name === 'first')
        .map(
          (arg) =>
            `${arg.name}:${/Int|Float/.test(String(arg.type)) ? 5 : `"${OWN[arg.name] ?? OWN[name] ?? 'node1'}"`}`,
        );
      const query = `{${name}${given.length > 0 ? `(${given})` : ''}${all(type, 4)}}`;
      const [auditor, admin] = await Promise.all(tokens.map((token) => graphql(query, token)));
      if (admin.errors) expect([name, auditor.errors?.length > 0]).toEqual([name, true]);
      expect(JSON.stringify([auditor, admin])).not.toContain('foreign-');
      if (!auditor.errors) answered.push(name);
    }
    expect(answered).toEqual(expect.arrayContaining(['audit', 'drvms', 'nodes']));
    expect(answered).not.toContain('settings');
  });
});
