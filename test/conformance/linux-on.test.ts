// `on` between real inits, with a task table of a few lines. test/e2e/linux-cluster.test.ts uses the real one.
import { createHash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { connect } from 'node:net';
import { afterEach, beforeAll, expect, jest, test } from '@jest/globals';
import { endingOfSignal } from '../../libs/dvos/src/processes/ending.js';
import {
  type GuestStart,
  type GuestSystem,
  serveGuestRequest,
} from '../../libs/dvos/src/supervisor/guest-commands.js';
import { initProgramFolder } from '../../libs/dvos/src/supervisor/host/init-program.js';
import { describeWith } from '../support/requirements.js';
import { endInitTasks, InitTask } from './init-task.js';

jest.setTimeout(120_000);

async function startCaller(script: string, beforeStart?: (request: GuestStart) => Promise<void>) {
  const started = new Map<string, { request: GuestStart; task: Promise<InitTask> }>();
  const children = () => [...started.values()];
  const lost = Promise.withResolvers<ReturnType<typeof endingOfSignal>>();
  const system: GuestSystem = {
    nodes: () => [{ name: 'closed', cpuMilli: 1000, memoryMiB: 64, isOpen: false, isUp: true }],
    tasks: () => [],
    addressOf: () => '127.0.0.1',
    kill: async () => {},
    async start(request) {
      await beforeStart?.(request);
      if (!started.has(request.requestKey)) {
        started.set(request.requestKey, {
          request,
          task: InitTask.start(request),
        });
      }
      return { pid: [...started.keys()].indexOf(request.requestKey) };
    },
    wait: async (pid) => Promise.race([(await children()[pid]!.task).exit, lost.promise]),
  };
  const caller = await InitTask.start(script, {
    request: (fields, signal) => serveGuestRequest(system, 1, fields, signal),
  });
  return { caller, children, lose: lost.resolve };
}

const run = async (script: string) => (await startCaller(script)).caller.result();

describeWith('cc')('on', () => {
  beforeAll(async () => void (await initProgramFolder()), 400_000);
  afterEach(endInitTasks);

  test("runs a command with the caller's variables, directory and arguments of any bytes", async () => {
    const script = `cd /usr; X=x on a sh -c 'echo $X $PWD; printf %s "$0" | od -An -tx1 >/dev/stderr; exit 7' "$(printf 'a\\377')"`;
    expect(await run(script)).toEqual({ exitCode: 7, stdout: 'x /usr\n', stderr: ' 61 ff\n' });
    expect(await run('on a no-such-program')).toMatchObject({
      exitCode: 127,
      stderr: expect.stringContaining('not found'),
    });
  });

  test('passes large streams unchanged, and starts one task although the primary moves', async () => {
    const input = randomBytes(4 * 1024 * 1024);
    const { caller, children } = await startCaller('on any sh -c "echo ready >&2; cat" | sha256sum');
    await caller.shows('ready', 'stderr');
    caller.replaceSession({ keepsState: true });
    await caller.write(input);
    caller.session.endInput();
    expect((await caller.result()).stdout).toContain(createHash('sha256').update(input).digest('hex'));
    expect(children().map(({ request }) => request.node)).toEqual([null]);
  });

  test('passes a closed pipe back, and leaves its input alone with -n', async () => {
    expect((await run('{ on a yes; echo $? >&2; } | head -1')).stderr).toBe('141\n');
    expect((await run('echo kept | { on -n a cat; echo then; cat; }')).stdout).toBe('then\nkept\n');
  });

  test('forwards signals', async () => {
    const { caller } = await startCaller(
      `exec on a sh -c 'trap "echo caught; exit 5" TERM; echo ready; while :; do sleep 0.1; done 2>/dev/null'`,
    );
    await caller.shows('ready');
    caller.session.signal(15);
    expect(await caller.result()).toMatchObject({ exitCode: 5, stdout: 'ready\ncaught\n' });
  });

  test('dies of a signal that ended its task', async () => {
    const { caller } = await startCaller(`exec on a sh -c 'echo ready; exec sleep 1000'`);
    await caller.shows('ready');
    caller.session.signal(2);
    expect((await caller.exit).signal).toBe('SIGINT');
  });

  test('hangs up its task when it is killed', async () => {
    const { caller, children } = await startCaller(`exec on a sh -c 'echo ready; exec sleep 1000'`);
    await caller.shows('ready');
    caller.session.signal(9);
    expect((await (await children()[0]!.task).exit).signal).toBe('SIGHUP');
  });

  test('ends with 137 and the reason when its task is lost', async () => {
    const { caller, lose } = await startCaller(`on a sh -c 'echo ready; exec sleep 1000'`);
    await caller.shows('ready');
    lose(endingOfSignal(9, 'its node was lost'));
    expect(await caller.result()).toEqual({
      exitCode: 137,
      stdout: 'ready\n',
      stderr: 'on: task 0: its node was lost\n',
    });
  });

  test('gives nothing to a connection without its token', async () => {
    const received: Buffer[] = [];
    const { caller } = await startCaller('on a echo done', async ({ caller: { port } }) => {
      for (const greeting of ['x', `${'0'.repeat(32)}\x04`]) {
        const socket = connect(port, '127.0.0.1').on('data', (bytes: Buffer) => received.push(bytes));
        await once(socket.end(greeting), 'close');
      }
      connect(port, '127.0.0.1').on('error', () => {});
    });
    expect(await caller.result()).toMatchObject({ exitCode: 0, stdout: 'done\n' });
    expect(received).toEqual([]);
  });

  test("takes ssh's arguments as on-ssh, which avoids a closed node", async () => {
    const { caller, children } = await startCaller(
      `on-ssh -x -o A=b user@closed -- echo '$((1 + 2))' '|' cat`,
    );
    expect(await caller.result()).toMatchObject({ exitCode: 0, stdout: '3\n' });
    expect(children()[0]!.request.node).toBeNull();
  });

  test.each([
    'on',
    'on a',
    'on -x a b',
    'on-ssh a',
    'nodes x',
    'tasks kill',
    'tasks kill -NONE 1',
    'tasks kill 1x',
  ])('explains its use after `%s`', async (command) => {
    expect(await run(command)).toEqual({
      exitCode: 2,
      stdout: '',
      stderr: expect.stringContaining('usage: '),
    });
  });
});
