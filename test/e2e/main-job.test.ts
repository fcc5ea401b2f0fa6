import { hash } from 'node:crypto';
import { chmod, mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import type { DrvmLimitsView, DrvmView, MigrationResult, NodeView, ProcessRow } from '@drvs/contracts';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { cCompiler, compileC } from '../support/c-program.js';
import { putFile } from '../support/drvm-files.js';
import { labTest, labTestWith } from '../support/lab.js';
import { runUnderNodeWasi } from '../support/node-wasi.js';
import { describeAsRoot } from '../support/requirements.js';
import {
  eventually,
  ROOT,
  type Stack,
  type StatusPart,
  startStack,
  untilHolds,
  untilRunning,
  words,
} from '../support/stack.js';
import { describeNewcomers } from './main-job/newcomers.js';

describe('a cluster of three nodes, as ./drvs up makes it', () => {
  let stack: Stack;
  let folder: string;
  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'drvs-main-job-'));
    await mkdir(join(folder, 'shared'));
    await writeFile(join(folder, 'shared/text'), 'of the host\n');
    await chmod(folder, 0o755);
    process.env.DRVS_DEVICES = `shared=${join(folder, 'shared')}`;
    stack = await startStack().finally(() => {
      delete process.env.DRVS_DEVICES;
    });
  }, 300_000);
  afterAll(async () => {
    await stack?.stop();
    await rm(folder, { recursive: true, force: true });
  }, 60_000);

  const processes = (drvm: string) => stack.json<ProcessRow[]>('ps', drvm);

  it('is healthy in all its parts', async () => {
    const { parts } = await stack.json<{ parts: StatusPart[] }>('status', '--data', stack.data);
    expect(parts.filter((part) => part.state !== 'healthy')).toEqual([]);
    expect(parts.map((part) => part.name)).toEqual(
      expect.arrayContaining(['postgres', 'api', 'portal', 'node1', 'node2', 'node3']),
    );
  });

  it('has three nodes with resources of their own', async () => {
    const nodes = await stack.json<NodeView[]>('node', 'list');
    expect(nodes.map((node) => [node.name, node.state])).toEqual([
      ['node1', 'up'],
      ['node2', 'up'],
      ['node3', 'up'],
    ]);
    for (const node of nodes) {
      expect(node.capacity.cpu).toBeGreaterThan(0);
      expect(node.capacity.memoryMiB).toBeGreaterThan(0);
    }
  });

  describeAsRoot('as root', () => {
    it('has a linux DRVM whose jobs have ended, run and wait', async () => {
      expect(await stack.list('drvms')).toMatchObject([{ name: 'hpc', dvos: 'linux', accounts: 'personal' }]);
      await untilHolds('the first job has ended', async () => {
        const states = new Set((await stack.list('drvms/hpc/jobs')).map(({ state }) => state));
        expect([...states].sort()).toEqual(['COMPLETED', 'PENDING', 'RUNNING']);
      });
    }, 120_000);

    describeNewcomers(() => stack);
  });

  it('runs a mol DRVM over all of them, and its program prints on', async () => {
    // Without root, that is the demo. The cases from here on are of mol, and need all CPU.
    if (process.getuid!() === 0) {
      await stack.json(...words('drvm delete hpc --yes'));
      await stack.rest('PUT', 'settings/site.defaultDvos', { value: 'mol' });
      await stack.json(
        ...words('drvm create aula --tenant demo --cpu 0.6 --memory 1536Mi --disk 3Gi --nodes 3'),
      );
      await stack.json('run', 'aula', '--detach', join(ROOT, 'libs/dvos/dist/guest/primes.wasm'));
    }
    const [drvm] = await stack.json<DrvmView[]>('drvm', 'list');
    expect(drvm).toMatchObject({ name: 'aula', state: 'running' });
    expect(drvm?.nodes.map((slice) => slice.node).sort()).toEqual(['node1', 'node2', 'node3']);
    const [demo] = await processes('aula');
    const before = (await stack.drvsProcess('logs', 'aula', String(demo?.pid))).stdout;
    await eventually('the demo prints more', async () => {
      const now = await stack.printed('aula', demo!.pid);
      return now.length > before.length && now.startsWith(before);
    });
  }, 180_000);

  it('takes new keys and other limits while its program runs, and tells its load', async () => {
    const [demo] = await processes('aula');
    const rotate = () => stack.json<{ fingerprint: string }>('drvm', 'rotate-keys', 'aula');
    expect(await rotate()).not.toEqual(await rotate());
    const limits = (...flags: string[]) => stack.json<DrvmLimitsView>('drvm', 'limits', 'aula', ...flags);
    expect(await limits('--cpus', '0-1', '--disk-rate', '50')).toMatchObject({ cpus: [0, 1], diskMiBps: 50 });
    expect(await limits('--cpus', 'default')).toMatchObject({ cpus: null, cpuWeight: null, diskMiBps: 50 });
    // Only calls that cross to another node have a latency.
    for (const node of ['node2', 'node3'])
      await stack.rest('POST', 'drvms/aula/processes', { program: '/bin/hello', node });
    await untilHolds('its load is told', async () => {
      const { slices } = (await stack.rest<DrvmLimitsView>('GET', 'drvms/aula/limits')).body;
      expect(slices.some(({ load }) => load!.ipcLatencyUs > 0)).toBe(true);
    });
    expect(await processes('aula')).toContainEqual(
      expect.objectContaining({ pid: demo!.pid, startedAt: demo!.startedAt }),
    );
    // The other cases need a process, but not one that computes.
    await stack.rest('POST', 'drvms/aula/processes', { program: '/bin/sleep', args: ['3600'] });
    await stack.rest('POST', `drvms/aula/processes/${demo!.pid}/kill`, { signal: 'SIGKILL' });
  });

  it("gives a program's output and exit code as the command's own", async () => {
    const hello = join(ROOT, 'libs/dvos/dist/guest/hello.wasm');
    const ours = await stack.drvsProcess('run', 'aula', '--node', 'node2', hello);
    expect(ours).toMatchObject({ code: 0 });
    expect(ours.stdout).toMatch(/^Hello, world! This is process \d+ on node2\.\n$/);
    const refused = await stack.drvsProcess('run', 'aula', '/bin/cat', '/no/such/file');
    expect(refused.code).not.toBe(0);
    expect(refused.stderr).toMatch(/No such file or directory/);
  }, 30_000);

  it('types into a program of the DRVM by its console, with the exit code of what runs there', async () => {
    const typed = stack.spawn(['console', 'aula', '/bin/cat']);
    let shown = '';
    typed.stdout!.on('data', (bytes: Buffer) => {
      shown += bytes.toString();
    });
    typed.stdin!.end('hello\nworld');
    expect(await new Promise((resolve) => typed.on('close', resolve))).toBe(0);
    expect(shown).toBe('hello\nworld');
    const short = await stack.drvsProcess('console', 'aula', '/bin/printenv', 'HOME');
    expect(short).toMatchObject({ code: 0, stdout: '/home/admin\n' });
    const refused = await stack.drvsProcess('console', 'aula', '/bin/nothing');
    expect(refused).toMatchObject({ code: 1, stdout: '' });
    expect(refused.stderr).toContain('/bin/nothing does not exist');
    expect(await stack.json('console', 'aula', '--list')).toEqual([]);
  }, 30_000);

  labTestWith('clang')(
    'runs a C program of somebody else, and the same bytes come out while it is migrated five times',
    async () => {
      const compiler = await cCompiler();
      const program = join(folder, 'survey.wasm');
      await compileC(compiler, join(ROOT, 'test/e2e/programs/survey.c'), program);

      await stack.json(
        ...words('drvm create fondo --tenant demo --cpu 1.2 --memory 768Mi --disk 3Gi --nodes 3'),
      );
      const run = stack.spawn(['run', 'fondo', program, '1000000', '/home/enough']);
      const output = Promise.all([text(run.stdout!), text(run.stderr!)]);
      const ended = new Promise<number | null>((resolve) => run.on('close', resolve));
      const rows = () => stack.list<ProcessRow>('drvms/fondo/processes');
      const { pid } = await eventually('the program runs', async () =>
        (await rows()).find((row) => row.state !== 'starting'),
      );

      const moves: MigrationResult[] = [];
      for (let move = 0; move < 5; move++) {
        const here = (await rows()).find((row) => row.pid === pid)?.node;
        const to = ['node1', 'node2', 'node3'].filter((name) => name !== here)[move % 2]!;
        moves.push(await stack.json<MigrationResult>('migrate', 'fondo', String(pid), '--to', to));
        const before = await stack.printed('fondo', pid);
        await eventually(`it computes on ${to}`, async () => (await stack.printed('fondo', pid)) !== before);
      }
      await putFile(stack, 'fondo', '/home/enough', '');
      expect(moves).toHaveLength(5);
      for (const move of moves) {
        expect(move.pid).toBe(pid);
        expect(move.from).not.toBe(move.to);
        expect(move.bytes).toBeGreaterThan(0);
        expect(move.pauseMs).toBeGreaterThan(0);
      }

      const [stdout, stderr] = await output;
      const plain = await runUnderNodeWasi(program, [String(stdout.trimEnd().split('\n').length)]);
      expect(stderr).toContain('5 rounds');
      expect(stdout).toBe(plain.stdout.toString());
      expect(stderr).toBe(plain.stderr.toString());
      expect(await ended).toBe(plain.code);
      expect((await stack.drvsProcess('drvm', 'delete', 'fondo', '--yes')).code).toBe(0);
    },
    400_000,
  );

  labTest('shows processes of every node in one ps, and kill reaches them anywhere', async () => {
    const started: { pid: number; node: string }[] = [];
    for (const node of ['node1', 'node2', 'node3']) {
      started.push(await stack.json('run', 'aula', '--detach', '--node', node, '/bin/sleep', '3600'));
    }
    expect(new Set(started.map((each) => each.pid)).size).toBe(3);
    const rows = await processes('aula');
    for (const { pid, node } of started) expect(rows.find((row) => row.pid === pid)?.node).toBe(node);
    for (const { pid } of started) {
      expect(await stack.json('kill', 'aula', String(pid), 'SIGTERM')).toEqual({ pid, signal: 'SIGTERM' });
    }
    await eventually('they are gone', async () => {
      const left = (await stack.list<ProcessRow>('drvms/aula/processes')).map((row) => row.pid);
      return started.every(({ pid }) => !left.includes(pid));
    });
  });

  it('keeps files that every node sees the same', async () => {
    const file = join(folder, 'notes.txt');
    const bytes = Buffer.from(Array.from({ length: 300_000 }, (_, i) => (i * 31 + (i >> 8)) & 255));
    await writeFile(file, bytes);
    expect((await stack.drvsProcess('cp', file, 'aula:/home/notes.txt')).code).toBe(0);
    for (const node of ['node1', 'node2', 'node3']) {
      const seen = await stack.drvsProcess(
        'run',
        'aula',
        '--node',
        node,
        '/bin/cat',
        '-o',
        `/home/from-${node}`,
        '/home/notes.txt',
      );
      expect(seen).toMatchObject({ code: 0 });
      const back = join(folder, `from-${node}`);
      expect((await stack.drvsProcess('cp', `aula:/home/from-${node}`, back)).code).toBe(0);
      expect((await readFile(back)).equals(bytes)).toBe(true);
    }
  }, 60_000);

  it('makes its files what they were in a snapshot', async () => {
    expect((await stack.drvsProcess('drvm', 'snapshot', 'aula', '--name', 'before')).stdout).toBe('before\n');
    const changed = join(folder, 'changed');
    await writeFile(changed, 'changed');
    expect((await stack.drvsProcess('cp', changed, 'aula:/home/notes.txt')).code).toBe(0);
    expect(await stack.json('drvm', 'snapshots', 'aula')).toEqual([{ name: 'before' }]);
    expect((await stack.drvsProcess('drvm', 'restore', 'aula', 'after', '--yes')).stderr).toMatch(
      /has no snapshot after/,
    );
    expect((await stack.drvsProcess('drvm', 'restore', 'aula', 'before', '--yes')).code).toBe(0);
    expect((await stack.drvsProcess('cp', 'aula:/home/notes.txt', changed)).code).toBe(0);
    expect((await readFile(changed)).equals(await readFile(join(folder, 'notes.txt')))).toBe(true);
  }, 60_000);

  labTest(
    'reads a folder of one node’s host on another node, once it has been given that',
    async () => {
      const text = '/dev/host/node1/shared/text';
      const read = () => stack.drvsProcess('run', 'aula', '--dir', '/', '--node', 'node2', '/bin/cat', text);
      expect((await read()).stderr).toMatch(/No such file/);
      expect((await stack.drvsProcess('drvm', 'attach', 'aula', 'node1/folder:shared')).code).toBe(0);
      await eventually('it is there', async () => (await read()).stdout === 'of the host\n');
      expect((await stack.drvsProcess('drvm', 'detach', 'aula', 'node1/folder:shared')).code).toBe(0);
    },
    60_000,
  );

  it('refuses what cannot be, and says why and what to do', async () => {
    const notWasm = join(folder, 'not.wasm');
    await writeFile(notWasm, '#!/bin/sh\necho no\n');
    const cases: [string[], RegExp][] = [
      [['run', 'aula', notWasm], /NotWebAssembly/],
      [['migrate', 'aula', '999999', '--to', 'node1'], /NotFound/],
      [
        ['migrate', 'aula', String((await processes('aula'))[0]?.pid), '--to', 'node9'],
        /node1.*node2.*node3/s,
      ],
      [['node', 'show', 'node9'], /NotFound/],
      [
        ['drvm', 'create', 'huge', '--tenant', 'demo', '--cpu', '5000', '--memory', '1Gi', '--disk', '1Gi'],
        /InsufficientResources/,
      ],
    ];
    for (const [words, wanted] of cases) {
      const answer = await stack.drvsProcess(...words, '--json');
      expect({ words, code: answer.code, stdout: answer.stdout }).toEqual({ words, code: 1, stdout: '' });
      const error = JSON.parse(answer.stderr) as { code: string; message: string; hint: string };
      expect(JSON.stringify(error)).toMatch(wanted);
      expect(error.message.length).toBeGreaterThan(10);
    }
    expect((await stack.drvsProcess('drvm', 'create')).code).toBe(2);
  }, 60_000);

  it('lets a DRVM be created, stopped, started and deleted, and gives back what it held', async () => {
    const allocated = async () =>
      (await stack.rest<{ items: unknown[] }>('GET', 'allocations')).body.items.length;
    const before = await allocated();
    const created = await stack.json<DrvmView>(
      ...words('drvm create fisica --tenant demo --cpu 0.2 --memory 512Mi --disk 2Gi --nodes 2'),
    );
    expect(created).toMatchObject({ name: 'fisica' });
    expect(await allocated()).toBe(before + 2);
    const { pid } = await stack.json<{ pid: number }>('run', 'fisica', '--detach', '/bin/primes', '100');
    await eventually('it prints', async () => (await stack.printed('fisica', pid)).length > 0);
    await writeFile(join(folder, 'kept'), 'kept over a restart');
    expect((await stack.drvsProcess('cp', join(folder, 'kept'), 'fisica:/home/kept')).code).toBe(0);
    expect((await stack.drvsProcess('drvm', 'stop', 'fisica')).code).toBe(0);
    expect((await stack.drvsProcess('run', 'fisica', '/bin/hello')).stderr).toMatch(/stopped/);
    expect((await stack.drvsProcess('drvm', 'start', 'fisica')).code).toBe(0);
    expect((await stack.drvsProcess('cp', 'fisica:/home/kept', join(folder, 'back'))).code).toBe(0);
    expect(await readFile(join(folder, 'back'), 'utf8')).toBe('kept over a restart');
    expect((await stack.drvsProcess('drvm', 'delete', 'fisica', '--yes')).code).toBe(0);
    expect(await allocated()).toBe(before);
  }, 120_000);

  /** Over three nodes. It has passed on half of its numbers, and waits for `expectWhole`. */
  async function startPipeline(path: string) {
    const numbers = `seq 1 20000; until [ -e ${path}.go ]; do sleep 0.1; done; seq 20001 40000`;
    const script = `(${numbers}) | on node2 tee ${path} | on node3 sha256sum`;
    const run = words('run aula --detach --node node1 --env PATH=/bin /bin/sh -c');
    const { pid } = await stack.json<{ pid: number }>(...run, script);
    await eventually('the pipeline is half way', async () =>
      (await stack.drvsProcess('run', 'aula', '/bin/tail', '-n', '1', path)).stdout.startsWith('20000'),
    );
    return {
      async expectWhole() {
        await putFile(stack, 'aula', `${path}.go`, '');
        const all = Array.from({ length: 40_000 }, (_, index) => `${index + 1}\n`).join('');
        const { stdout } = await stack.drvsProcess('logs', 'aula', String(pid), '--follow');
        expect(stdout).toBe(`${hash('sha256', all)}  -\n`);
      },
    };
  }

  it('suspends a DRVM, which frees its CPU, and resumes its pipeline', async () => {
    const pipeline = await startPipeline('/home/resumed');
    const allocated = async () =>
      (await stack.list<NodeView>('nodes')).reduce((sum, node) => sum + node.allocated.cpu, 0);
    const before = await allocated();
    expect(await stack.json('drvm', 'suspend', 'aula')).toMatchObject({ state: 'stopped', suspended: true });
    expect(await allocated()).toBeLessThan(before);
    expect((await stack.drvsProcess('ps', 'aula')).stderr).toContain('drvs drvm resume aula');
    expect(await stack.json('drvm', 'resume', 'aula')).toMatchObject({ state: 'running', suspended: false });
    await pipeline.expectWhole();
  }, 120_000);

  labTest(
    'finds everything as it was at a second up',
    async () => {
      const before = await stack.json<DrvmView[]>('drvm', 'list');
      const pipeline = await startPipeline('/home/up');
      const down = await stack.drvsProcess('down', '--data', stack.data);
      expect(down).toMatchObject({
        code: 0,
        stderr: expect.stringMatching(/aula suspended with \d+ processes/),
      });
      const downAtMs = Date.now();
      const port = new URL(stack.url).port;
      const again = await stack.drvsProcess('up', '--detach', '--port', port, '--data', stack.data);
      expect(again).toMatchObject({ code: 0 });
      for (const { lastSeenAt } of await stack.list<NodeView>('nodes'))
        expect(Date.parse(lastSeenAt!)).toBeGreaterThan(downAtMs);
      const after = await stack.json<DrvmView[]>('drvm', 'list');
      expect(after.map(({ id, name }) => ({ id, name }))).toEqual(
        before.map(({ id, name }) => ({ id, name })),
      );
      await untilRunning(stack, 'aula');
      expect((await stack.drvsProcess('cp', 'aula:/home/notes.txt', join(folder, 'after'))).code).toBe(0);
      await pipeline.expectWhole();
    },
    120_000,
  );
});
