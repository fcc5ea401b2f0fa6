import { DrvsError, ExitStatus, type OffsetRange, type RunView, withBody } from '@drvs/contracts';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { runRepository } from '../../apps/api/src/drvms/runs/run.repository.js';
import { RunRecorder } from '../../apps/api/src/drvms/runs/run-recorder.js';
import { stateOfExit } from '../../apps/api/src/drvms/runs/run-state.js';
import { RetentionService } from '../../apps/api/src/platform/retention/retention.service.js';
import * as reasons from '../../libs/webassembly/src/mol/primary/exit-reasons.js';
import type { AgentPeer, ContainerCall } from '../support/agent-peer.js';
import { type StartedCluster, startCluster, until } from '../support/cluster.js';

const MIB = 1_048_576;
let site: StartedCluster;
let agent: AgentPeer;
let lastPid = 0;
const programs = new Map<
  number,
  { output: Buffer; exit: ExitStatus | null; isStored?: boolean; superseded?: OffsetRange[] }
>();
const pidsByKey = new Map<unknown, number>();

const containerCall: ContainerCall = async (_drvm, method, params, context) => {
  if (method === 'process.start') {
    const pid = pidsByKey.get(params.requestKey) ?? ++lastPid;
    if (params.requestKey) pidsByKey.set(params.requestKey, pid);
    const exit = params.program === '/bin/true' ? exitWith(0) : null;
    if (!programs.has(pid)) programs.set(pid, { output: Buffer.alloc(0), exit });
    return { pid, node: agent.name };
  }
  const { pid, offset } = params as { pid: number; offset: number };
  if (!programs.has(pid)) throw new DrvsError('NotFound', `the DRVM has no process ${pid}`);
  const { output, exit, isStored, superseded } = programs.get(pid)!;
  if (method === 'process.readOutput') return withBody({ offset }, output.subarray(offset, offset + MIB));
  if (method === 'process.deleteOutput') {
    programs.delete(pid);
    return {};
  }
  for (let at = offset; at < output.length; at += 200_000)
    await context.chunk({ stream: 'stdout', offset: at }, output.subarray(at, at + 200_000));
  return {
    nextOffset: Math.max(offset, output.length),
    lost: 0,
    exit,
    storedBytes: isStored ? output.length : undefined,
    superseded,
  };
};

const exitWith = (exitCode: number): ExitStatus => ({ exitCode, signal: null, reason: null });
const rest = <T>(method: string, path: string, body?: unknown, token = site.admin) =>
  site.cluster.rest<T>(token, method, path, body);
const runsOf = async (drvm: string) => (await rest<{ items: RunView[] }>('GET', `drvms/${drvm}/runs`)).items;
const rowOf = (pid: number) => site.database.unrestricted.run.findFirstOrThrow({ where: { pid } });

async function operate(path: string, body = {}) {
  const accepted = await rest('POST', path, body);
  const { id } = accepted.operation ?? accepted;
  expect(await rest('GET', `operations/${id}/wait?timeoutSeconds=120`)).toMatchObject({ state: 'succeeded' });
  return accepted.drvm?.id;
}

const create = (name: string, more = {}): Promise<string> =>
  operate('drvms', { name, tenant: 'physics', cpu: 0.1, memoryMiB: 192, ...more });

async function start(drvm: string, output: string | Buffer = '', request = {}): Promise<number> {
  const { pid } = await rest('POST', `drvms/${drvm}/processes`, { program: '/bin/work', ...request });
  write(pid, output);
  return pid;
}

function write(pid: number, more: string | Buffer): void {
  const program = programs.get(pid)!;
  program.output = Buffer.concat([program.output, Buffer.from(more)]);
}

async function outputOf(drvm: string, run: number, query = ''): Promise<string> {
  const response = await fetch(`${site.api.url}/api/v1/drvms/${drvm}/runs/${run}/output${query}`, {
    headers: { authorization: `Bearer ${site.admin}` },
  });
  expect(response.headers.get('content-disposition')).toContain(
    `attachment; filename=${drvm}-run-${run}.txt`,
  );
  return Buffer.from(await response.arrayBuffer()).toString('latin1');
}

/** Waits for the periodic check, without a reader, which would bring the run up to date itself. */
const checked = (pid: number, isDone: (row: Awaited<ReturnType<typeof rowOf>>) => boolean) =>
  until(`the check of process ${pid}`, async () => {
    await site.database.pool.query(`UPDATE run SET check_at = 'epoch' WHERE check_at IS NOT NULL`);
    await site.api.app.get(RunRecorder).now();
    return isDone(await rowOf(pid));
  });

