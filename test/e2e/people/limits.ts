// ana exhausts each resource that the people of a DRVM share, on both nodes. The full disk is in disks.ts.
import { afterEach, beforeAll, expect, jest, test } from '@jest/globals';
import { labTest } from '../../support/lab.js';
import { supervisorPidOf } from '../../support/linux-stack.js';
import { requirePidsLimit } from '../../support/pids-limit.mjs';
import { begin, rest, run, SLOW_MS, stack, tokens } from '../interactive/site.js';
import { cli, ended, move, open, sh, start, until, untilJob } from './lab.js';

jest.setTimeout(SLOW_MS);

const NODES = ['node1', 'node2'];
const NOTES = '/home/beto/notes';
const post = (user, path, body) => stack.rest('POST', `drvms/lab/${path}`, body, tokens[user]);
const shareOf = (resource) => `your share of the DRVM's ${resource} is used up`;

async function printed(user, pid) {
  const response = await fetch(`${stack.url}/api/v1/drvms/lab/processes/${pid}/output`, {
    headers: { authorization: `Bearer ${tokens[user]}` },
  });
  expect(response.status).toBe(200);
  const lines = (await response.text()).trim().split('\n');
  return lines.map((line) => atob(JSON.parse(line).base64 ?? '')).join('');
}

const untilPrinted = ({ pid }, text) =>
  until(`task ${pid} prints ${text}`, async () => {
    expect(await printed('ana', pid)).toMatch(text);
    return true;
  });

/** So beto's next login needs a new task. */
async function endAllTasks() {
  const tasks = await stack.list('drvms/lab/processes');
  await Promise.all(tasks.map(({ pid }) => post('carla', `processes/${pid}/kill`, { signal: 'KILL' })));
  for (const { pid } of tasks) await ended(pid);
}

async function expectBetoWorks(text) {
  const { version } = await rest('GET', `drvms/lab/files/text?path=${NOTES}`, undefined, 'beto');
  await rest('PUT', 'drvms/lab/files/text', { path: NOTES, text, version }, 'beto');
  const job = await run(`ssh lab@drvs "sbatch --parsable --mem=50 -o result --wrap 'cat notes'"`, 'beto');
  await untilJob(job.trim(), { state: 'COMPLETED' });
  expect(await run('ssh lab@drvs cat result', 'beto')).toBe(text);
}

