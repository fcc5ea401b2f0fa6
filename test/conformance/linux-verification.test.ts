// The comparison and the trial restore: what they let through, and what they stop.
import { execFileSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, renameSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, jest, test } from '@jest/globals';
import { labTest, scaled } from '../support/lab.js';
import { describeAsRoot } from '../support/requirements.js';
import { AgentDrvm, SLOW_MS } from './agent-drvm.js';

jest.setTimeout(SLOW_MS);

const GUESTS = join(import.meta.dirname, '../e2e/programs/moves');
/** A repair, the case of repaired.py that needs it, and how its absence is noticed. */
const REPAIRS = [
  ['locks', 'mapped_lock', /POSIX lock at byte 5 .* would be "none"/],
  ['orphans', 'orphans', /Can't (find a session leader|figure out which sid)/],
  ['terminals', 'half_line', /input of terminal 0 was "14 unread/],
  ['next-pid', 'next_pid', /next pid was/],
  ['inodes', 'sqlite_in_tmp', /was "\/tmp\/.*, inode \d+/],
  ['deleted-files', 'rebuilt_cwd', /unlink remap/],
];

describeAsRoot('a linux task', () => {
  let drvm: AgentDrvm;
  const inHome = (...path) => join(drvm.pool, 'drvms', drvm.id, 'home', ...path);
  const appears = (...path) => drvm.until(() => existsSync(inHome(...path)), SLOW_MS);
  const start = async (program, ...args) =>
    (await drvm.call('process.start', { program, args, node: 'node1' })).pid;
  const rowOf = async (pid) => (await drvm.call('process.list', {})).find((row) => row.pid === pid);
  const move = (pid, to = 'node2') => drvm.call('process.migrate', { pid, to, requestKey: randomUUID() });
  const suspend = () => drvm.call('system.suspend', { timeoutMs: SLOW_MS });

  async function startCases(folder, ...cases) {
    const pid = await start('/usr/bin/python3', '-B', 'repaired.py', folder, ...cases);
    await appears(folder, 'ready');
    return pid;
  }

  async function expectUnharmed(pid, folder) {
    writeFileSync(inHome(folder, 'go'), '');
    expect((await drvm.outputOf(pid)).stdout).toMatch(/^ready\n(\w+: ok\n)+$/);
  }

  beforeAll(async () => {
    drvm = await AgentDrvm.linux(2);
    for (const name of readdirSync(GUESTS))
      await drvm.upload(`/home/${name}`, readFileSync(join(GUESTS, name)));
  }, SLOW_MS);
  afterAll(() => drvm?.stop(), SLOW_MS);

  test('is unchanged by a move, a trial and a resume, and so are the files of /home', async () => {
    const listing = () =>
      String(execFileSync('find', [inHome(), '-printf', '\n%P %y', '-type', 'f', '-printf', ' %i %n %s %T@']))
        .split('\n')
        .sort();
    const pid = await startCases('all');
    const before = listing();
    await move(pid);
    await suspend();
    await drvm.restart();
    expect(listing()).toEqual(before);
    await expectUnharmed(pid, 'all');
  });

  labTest('survives killing a child at the moment when it runs again', async () => {
    // CRIU releases the parent's many threads before the child. The wall clock shows the parent that it has moved.
    const script = `import os, subprocess, threading, time
threading.stack_size(65536)
for _ in range(200): threading.Thread(target=time.sleep, args=(9999,), daemon=True).start()
while not os.path.exists('killer.go'):
    child = subprocess.Popen(['sleep', '9999'])
    before = now = time.time()
    open('killer.ready', 'w').close()
    while now - before < 0.2 and not os.path.exists('killer.go'): before, now = now, time.time()
    child.kill()
    assert child.wait() == -9
print('ok')`;
    const pid = await start('/usr/bin/python3', '-c', script);
    await appears('killer.ready');
    for (const to of ['node2', 'node1', 'node2']) await move(pid, to);
    writeFileSync(inHome('killer.go'), '');
    expect((await drvm.outputOf(pid)).stdout).toBe('ok\n');
  });

  labTest(
    'that watches a folder as VS Code does moves while another task writes there, and misses no event',
    async () => {
      const watch = `import ctypes, os, re
IN_CREATE, IN_EXCL_UNLINK = 0x100, 0x4000000
libc, seen = ctypes.CDLL(None), b''
os.mkdir('watched')
fd = libc.inotify_init()
libc.inotify_add_watch(fd, b'watched', IN_CREATE | IN_EXCL_UNLINK)
open('watcher.ready', 'w').close()
while b'file-last' not in seen: seen += os.read(fd, 65536)
print(sorted(re.findall(rb'file-\\w+', seen)) == sorted(os.listdir(b'watched')))`;
      const write =
        'until [ -e writer.go ]; do n=$((n + 1)); : >watched/file-$n; sleep 0.05; done; : >watched/file-last';
      const watcher = await start('/usr/bin/python3', '-c', watch);
      await appears('watcher.ready');
      const writer = await start('sh', '-c', write);
      await appears('watched/file-1');
      await move(watcher);
      writeFileSync(inHome('writer.go'), '');
      expect((await drvm.outputOf(watcher)).stdout).toBe('True\n');
      await drvm.outputOf(writer);
    },
  );

  labTest('can be suspended while it fills 90 % of its slice', async () => {
    const fill = `import os, time
limit = int(open('/proc/meminfo').readline().split()[1]) * 1024
data = b'x' * (limit * 9 // 10)
open('full', 'w').close()
while os.path.exists('full'): time.sleep(0.1)
print(data.count(b'x') == len(data))`;
    const pid = await start('/usr/bin/python3', '-c', fill);
    await appears('full');
    await suspend();
    await drvm.restart();
    renameSync(inHome('full'), inHome('emptied'));
    expect((await drvm.outputOf(pid)).stdout).toBe('True\n');
  });

  test('that is streamed to the pool runs on when the pool fills, and later resumes with its shared memory', async () => {
    const script = `import ctypes, mmap, os, platform, sys, zlib
private, shared = os.urandom(1 << 20) * 8, mmap.mmap(-1, 72 << 20)
for _ in range(9): shared.write(private)
before = zlib.crc32(private), zlib.crc32(shared)
if os.fork() == 0: os.execv(sys.executable, [sys.executable, '-B', 'repaired.py', 'streamed'])
IO_SETUP = 206 if platform.machine() == 'x86_64' else 0
ctypes.CDLL(None).syscall(IO_SETUP, 8, ctypes.byref(ctypes.c_ulong()))
os.wait()
print('memory:', 'ok' if before == (zlib.crc32(private), zlib.crc32(shared)) else 'changed')`;
    const pid = await start('/usr/bin/python3', '-c', script);
    await appears('streamed', 'ready');
    const stored = inHome('../state/checkpoints');
    const inSupervisor = (...command) =>
      execFileSync('nsenter', ['--mount', '--pid', '--target', String(drvm.containerPid(0)), ...command]);
    // The pool passes the check of its free space, and is full after two files.
    execFileSync('install', ['-d', '-m', '700', '-o', String(statSync(inHome()).uid), stored]);
    inSupervisor('mount', '-t', 'tmpfs', '-o', 'nr_inodes=4', 'small', stored);
    try {
      await expect(suspend()).rejects.toThrow(/cannot be written to the pool: .*No space left/);
      expect(String(inSupervisor('ls', stored))).toBe('');
    } finally {
      inSupervisor('umount', '--lazy', stored);
    }
    expect(await rowOf(pid)).toMatchObject({ state: 'running' });
    await suspend();
    await drvm.restart();
    writeFileSync(inHome('streamed', 'go'), '');
    expect((await drvm.outputOf(pid)).stdout).toMatch(/^ready\n(\w+: ok\n)+memory: ok\n$/);
  });

  test('that cannot resume keeps nobody out, waits through another suspension, and resumes once it can', async () => {
    const script = `import os, socket, sys, time
name = sys.argv[1]
open(name, 'w').write('kept')
file, listener = open(name), socket.create_server(name + '.socket', family=socket.AF_UNIX)
open(name + '.ready', 'w').close()
while not os.path.exists(name + '.go'): time.sleep(0.1)
socket.socket(socket.AF_UNIX).connect(name + '.socket')
print(file.read())`;
    const reader = (name) => start('/usr/bin/python3', '-c', script, name);
    const names = ['late', 'killed', 'healthy'];
    const [late, killed, healthy] = await Promise.all(names.map(reader));
    for (const name of names) await appears(`${name}.ready`);
    await suspend();
    const boundAt = () => statSync(inHome('killed.socket'), { throwIfNoEntry: false })?.mtimeMs;
    const before = boundAt();
    for (const name of names) writeFileSync(inHome(`${name}.go`), '');
    for (const name of ['late', 'killed']) renameSync(inHome(name), inHome(`${name}.away`));
    await drvm.restart();

    expect((await drvm.outputOf(healthy)).stdout).toBe('kept\n');
    expect((await drvm.outputOf(await start('echo', 'new'))).stdout).toBe('new\n');
    await drvm.until(async () =>
      /waiting for a node that can resume it: .*home\/late/.test((await rowOf(late)).command),
    );
    await drvm.call('process.kill', { pid: killed, signal: 'KILL' });
    expect(await suspend()).toMatchObject({ processes: 1 });
    // The failed restores have put back the socket that they replaced, which could have been another task's.
    expect(boundAt()).toBe(before);
    await drvm.restart();

    renameSync(inHome('late.away'), inHome('late'));
    expect((await drvm.outputOf(late)).stdout).toBe('kept\n');
    await drvm.until(() => readdirSync(inHome('../state/checkpoints')).length === 0);
  });

  labTest('can be suspended with 19 others in its slice', async () => {
    const waits = 'until [ -e many.go ]; do sleep 2; done; echo resumed';
    const pids = await Promise.all(Array.from({ length: 20 }, () => start('sh', '-c', waits)));
    expect(await suspend()).toMatchObject({ processes: 20 });
    writeFileSync(inHome('many.go'), '');
    await drvm.restart();
    for (const pid of pids) expect((await drvm.outputOf(pid)).stdout).toBe('resumed\n');
  });

  describe.each(scaled({ ci: REPAIRS.slice(0, 1), lab: REPAIRS }))(
    'without the repair of %s',
    (repair, name, reason) => {
      test('stays where it is, unharmed and pinned, in a move and in a suspension', async () => {
        await Promise.all([0, 1].map((at) => drvm.restartAgent(at, { DRVS_SKIP_REPAIRS: repair })));
        const pid = await startCases(name, name);
        await expect(suspend()).rejects.toThrow(reason);
        expect(await rowOf(pid)).toMatchObject({ state: 'running', pinned: expect.stringMatching(reason) });
        await expect(move(pid)).rejects.toThrow(reason);
        expect(await rowOf(pid)).toMatchObject({ node: 'node1', state: 'running' });
        await expectUnharmed(pid, name);
      });
    },
  );
});