beforeAll(async () => {
  site = await startCluster();
  agent = await site.cluster.node('node1');
  agent.containerCall = containerCall;
  await site.database.pool.query('UPDATE inventory SET total = total * 4');
}, 120_000);

afterAll(async () => {
  site?.cluster.stop();
  await site?.stop();
});

test('records a run when its exit is reported, and shows it while the DRVM is stopped', async () => {
  const drvmId = await create('reported');
  const pid = await start('reported', Buffer.from('a\xf1o\0\r\n', 'latin1'), { args: ['two words', "it's"] });
  programs.get(pid)!.exit = exitWith(3);
  // The node's clock is far ahead.
  const event = { kind: 'process.exited', drvmId, pid, node: 'node1', text: '', at: '2099-01-01T00:00:00Z' };
  agent.emit('container.event', event);
  await until('the run has ended', async () => {
    const { checkAt, endedAt } = await rowOf(pid);
    return checkAt === null && endedAt !== null;
  });
  await operate('drvms/reported/stop');
  programs.delete(pid);
  const [run] = await runsOf('reported');
  expect(run).toMatchObject({ number: 1, pid, state: 'exited', exitCode: 3, outputBytes: 6, keptBytes: 6 });
  expect(run.command).toBe(`/bin/work 'two words' 'it'"'"'s'`);
  expect(run.startedBy).toMatch(/supra-admin/);
  expect(Date.parse(run.endedAt)).toBeLessThanOrEqual(Date.now());
  expect(await outputOf('reported', 1)).toBe('a\xf1o\0\r\n');
  await expect(rest('GET', 'drvms/reported/runs/2')).rejects.toMatchObject({ code: 'NotFound' });
});

test('leaves the text of lost runs out of the saved output, unless all is asked for', async () => {
  await create('restarted');
  const lost = 'x'.repeat(MIB);
  const pid = await start('restarted', `first ${lost}second lost third`);
  const superseded = [
    { start: 6, end: MIB + 6 },
    { start: MIB + 13, end: MIB + 18 },
  ];
  Object.assign(programs.get(pid)!, { isStored: true, exit: exitWith(0), superseded });
  expect(await outputOf('restarted', 1)).toBe('first second third');
  expect(await outputOf('restarted', 1, '?all=true')).toBe(`first ${lost}second lost third`);
  expect(await runsOf('restarted')).toMatchObject([{ supersededBytes: MIB + 5, lostBytes: 0 }]);
  // The database has the last MiB.
  programs.delete(pid);
  expect(await outputOf('restarted', 1)).toBe('second third');
});

test('records an event that is sent again once, whether or not the first one had arrived', async () => {
  const drvmId = await create('resent');
  const event = {
    kind: 'process.exited',
    drvmId,
    node: 'node1',
    text: 'ended',
    at: new Date().toISOString(),
  };
  agent.emit('container.event', { ...event, pid: 1 });
  for (const pid of [1, 2]) agent.emit('container.event', { ...event, pid, isResent: true });
  const query = { where: { drvmId, kind: event.kind }, orderBy: { id: 'asc' } };
  const pids = async () =>
    (await site.database.unrestricted.event.findMany(query)).map(({ data }) => data.pid);
  await until('the last one is recorded', async () => (await pids()).includes(2));
  expect(await pids()).toEqual([1, 2]);
});

test('records exits that no event reports, and a repeated request once', async () => {
  await create('quiet');
  const short = await start('quiet', '', { program: '/bin/true', requestKey: 'once' });
  await start('quiet', '', { program: '/bin/true', requestKey: 'once' });
  await until('the short run has ended', async () => (await rowOf(short)).endedAt);
  const long = await start('quiet', 'first ');
  await checked(long, ({ keptBytes }) => keptBytes === 6);
  write(long, 'second');
  programs.get(long)!.exit = exitWith(0);
  await checked(long, ({ state }) => state === 'exited');
  expect(await runsOf('quiet')).toMatchObject([{ pid: long }, { pid: short, exitCode: 0 }]);
  expect(await outputOf('quiet', 2)).toBe('first second');
});