export function limitTests() {
  beforeAll(async () => {
    await sh('beto', `echo >${NOTES}`);
    await endAllTasks();
  }, SLOW_MS);
  afterEach(endAllTasks, SLOW_MS);

  test('while ana fills the queue with held arrays', async () => {
    const flood =
      'for size in 100000 10000 1000 100 10 1; do while sbatch -QH -a 1-$size --wrap true; do :; done; done';
    try {
      expect(await sh('ana', flood)).toMatch(/sbatch: error: .*queue/);
      await expectBetoWorks('queue');
    } finally {
      await sh('ana', 'scancel --me');
    }
  });

  labTest('while ana opens consoles', async () => {
    const openConsole = (user) => post(user, 'consoles', { command: ['cat'] });
    const responses = [];
    for (let round = 0; round < 9; round++)
      responses.push(...(await Promise.all(Array.from({ length: 8 }, () => openConsole('ana')))));
    const refusals = responses.filter(({ status }) => status !== 201).map(({ body }) => body.detail);
    expect(refusals).toEqual(Array(8).fill(shareOf('consoles')));
    expect(await openConsole('beto')).toMatchObject({ status: 201 });
    await expectBetoWorks('consoles');
  });

  labTest('while ana forwards connections', async () => {
    const ports = [8001, 8002, 8003, 8004, 8005, 8006, 8007];
    const serve = (port) =>
      `python3 -uc "import socket; s = socket.create_server(('', ${port})); print('up'); [(c, c.send(b'!')) for c, _ in iter(s.accept, 0)]"`;
    for (const port of ports) await untilPrinted(await start('ana', serve(port)), 'up');
    const connect = `
import os, socket, time
def connect(path):
    while not os.path.exists(path): time.sleep(0.1)
    client = socket.socket(socket.AF_UNIX); client.settimeout(90); client.connect(path)
    return client
held, count = [], 0
for port in [${ports.toReversed()}]:
    held += [connect(f'{port}.sock') for _ in range(56)]
    count += sum(len(client.recv(1)) for client in held[-56:])
print(count, 'are open'); count == 384 and input()`;
    const tunnels = ports.map(
      (port) => `(exec >/dev/null 2>&1; ssh -N -L ./${port}.sock:localhost:${port} lab@drvs) &`,
    );
    const flood = begin(`${tunnels.join('\n')} python3 -uc "${connect}"`);
    try {
      await flood.shows('384 are open');
      await begin('ssh lab@drvs true 2>&1').shows(shareOf('connections'));
      await expectBetoWorks('connections');
    } finally {
      flood.kill();
    }
  });

  test('and keeps his saved output, while ana prints more than the DRVM keeps', async () => {
    const { pid } = await start('beto', 'echo result');
    await ended(pid);
    // With a client attached, output is not paced.
    for (let count = 0; count < 17; count++)
      await cli('ana', 'run', 'lab', 'head', '-c', '8000K', '/dev/zero');
    const [first, his] = await until("ana's first output is dropped", async () => {
      const runs = (await stack.list('drvms/lab/runs')).slice(16, 18);
      return runs[0].outputBytes > 0 && runs[0].keptBytes === 0 && runs;
    });
    expect((await printed('ana', first.pid)).length).toBe(0);
    expect(await printed('beto', pid)).toBe('result\n');
    expect((await cli('beto', 'output', 'lab', String(his.number))).stdout).toBe('result\n');
    for (const node of NODES) await start('ana', 'timeout 120 yes', { node });
    await expectBetoWorks('output');
  });

  labTest('while ana forks in several tasks, and keeps the CPUs busy', async () => {
    const { id } = await rest('GET', 'drvms/lab');
    for (const node of NODES) requirePidsLimit(supervisorPidOf(stack, node, id), 2_000);
    const bomb = `exec perl -e '$| = 1; select undef, undef, undef, 0.1 until -e "/home/shared/bomb.open";
      for (1 .. 700) { $pid = fork // last; $pid or exec "sleep", 120 }
      print "$!\\n"; alarm 120; 1 while 1'`;
    const tasks = await Promise.all(
      [...NODES, ...NODES, ...NODES].map((node) => start('ana', bomb, { node })),
    );
    await rest('POST', 'drvms/lab/files/directories', { path: '/home/shared/bomb.open' }, 'ana');
    for (const task of tasks) await untilPrinted(task, 'Resource temporarily unavailable');
    await expectBetoWorks('processes');
  });

  test('while ana fills the memory, /tmp and /dev/shm', async () => {
    // Each child takes 8 MiB, until the kernel kills one.
    const fill = `head -c 200M /dev/zero >/tmp/large; head -c 100M /dev/zero >/dev/shm/large
      exec perl -e '$| = 1; for (1 .. 100) { pipe R, W; fork or do { vec($x, 8 << 20, 8) = 1; close W; sleep 120; exit };
        close W; <R>; last if waitpid(-1, 1) > 0 } print "signal $?\\n"; sleep 120'`;
    const tasks = await Promise.all(NODES.map((node) => start('ana', fill, { node })));
    for (const task of tasks) await untilPrinted(task, 'signal 9');
    await expectBetoWorks('memory');
  });

  labTest('while ana opens pseudo-terminals in a task that has moved', async () => {
    const program = `
import os, time
while not os.path.exists('/home/shared/terminals.open'): time.sleep(0.1)
try:
    for count in range(300): os.openpty()
except OSError: print(count, 'terminals')
time.sleep(120)`;
    const task = await start('ana', `exec python3 -uc "${program}"`);
    await move(task);
    await open('terminals');
    await untilPrinted(task, '256 terminals');
    await expectBetoWorks('terminals');
  });
}
