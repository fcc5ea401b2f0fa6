// A linux DRVM as its user sees it.

import { createHash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { readdir, readFile, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { unzipSync } from 'fflate';
import { scaled } from '../../support/lab.js';
import { signalTask, supervisorPidOf } from '../../support/linux-stack.js';
import { words } from '../../support/stack.js';
import {
  drvm,
  exitOf,
  kill,
  otherNodes,
  primaryNode,
  SLOW_MS,
  spawn,
  stack,
  start,
  tasks,
  until,
  untilNoTasks,
  untilWhole,
} from './lab.js';

jest.setTimeout(SLOW_MS);

/** A login outlives its consoles, and later tests expect a DRVM without tasks. */
async function endLogins() {
  for (const { pid, command } of await tasks()) if (command.startsWith('login (')) await kill(pid);
}

export function runTests() {
  let folder: string;
  const sockets = [];

  beforeAll(() => {
    folder = dirname(stack.data);
  });
  afterAll(() => {
    for (const socket of sockets) socket.close();
  });

  const taskOf = async (pid) => (await tasks()).find((task) => task.pid === pid);
  const sha256 = (bytes) => createHash('sha256').update(bytes).digest('hex');

  async function piped(input, ...args) {
    const command = spawn(args);
    command.child.stdin.end(input);
    const code = await command.code;
    return { code, stdout: command.stdout, stderr: command.stderr };
  }

  /** A viewer of a console, as the portal is. */
  async function view(number) {
    const { ticket } = (await stack.rest('POST', `drvms/lab/consoles/${number}/tickets`)).body;
    const socket = new WebSocket(`${stack.url.replace('http', 'ws')}/api/v1/console?ticket=${ticket}`, {
      headers: { authorization: `Bearer ${stack.token}` },
    });
    sockets.push(socket);
    socket.binaryType = 'arraybuffer';
    const viewer = { socket, screen: '', ended: undefined, type: (text) => socket.send(Buffer.from(text)) };
    socket.addEventListener('message', ({ data }) => {
      if (typeof data === 'string') viewer.ended ??= JSON.parse(data).ended;
      else viewer.screen += Buffer.from(data);
    });
    await once(socket, 'open');
    socket.send(JSON.stringify({ offset: null, rows: 30, columns: 100 }));
    return viewer;
  }

  /** Until each node runs a task again: the DRVM's state may not have shown the failure yet. */

  test('runs a copied script with its arguments, environment, streams and exit code', async () => {
    await writeFile(
      join(folder, 'x.sh'),
      'echo "$1 $MODE $(id -u) $PWD"; echo wrong >&2; echo kept > result; exit 3\n',
    );
    expect(await stack.drvs('cp', 'x.sh', 'lab:/home/x.sh')).toMatchObject({ code: 0 });
    expect(await stack.drvs(...words('run --env MODE=fast --node node2 lab sh /home/x.sh'), 'a ñ')).toEqual({
      code: 3,
      stdout: 'a ñ fast 1000 /home\n',
      stderr: 'wrong\n',
    });
    expect(await stack.drvs('cp', 'lab:/home/result', 'result')).toMatchObject({ code: 0 });
    expect(await readFile(join(folder, 'result'), 'utf8')).toBe('kept\n');
  });

  test('the history has a run with its output, and /home can be edited and archived', async () => {
    const { pid } = await start('mkdir -p /home/report; echo old > /home/report/a; echo out; exit 3');
    const run = await until('its end is recorded', async () =>
      (await stack.list('drvms/lab/runs')).find((each) => each.pid === pid && each.state !== 'running'),
    );
    expect(run).toMatchObject({ pid, state: 'exited', exitCode: 3 });
    expect((await stack.rest('GET', `drvms/lab/runs/${run.number}/output`)).body).toBe('out\n');
    const { body: file } = await stack.rest('GET', 'drvms/lab/files/text?path=/home/report/a');
    const edit = { path: file.path, version: file.version, text: 'new\n' };
    expect((await stack.rest('PUT', 'drvms/lab/files/text', edit)).status).toBe(200);
    expect(await stack.drvs('cp', '--zip', 'lab:/home/report', folder)).toMatchObject({ code: 0 });
    const archive = unzipSync(await readFile(join(folder, 'report.zip')));
    expect(Buffer.from(archive['report/a']).toString()).toBe('new\n');
    await stack.rest('DELETE', 'drvms/lab/files?path=/home/report&recursive=true');
  });

  test('says why a program cannot start', async () => {
    const refusal = async (request) => (await stack.rest('POST', 'drvms/lab/processes', request)).body;
    expect(await refusal({ program: 'no-such-program' })).toMatchObject({ code: 'NotFound' });
    expect((await refusal({ program: '/home/x.sh' })).detail).toContain('permission denied');
    expect(await refusal({ program: 'true', stdinPath: '/home/missing' })).toMatchObject({
      code: 'NotFound',
    });
    expect(await refusal({ program: 'true', args: ['a\0b'] })).toMatchObject({ code: 'InvalidInput' });
    expect(await tasks()).toEqual([]);
  });

  test('streams input and output larger than every window, and reads input from a file', async () => {
    const text = randomBytes(1_500_000).toString('hex');
    const echoed = await piped(text, ...words('run -i --node node2 lab cat'));
    expect({ ...echoed, stdout: sha256(echoed.stdout) }).toEqual({
      code: 0,
      stdout: sha256(text),
      stderr: '',
    });
    await writeFile(join(folder, 'input'), text);
    expect((await stack.drvs(...words('run --stdin input --node node3 lab sha256sum'))).stdout).toBe(
      `${sha256(text)}  -\n`,
    );
    const uploads = join(stack.data, 'pool/drvms', (await drvm()).id, 'home/.drvs/run');
    await until('the upload is removed', async () => (await readdir(uploads)).length === 0);
  });

  test('gives SIGPIPE to a program whose reader has gone', async () => {
    const { child, code } = spawn(words('run lab yes'));
    child.stdout.once('data', () => child.stdout.destroy());
    expect(await code).toBe(141);
  });

  test('spreads tasks that start together, lists them, and signals them', async () => {
    await untilNoTasks();
    const script = 'trap "echo bye; exit 9" TERM; echo ready; sleep 3000 & wait';
    const started = await Promise.all([1, 2, 3].map(() => start(script)));
    expect(started.map(({ node }) => node).sort()).toEqual(['node1', 'node2', 'node3']);
    const [{ pid }, ...rest] = started;
    await until('it is ready', async () => (await stack.printed('lab', pid)) === 'ready\n');
    await until('it is measured', async () => (await taskOf(pid)).memoryBytes > 0);
    expect((await stack.drvs('ps', 'lab')).stdout.match(/running.*sleep 3000/g)).toHaveLength(3);
    expect((await stack.drvs('top', 'lab', '--once')).stdout).toContain('trap');
    for (const [signal, state] of [
      ['STOP', 'stopped'],
      ['CONT', 'running'],
    ]) {
      await signalTask(stack, 'lab', pid, signal);
      await until(state, async () => (await taskOf(pid)).state === state);
    }
    expect(await stack.drvs('kill', 'lab', String(pid))).toMatchObject({ code: 0 });
    expect((await stack.drvs('logs', 'lab', String(pid), '--follow')).stdout).toBe('ready\nbye\n');
    expect(await exitOf(pid)).toMatchObject({ exitCode: 9 });
    await Promise.all(rest.map((task) => kill(task.pid)));
  });

  test('keeps all the output of a detached run, also while the DRVM is stopped, until it is deleted', async () => {
    const { pid } = await start('seq 2000000');
    await exitOf(pid);
    const expected = sha256(`${Array.from({ length: 2_000_000 }, (_, nth) => nth + 1).join('\n')}\n`);
    const printed = async (line) => {
      const { code, stdout, stderr } = await piped('', ...words(line));
      return [code, stderr, sha256(stdout)];
    };
    expect(await printed('output lab')).toEqual([0, '', expected]);
    await stack.json(...words('drvm stop lab'));
    expect(await printed('output lab')).toEqual([0, '', expected]);
    await stack.json(...words('drvm start lab'));
    expect(await printed(`logs lab ${pid}`)).toEqual([0, '', expected]);
    await stack.json(...words('output lab --delete --yes'));
    expect(await printed(`logs lab ${pid}`)).toEqual([1, expect.stringContaining('OutputLost'), sha256('')]);
    await untilWhole();
  });

  test('runs a script that is piped into a console, to its end', async () => {
    expect(await piped('x=6\necho $((x * 7))\nfalse', 'console', 'lab')).toMatchObject({
      code: 1,
      stdout: '42\n',
    });
  });

  test('keeps what a console leaves in the background and in /tmp, in the login of its node', async () => {
    const inConsole = async (script, ...options) =>
      (await piped(script, 'console', 'lab', ...options)).stdout;
    const waiter = 'until [ -e /tmp/go ]; do sleep 0.1; done; echo unread; echo done >/tmp/result';
    for (const node of ['node1', 'node2']) {
      const script = `nodes -c; find /tmp /dev/shm -type f; nohup sh -c '${waiter}' &`;
      expect(await inConsole(script, '--node', node)).toBe(`${node}\n`);
    }
    const collect =
      'touch /tmp/go; while pgrep -f "^sh -c until" >/dev/null; do sleep 0.1; done; cat /tmp/result';
    for (const node of ['node1', 'node2']) expect(await inConsole(collect, '--node', node)).toBe('done\n');
    expect(await inConsole('cat /tmp/result')).toBe('done\n');
    await endLogins();
  });

  test('keeps a console’s shell and screen for the next viewer', async () => {
    const { console: number } = (await stack.rest('POST', 'drvms/lab/consoles', {})).body;
    const first = await view(number);
    await until('it prompts', async () => /[$] /.test(first.screen));
    first.type('set -- $(stty size); echo "size $*"\r');
    await until('it has its size', async () => first.screen.includes('size 30 100'));
    first.socket.close();
    const second = await view(number);
    await until('the screen is shown again', async () => second.screen.includes('size 30 100'));
    second.type('exit $1\r');
    expect(await until('it ends', async () => second.ended)).toMatchObject({ exitCode: 30 });
    await endLogins();
  });

  test('ends a task that runs out of memory, and gives it more after a live resize', async () => {
    const hog = 'dd if=/dev/zero of=/dev/null bs=180M count=1 status=none';
    const neighbour = await start('sleep 3000', { node: 'node2' });
    expect(await exitOf((await start(`exec ${hog}`, { node: 'node2' })).pid)).toMatchObject({
      exitCode: 137,
      reason: expect.stringContaining('out of memory'),
    });
    await stack.json(...words('drvm resize lab memory=1500Mi'));
    expect(await exitOf((await start(hog, { node: 'node2' })).pid)).toMatchObject({ exitCode: 0 });
    await kill(neighbour.pid);
  });

  const supervisors = [
    ['another node', async () => (await otherNodes())[0]],
    ['the primary', primaryNode],
  ];
  test.each(scaled({ ci: supervisors.slice(1), lab: supervisors }))(
    'ends or restarts the tasks of a killed supervisor on %s, and never runs two copies',
    async (_, choose) => {
      const node = await choose();
      const plain = await start('sleep 3000', { node });
      const script = `exec 9> lock-${plain.pid}; flock -n 9 || exit 99; echo up >> starts-${plain.pid}; cat starts-${plain.pid} | wc -l; sleep 3000`;
      const { pid } = await start(script, { node, restart: true });
      await until('it has the lock', async () => (await stack.printed('lab', pid)) === '1\n');
      // Its agent starts it again.
      process.kill(supervisorPidOf(stack, node, (await drvm()).id), 'SIGKILL');
      await until('it has restarted', async () => (await stack.printed('lab', pid)).endsWith('2\n'));
      // The first run's line is standard error now, unless a primary died before it had stored that.
      expect(await stack.json('logs', 'lab', String(pid))).toMatchObject({ stdout: '2\n' });
      expect(await exitOf(plain.pid)).toMatchObject({
        exitCode: 137,
        reason: expect.stringContaining('node lost'),
      });
      await untilWhole();
      await kill(pid);
    },
  );

  test('keeps finished tasks and their output over a stop and a start, and reuses no pid', async () => {
    const { pid } = await start(
      'exec 2>&-; trap "echo stopping; exit 4" TERM; echo ready; sleep 3000 & wait',
      {
        restart: true,
      },
    );
    await until('it is ready', async () => (await stack.printed('lab', pid)) === 'ready\n');
    await stack.json('drvm', 'stop', 'lab');
    await stack.json('drvm', 'start', 'lab');
    expect(await tasks()).toEqual([]);
    expect(await stack.printed('lab', pid)).toBe('ready\nstopping\n');
    expect(await exitOf(pid)).toMatchObject({ exitCode: 4 });
    expect(await exitOf(1)).toMatchObject({ exitCode: 3 });
    expect((await start('true')).pid).toBe(pid + 1);
    await exitOf(pid + 1);
  });
}