test('gives all the output that the pool has, and keeps its run until that is deleted', async () => {
  const id = await create('whole');
  const output = 'a line of output\n'.repeat(200_000);
  const pid = await start('whole', output);
  Object.assign(programs.get(pid)!, { isStored: true, exit: exitWith(0) });
  await checked(pid, ({ state }) => state === 'exited');
  await site.database.pool.query(`UPDATE run SET ended_at = '2001-01-01' WHERE drvm_id = '${id}';
    INSERT INTO run (drvm_id, number, pid, command, started_by, started_at, state)
    SELECT '${id}', n, 0, 'x', 'x', now(), 'exited' FROM generate_series(2, 502) n`);
  await site.database.pool.query(
    `UPDATE run SET stored_bytes = 5, ended_at = '2001-01-01' WHERE drvm_id = '${id}' AND number = 2`,
  );
  await site.database.system((tx) => runRepository.prune(tx, id));
  await site.api.app.get(RetentionService).sweep(Date.now());
  expect(await rest('GET', 'drvms/whole/runs/1')).toMatchObject({ keptBytes: output.length, lostBytes: 0 });
  expect(await rest('GET', 'drvms/whole/runs/2')).toMatchObject({ keptBytes: 5 });
  expect((await outputOf('whole', 1)) === output).toBe(true);
  await rest('DELETE', 'drvms/whole/runs/1/output');
  expect([programs.has(pid), await outputOf('whole', 1)]).toEqual([false, '']);
  expect(await rest('GET', 'drvms/whole/runs/1')).toMatchObject({ keptBytes: 0, lostBytes: output.length });
  await operate('drvms/whole/stop');
});

test('a stop cuts off what still runs, and the next start adds its last output', async () => {
  await create('idle');
  const [done, busy] = [await start('idle', 'done'), await start('idle', 'half')];
  programs.get(done)!.exit = exitWith(0);
  await operate('drvms/idle/stop');
  expect(await runsOf('idle')).toMatchObject([
    { state: 'stopped', exitCode: null, endedAt: expect.any(String) },
    { state: 'exited', exitCode: 0 },
  ]);
  expect([await outputOf('idle', 1), await outputOf('idle', 2)]).toEqual(['done', 'half']);
  write(busy, ', interrupted');
  programs.get(busy)!.exit = exitWith(0);
  await operate('drvms/idle/start');
  await checked(busy, ({ checkAt }) => checkAt === null);
  expect((await runsOf('idle'))[0]).toMatchObject({ state: 'stopped', exitCode: 0 });
  expect(await outputOf('idle', 2)).toBe('half, interrupted');
});

test('a suspension cuts off nothing, unless a stop discards it', async () => {
  await create('paused');
  const [first] = [await start('paused', 'before'), await start('paused')];
  const states = async () => (await runsOf('paused')).map(({ state }) => state);
  await operate('drvms/paused/suspend');
  expect([await states(), await outputOf('paused', 1)]).toEqual([['suspended', 'suspended'], 'before']);
  await operate('drvms/paused/start');
  programs.get(first)!.exit = exitWith(0);
  await checked(first, ({ state }) => state === 'exited');
  await operate('drvms/paused/suspend');
  await operate('drvms/paused/stop');
  expect(await states()).toEqual(['stopped', 'exited']);
});

test('numbers concurrent runs without gaps, and pages through them', async () => {
  await create('many');
  await Promise.all(Array.from({ length: 12 }, () => start('many', '', { program: '/bin/true' })));
  const first = await rest('GET', 'drvms/many/runs?limit=10');
  const second = await rest('GET', `drvms/many/runs?limit=10&cursor=${first.nextCursor}`);
  expect([...first.items, ...second.items].map(({ number }) => number).join()).toBe(
    '12,11,10,9,8,7,6,5,4,3,2,1',
  );
});

test('keeps the last 1 MiB of a run, 16 MiB and 500 runs of a DRVM, for 90 days', async () => {
  const id = await create('limits');
  const { pool } = site.database;
  await pool.query(`
    INSERT INTO run (drvm_id, number, pid, command, started_by, started_at, state, output_bytes, kept_bytes)
      SELECT '${id}', n, 0, 'old', 'ana', now() - interval '89 days', 'exited', ${MIB}, ${MIB} FROM generate_series(1, 500) n;
    INSERT INTO run_output SELECT '${id}', n, 'x' FROM generate_series(1, 500) n`);
  const text = Array.from({ length: 400_000 }, (_, line) => `${line}\n`).join('');
  const pid = await start('limits', text);
  await checked(pid, ({ keptBytes }) => keptBytes === MIB);
  write(pid, 'end');
  programs.get(pid)!.exit = exitWith(0);
  await checked(pid, ({ state }) => state === 'exited');
  expect((await outputOf('limits', 501)) === `${text}end`.slice(-MIB)).toBe(true);
  const counts = async () =>
    (
      await pool.query(`SELECT count(*)::int AS runs, count(bytes)::int AS outputs, sum(kept_bytes)::int AS kept
        FROM run LEFT JOIN run_output USING (drvm_id, number) WHERE drvm_id = '${id}'`)
    ).rows[0];
  await until('the oldest is gone', async () => (await counts()).runs === 500);
  expect(await counts()).toEqual({ runs: 500, outputs: 16, kept: 16 * MIB });
  await site.api.app.get(RetentionService).sweep(Date.now() + 2 * 86_400_000);
  expect(await counts()).toEqual({ runs: 1, outputs: 1, kept: MIB });
});

