import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import type { NodeView, OperationView } from '@drvs/contracts';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { buildCommandLine, runCommand } from '../../apps/cli/src/testing/command-line.js';
import { AgentWorld } from '../../apps/node-agent/src/testing/agent-process.js';
import { holdOperations, startApi, type TestApi } from '../support/api.js';
import { until } from '../support/cluster.js';
import { startPostgres, type TestPostgres } from '../support/postgres.js';

/** Requests go to `front`, which runs no operations. Another API process holds the channel of the agent. */

const WITHIN_MS = 120_000;
const folder = mkdtempSync(join(tmpdir(), 'drvs-request-id-'));
const holderLog: string[] = [];
let postgres: TestPostgres;
let front: TestApi;
let holder: ChildProcess;
let agent: AgentWorld;

beforeAll(async () => {
  buildCommandLine();
  postgres = await startPostgres();
  const databaseUrl = await postgres.createDatabase();
  front = await startApi(databaseUrl, { secretFile: join(folder, 'secret') });
  await holdOperations(front);
  holder = spawn(process.execPath, [join(import.meta.dirname, '../../apps/api/dist/main.js')], {
    env: { DATABASE_URL: databaseUrl, DRVS_DATA: folder, PORT: '0' },
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  createInterface(holder.stdout!).on('line', (line) => holderLog.push(line));
  const url = await until('it listens', () => /listening on ([^"]+)/.exec(holderLog.join())?.[1], WITHIN_MS);
  agent = await AgentWorld.create();
  agent.spawn({ DRVS_API_URL: url, DRVS_ENROL_TOKEN: front.bootstrap.enrolTokens[0]! });
  const isReady = async () => {
    const { state, probation } = (await front.admin.get<NodeView>('/nodes/node1')).body;
    return state === 'up' && probation !== 'pending';
  };
  await until('the node is up', isReady, WITHIN_MS);
  (await front.admin.post('/tenants', { name: 'physics' })).expect(201);
}, 3 * WITHIN_MS);

afterAll(async () => {
  await agent?.[Symbol.asyncDispose]();
  if (holder?.kill('SIGKILL')) await once(holder, 'exit');
  await front?.stop();
  await postgres?.stop();
  rmSync(folder, { recursive: true });
});

async function bothLog(requestId: string, method: string) {
  const has = (lines: string[]) =>
    lines.some(
      (line) => line.includes(`"requestId":"${requestId}"`) && line.includes(`"method":"${method}"`),
    );
  await until(`the other API process logs ${method}`, () => has(holderLog), WITHIN_MS);
  await until(`the agent logs ${method}`, () => has(agent.output.join('').split('\n')), WITHIN_MS);
}

const ended = ({ id }: OperationView) =>
  until(
    'the operation succeeds',
    async () => {
      const operation = (await front.admin.get<OperationView>(`/operations/${id}`)).expect(200);
      return operation.state === 'succeeded' && operation;
    },
    WITHIN_MS,
  );

test(
  'an id follows a queued operation to the agent',
  async () => {
    const drvm = { name: 'aula', tenant: 'physics', cpu: 0.5, memoryMiB: 256, diskGiB: 1 };
    const created = await front.admin.post<{ operation: OperationView }>('/drvms', drvm, {
      'x-request-id': 'create-aula',
    });
    expect(created.headers.get('x-request-id')).toBe('create-aula');
    expect((await ended(created.body.operation)).requestId).toBe('create-aula');
    await bothLog('create-aula', 'drvm.start');
  },
  WITHIN_MS,
);

test(
  'the command line prints the id under which its forwarded call has failed',
  async () => {
    const env = { DRVS_URL: front.url, DRVS_TOKEN: front.bootstrap.token };
    const { stderr } = await runCommand(['kill', 'aula', '4242'], env);
    expect(stderr).toMatch(/\nrequest: [0-9a-f-]{36}\n$/);
    await bothLog(stderr.trim().slice(-36), 'process.kill');
  },
  WITHIN_MS,
);

test(
  'an id follows a mutation of GraphQL',
  async () => {
    const { id } = (await front.admin.get<{ id: string }>('/drvms/aula')).expect(200);
    const response = await fetch(`${front.url}/graphql`, {
      method: 'POST',
      headers: {
        authorization: `Bearer ${front.bootstrap.token}`,
        'content-type': 'application/json',
        'x-request-id': 'stop-aula',
      },
      body: JSON.stringify({ query: `mutation { stopDrvm(id: "${id}") { requestId } }` }),
    });
    expect(await response.json()).toEqual({ data: { stopDrvm: { requestId: 'stop-aula' } } });
    await bothLog('stop-aula', 'drvm.stop');
  },
  WITHIN_MS,
);

test.each([
  '',
  'short',
  'x'.repeat(65),
  'two words here',
  '","level":60,"a":"',
  '-leading-dash',
  'caf\xe9-caf\xe9',
])('the malformed id %j is replaced', async (id) => {
  const { status, headers } = await front.admin.get('/drvms/none', { 'x-request-id': id });
  expect([status, headers.get('x-request-id')]).toEqual([404, expect.stringMatching(/^[0-9a-f-]{36}$/)]);
});