test("one person's runs do not push out the older runs and output of a colleague", async () => {
  const id = await create('fair');
  const { pool, unrestricted } = site.database;
  await pool.query(`
    INSERT INTO run (drvm_id, number, pid, command, started_by, person_id, started_at, state, kept_bytes)
      SELECT '${id}', n, 0, 'old', '', CASE WHEN n <= 3 THEN 'beto' ELSE 'ana' END, now(), 'exited', ${MIB}
      FROM generate_series(1, 600) n`);
  await runRepository.prune(unrestricted, id);
  const { rows } = await pool.query(`
    SELECT person_id AS person, min(number) AS oldest, count(*)::int AS runs, sum(kept_bytes)::int AS kept
    FROM run WHERE drvm_id = '${id}' GROUP BY 1 ORDER BY 1`);
  expect(rows).toEqual([
    { person: 'ana', oldest: 104, runs: 497, kept: 13 * MIB },
    { person: 'beto', oldest: 1, runs: 3, kept: 3 * MIB },
  ]);
  await pool.query(`DELETE FROM run WHERE drvm_id = '${id}'`);
});

test('PostgreSQL hides private runs from classmates and auditors, and all output from auditors', async () => {
  const { tenantId, database } = site;
  const actors = {};
  for (const [name, role] of Object.entries({ ana: 'member', bruno: 'member', carla: 'auditor' })) {
    const user = await database.unrestricted.user.create({
      data: { name, role, tenantId, passwordHash: '' },
    });
    actors[name] = { userId: user.id, tokenId: null, name, role, tenantId };
  }
  actors.outsider = { ...actors.bruno, role: 'tenant-admin', tenantId: await site.cluster.tenant('other') };
  const ids = [await create('private', { owner: 'ana' }), await create('open')];
  for (const id of ids) await checked(await start(id, 'secret'), ({ keptBytes }) => keptBytes > 0);
  const seenBy = (name: string) =>
    database.as(actors[name], async (tx) => {
      const where = { drvmId: { in: ids } };
      return [await tx.run.count({ where }), await tx.runOutput.count({ where })];
    });
  expect(await Promise.all(['ana', 'bruno', 'carla', 'outsider'].map(seenBy))).toEqual([
    [2, 2],
    [1, 1],
    [1, 0],
    [0, 0],
  ]);
  const auditor = await site.cluster.token('auditor', tenantId);
  await expect(rest('GET', 'drvms/open/runs/1/output', undefined, auditor)).rejects.toMatchObject({
    code: 'NotAllowed',
  });
  await rest('PUT', 'drvms/private/shares/carla', { access: 'view' });
  expect(await seenBy('carla')).toEqual([2, 1]);
});

test('tells the ends that failures cause from those that programs cause', () => {
  const { JUST_STARTING, DAMAGED, MISSING, FORMER_LIFE } = reasons;
  const stateOf = (reason) => stateOfExit(ExitStatus.parse({ exitCode: 137, signal: 'SIGKILL', reason }));
  for (const reason of [JUST_STARTING, DAMAGED, MISSING.reason, FORMER_LIFE.reason])
    expect(stateOf(reason)).toBe('lost');
  for (const reason of [null, 'out of memory', 'unreachable']) expect(stateOf(reason)).toBe('exited');
});

test('shows a run as lost while its node is down, and corrects that when the node returns', async () => {
  await create('fragile');
  const [survivor, victim] = [await start('fragile'), await start('fragile', 'step 1')];
  await checked(victim, ({ keptBytes }) => keptBytes > 0);
  const states = async () => (await runsOf('fragile')).map(({ state }) => state).join();
  await site.cluster.lose(agent);
  await until('both count as lost', async () => (await states()) === 'lost,lost');
  programs.delete(victim);
  await agent.connect();
  await until('the survivor runs', async () => (await states()) === 'lost,running');
  expect(await rowOf(survivor)).toMatchObject({ state: 'running' });
  expect(await outputOf('fragile', 2)).toBe('step 1');
}, 120_000);
