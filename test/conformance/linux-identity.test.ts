// Device numbers, start times and CPU time: kept by the preloaded library, which must also disturb no program.
import { execFileSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { prepareTransfersForStop } from '../../libs/dvos/src/linux/host/checkpoint/blocked-transfers.js';
import { freeze, thaw } from '../../libs/dvos/src/linux/host/task-freezer.js';
import { isLab, labDescribe, labTest, labTestWith, scaled } from '../support/lab.js';
import { describeAsRoot, describeWith } from '../support/requirements.js';
import { AgentDrvm, SLOW_MS } from './agent-drvm.js';

jest.setTimeout(SLOW_MS);

const GUESTS = join(import.meta.dirname, '../e2e/programs/moves');
const BUILD = '../same-file.c -pthread -o program';
const UNUSUAL = 'cc -static -pthread ../unusual-calls.c';
const IO_GETEVENTS = 208;
const PYTHON = '/usr/bin/python3 -B';

describeAsRoot('the identity of a linux task', () => {
  let drvm: AgentDrvm;
  const inHome = (...path) => join(drvm.pool, 'drvms', drvm.id, 'home', ...path);
  const move = (pid, to = 'node2') => drvm.call('process.migrate', { pid, to, requestKey: randomUUID() });
  const suspend = () => drvm.call('system.suspend', { timeoutMs: SLOW_MS });

  /** Runs a script in a new folder. */
  async function start(script) {
    const folder = randomUUID();
    const args = ['-ec', `mkdir ${folder}; cd ${folder}; exec 2>&1; ${script}`];
    const { pid } = await drvm.call('process.start', { program: 'sh', args, node: 'node1' });
    return { pid, folder };
  }

  async function startWaiting(script) {
    const task = await start(script);
    await drvm.until(() => existsSync(inHome(task.folder, 'ready')), SLOW_MS);
    return task;
  }

  async function finish({ pid, folder }) {
    writeFileSync(inHome(folder, 'go'), '');
    return (await drvm.outputOf(pid)).stdout;
  }

  async function expectStays(script, reason, output) {
    const task = await startWaiting(script);
    await expect(move(task.pid)).rejects.toThrow(reason);
    await expect(suspend()).rejects.toThrow(reason);
    expect(await finish(task)).toMatch(output);
  }

  beforeAll(async () => {
    drvm = await AgentDrvm.linux(2);
    for (const name of readdirSync(GUESTS))
      await drvm.upload(`/home/${name}`, readFileSync(join(GUESTS, name)));
  }, SLOW_MS);
  afterAll(() => drvm?.stop(), SLOW_MS);

  describeWith(
    'identity-programs',
    'busybox',
    'ps',
  )('with the library', () => {
    test('is kept through moves, a suspension and a restart of the agent', async () => {
      const task = await startWaiting(`${PYTHON} ../identity.py .`);
      await move(task.pid);
      await suspend();
      await drvm.restart();
      await move(task.pid, 'node1');
      await drvm.restartAgent(0, {});
      expect(await finish(task)).toMatch(/^ready\n(\w+: ok\n){13}$/);
    });

    test('is kept when moves interrupt the calls that read it', async () => {
      const task = await startWaiting(`${PYTHON} ../identity.py . busy`);
      for (let round = 0; round < scaled({ ci: 2, lab: 30 }); round++)
        for (const node of ['node2', 'node1']) await move(task.pid, node);
      expect(await finish(task)).toBe('ready\nbusy: ok\n');
    });

    /** Holds a file lock, so that its move freezes the other tasks. */
    const startLocker = () =>
      startWaiting("flock lock sh -c ': >ready; until [ -e go ]; do sleep 0.1; done'");

    /** Runs each command in a folder of its own, and stops their task in every way that there is. */
    async function outputAfterPauses(commands: string[], prepare = () => {}) {
      const runs = commands.map(
        (command, at) => `mkdir ${at}; ln -s ../go ${at}; (cd ${at}; ${command}) &
        until [ -e ${at}/ready ]; do kill -0 $!; sleep 0.1; done`,
      );
      const task = await startWaiting(`${runs.join('\n')}; : >ready; wait`);
      prepare();
      const locker = await startLocker();
      await move(locker.pid);
      await finish(locker);
      for (let round = 0; round < scaled({ ci: 1, lab: 2 }); round++)
        for (const node of ['node2', 'node1']) await move(task.pid, node);
      if (isLab) {
        await suspend();
        await drvm.restart();
      }
      return finish(task);
    }

    test('keeps the CPU clocks and blocked transfers of static programs', async () => {
      const compilers = scaled({
        ci: ['cc -static', 'musl-gcc -static', 'cc'],
        lab: ['cc -static', 'musl-gcc -static', 'cc -static-pie', 'musl-gcc', 'cc'],
      });
      const commands = [
        ...compilers.map((compiler) => `${compiler} -pthread ../../static-calls.c; ./a.out`),
        ...['cc -static', 'cc'].map((compiler) => `${compiler} -pthread ../../partial-calls.c; ./a.out`),
        'cc -static ../../late-library.c 2>/dev/null; ./a.out',
      ];
      expect(await outputAfterPauses(commands)).toBe('same\n'.repeat(commands.length));
    });

    test('keeps the CPU time that static programs and BusyBox read from /proc', async () => {
      const commands = [
        ...['cc -static', 'musl-gcc -static', 'musl-gcc -DAS_BUSYBOX'].map(
          (compiler) => `${compiler} -DRELATIVE ../../proc-time.c; ./a.out /proc stat`,
        ),
        'busybox sh ../../proc-time.sh',
      ];
      expect(await outputAfterPauses(commands)).toBe('same\n'.repeat(commands.length));
    });

    test('keeps page faults, context switches, I/O and peak memory, also for GNU time and in /proc', async () => {
      const compilers = scaled({
        ci: ['cc', 'cc -static -DSTATIC'],
        lab: ['cc', 'cc -static -DSTATIC', 'musl-gcc -static -DSTATIC'],
      });
      const script = `dd if=/dev/zero of=/dev/null bs=64M count=1 status=none; for i in $(seq 100); do sleep 0.001; done
        : >ready; until [ -e go ]; do sleep 1; done`;
      const output = await outputAfterPauses([
        // A last command would replace the shell, which has reaped the compiler.
        ...compilers.map((compiler) => `${compiler} ../../usage.c; ./a.out /proc/self/stat; :`),
        `/usr/bin/time -f 'script: %M KiB, %w switches' sh -c '${script}'`,
        `/usr/bin/time -f 'small: %M KiB' sh -c ': >ready; until [ -e go ]; do sleep 1; done'`,
      ]);
      const [, peak, switches] = /^script: (\d+) KiB, (\d+) switches\n/m.exec(output)!.map(Number);
      expect(output.replace(/^(script|small): .*\n/gm, '')).toBe('same\n'.repeat(compilers.length));
      expect(peak).toBeGreaterThan(65_000);
      expect(switches).toBeGreaterThan(200);
      // CRIU's own memory does not count.
      expect(Number(/^small: (\d+)/m.exec(output)![1])).toBeLessThan(4_000);
    });

    const hostPidOf = (command) => execFileSync('pgrep', ['-nfx', command], { encoding: 'utf8' }).trim();

    test('finishes the transfers of a task whose library has no entries, as that of release 0.5.0', async () => {
      const commands = [
        'cc -static -pthread ../../partial-calls.c; DRVS_ALLOW_CPU_TIME_RESET=1 ./a.out earlier',
        'cc -pthread ../../partial-calls.c; ./a.out',
      ];
      function removeEntries() {
        const library = `/proc/${hostPidOf('./a.out earlier')}/root/dev/.drvs/identity.so`;
        const at = readFileSync(library).indexOf('DRVS entries 1');
        execFileSync('dd', [`of=${library}`, 'bs=1', `seek=${at}`, 'conv=notrunc', 'status=none'], {
          input: '-',
        });
      }
      expect(await outputAfterPauses(commands, removeEntries)).toBe('same\nsame\n');
    });

    labTestWith('release')(
      'is kept for a task with the library of release 0.5.0, whose table is shorter',
      async () => {
        // A static shell waits while the library is replaced.
        const task = await startWaiting(
          `exec busybox sh -c ': >ready; until [ -e replaced ]; do :; done; exec ${PYTHON} ../identity.py cases devices child loaded_library' 0.5.0`,
        );
        const replace = `git archive 7a65b623:libs/dvos/native/identity | tar -xC "$0"; cd "$0"
        cc -O2 -shared -fPIC -fvisibility=hidden -nostdlib -ffreestanding -fno-stack-protector *.c -o old.so \\
          -Wl,-z,noseparate-code,-z,norelro,-Bsymbolic,--version-script=versions.ld
        cp --sparse=always old.so "$1"; : >replaced`;
        const library = `/proc/${hostPidOf('busybox sh -c .* 0.5.0')}/root/dev/.drvs/identity.so`;
        execFileSync('sh', ['-ec', replace, inHome(task.folder), library], {
          cwd: join(import.meta.dirname, '../..'),
        });
        await drvm.until(() => existsSync(inHome(task.folder, 'cases/ready')), SLOW_MS);
        for (const node of ['node2', 'node1']) await move(task.pid, node);
        expect(await finish({ ...task, folder: `${task.folder}/cases` })).toMatch(/^ready\n(\w+: ok\n){3}$/);
      },
      SLOW_MS,
    );

    test('finishes a call that the check has missed, in a static program without a free descriptor', async () => {
      const task = await startWaiting(`${UNUSUAL}; ./a.out no-descriptor`);
      const groups = readFileSync(`/proc/${hostPidOf('./a.out no-descriptor')}/cgroup`, 'utf8');
      const folders = [...groups.matchAll(/^\d+:(freezer|):(.*)$/gm)].map(([, controller, path]) =>
        join('/sys/fs/cgroup', controller, path),
      );
      await freeze(task.pid, folders);
      await thaw(folders);
      expect(await finish(task)).toBe('same\n');
    });

    /** Checks a process of this host as a node with arm64 would. */
    async function expectRefusedOnArm64(command: string, reason: string) {
      const pids = [Number(hostPidOf(command))];
      await prepareTransfersForStop(pids);
      const { arch } = process;
      Object.defineProperty(process, 'arch', { value: 'arm64' });
      await expect(
        prepareTransfersForStop(pids).finally(() => Object.defineProperty(process, 'arch', { value: arch })),
      ).rejects.toThrow(reason);
    }

    test('neither stops nor freezes a static program on arm64', async () => {
      const task = await startWaiting("busybox sh -c ': >ready; until [ -e go ]; do sleep 0.1; done' arm64");
      await expectRefusedOnArm64('busybox sh -c .* arm64', 'not x86-64');
      await finish(task);
    });

    test('neither stops nor freezes a program that waits for several I/O events on arm64', async () => {
      const task = await startWaiting('cc -pthread ../unusual-calls.c; ./a.out events');
      const call = `/proc/${hostPidOf('./a.out events')}/syscall`;
      await drvm.until(() => readFileSync(call, 'utf8').startsWith(`${IO_GETEVENTS} `), SLOW_MS);
      await expectRefusedOnArm64('./a.out events', 'waits in io_getevents');
      expect(await finish(task)).toBe('same\n');
    });

    test('finishes transfers with wrappers alone, as on arm64', () => {
      const native = join(import.meta.dirname, '../../libs/dvos/native');
      const script = join(import.meta.dirname, 'wrapped-transfers.sh');
      const output = execFileSync('unshare', ['-m', 'sh', script, native, GUESTS], { encoding: 'utf8' });
      expect(output).toBe('same\n'.repeat(5));
    });

    labTest('fills the buffers of long reads of random bytes', async () => {
      const commands = [
        ...['call', 'read', 'preadv'].map((name) => `cc ../../unusual-calls.c; ./a.out random-${name}`),
        'cc -static -pthread ../../unusual-calls.c; ./a.out random-pread',
      ];
      expect(await outputAfterPauses(commands)).toBe('same\n'.repeat(commands.length));
    });

    /** Moves the task, tells it so, and waits for its response. */
    async function startMoved(name, response, build = UNUSUAL) {
      const task = await startWaiting(`${build}; exec ./a.out ${name}`);
      await move(task.pid);
      writeFileSync(inHome(task.folder, 'moved'), '');
      await drvm.until(() => existsSync(inHome(task.folder, response)), SLOW_MS);
      return task;
    }

    labTest('keeps the CPU time in code that a static program loads between two moves', async () => {
      const task = await startMoved('late-code', 'loaded');
      await move(task.pid, 'node1');
      expect(await finish(task)).toBe('same\n');
    });

    test.each(scaled({ ci: ['cc'], lab: ['cc', 'cc -static'] }))(
      'gives a process none of the time of an earlier one with its pid: %s',
      async (cc) => {
        const task = await startMoved('reused-pid', 'reaped', `${cc} -pthread ../unusual-calls.c`);
        const hostPid = hostPidOf('./a.out reused-pid');
        const last = Number(readFileSync(inHome(task.folder, 'pid'), 'utf8')) - 1;
        execFileSync('nsenter', [
          '-t',
          hostPid,
          '-p',
          'sh',
          '-c',
          `echo ${last} >/proc/sys/kernel/ns_last_pid`,
        ]);
        expect(await finish(task)).toBe('same\n');
      },
    );

    test.each(
      [
        ['writable-code', /a.out would count its CPU time from zero again, because .* cannot be patched/],
        ['wait4', /a.out would count .* the wait4 of its C library cannot be patched/],
        ['no-descriptor', /a.out waits in recvfrom/],
        ['no-addresses', /from zero again, because it is at its limit of address space/],
      ].slice(0, scaled({ ci: 2, lab: 4 })),
    )('keeps a static program in place, and says why: %s', (name, reason) =>
      expectStays(`${UNUSUAL}; ./a.out ${name}`, reason, /^same\n$/),
    );

    test('keeps a static program that reads its CPU time from /proc in place, unless its owner allows the move', async () => {
      const script = (variable) => `cc -static ../proc-time.c; ${variable} ./a.out`;
      await expectStays(script(''), /read that from \/proc \(DRVS_ALLOW_CPU_TIME_RESET=1 in/, /^same\n$/);
      const task = await startWaiting(script('DRVS_ALLOW_CPU_TIME_RESET=1'));
      await move(task.pid);
      expect(await finish(task)).toBe('same\n');
    });

    test.each([
      ['a static program', 'cc -static -DFROM_PARTS ../proc-time.c; ./a.out stat'],
      ['a musl program', 'musl-gcc -DFROM_ROOT ../proc-time.c; ./a.out'],
    ])('keeps %s that builds that path from parts in place', async (_, script) => {
      const task = await startWaiting(script);
      await expect(move(task.pid)).rejects.toThrow('can read that from /proc');
      expect(await finish(task)).toBe('same\n');
    });

    labTest('keeps a static program with such a file of /proc open in place', () =>
      expectStays(
        `busybox sh -c 'exec 3</proc/$$/schedstat; : >ready; until [ -e go ]; do sleep 0.1; done; echo done'`,
        /can read that from \/proc/,
        /^done\n$/,
      ),
    );

    test('neither moves nor freezes a task that waits in a call which cannot be finished', async () => {
      const [task, locker] = [await startWaiting(`${UNUSUAL}; ./a.out recvmsg`), await startLocker()];
      const reason = 'its program a.out waits in recvmsg, which a pause could cut short';
      await expect(move(task.pid)).rejects.toThrow(reason);
      await expect(move(locker.pid)).rejects.toThrow(`task ${task.pid} cannot be frozen: ${reason}`);
      await finish(locker);
      expect(await finish(task)).toBe('same\n');
    });

    labTestWith('go')(
      'keeps those of a Go program that listens',
      async () => {
        execFileSync('go', ['build', '-o', inHome('listener'), join(GUESTS, 'listener.go')], {
          env: { ...process.env, CGO_ENABLED: '0' },
        });
        // Go's own signal for preemption can end the write early on a busy host.
        expect(await outputAfterPauses(['GODEBUG=asyncpreemptoff=1 ../../listener'])).toBe('same\n');
      },
      SLOW_MS,
    );

    test.each(['cc', 'cc -static'])('lets an alarm during the pause end a blocked write: %s', async (cc) => {
      const task = await startWaiting(`${cc} ../alarmed-write.c; ./a.out`);
      for (let round = 0; round < scaled({ ci: 1, lab: 20 }); round++)
        for (const node of ['node2', 'node1']) await move(task.pid, node);
      expect(await finish(task)).toBe('done\n');
    });

    test.each([
      ['its own allocator in LD_PRELOAD', `cc ${BUILD}; LD_PRELOAD=libjemalloc.so.2 ./program go`],
      [
        'an empty environment',
        `cc -O2 -D_FORTIFY_SOURCE=2 -D_FILE_OFFSET_BITS=64 ${BUILD}; env -i ./program go`,
      ],
    ])('is kept for a program with %s', async (_, script) => {
      const task = await startWaiting(script);
      await move(task.pid);
      expect(await finish(task)).toBe('same\n');
    });

    labTest.each([
      ['AddressSanitizer', `cc -fsanitize=address,undefined ${BUILD}; ./program`],
      ['a static AddressSanitizer', `cc -fsanitize=address -static-libasan ${BUILD}; ./program`],
      ['ThreadSanitizer', `cc -fsanitize=thread ${BUILD}; setarch -R ./program`],
      [
        'a library with its own `times` and `send`',
        `echo 'int send; int times(int a, int b) { return ++send * a * b; }' | cc -shared -fPIC -xc - -o own.so
        echo 'int times(int, int); int main() { return times(6, 7) != 42; }' | cc -xc - -xnone ./own.so; ./a.out; echo same`,
      ],
      ['gdb', `cc ${BUILD}; gdb -batch-silent -ex 'break main' -ex run -ex continue ./program`],
      ['Valgrind', `cc ${BUILD}; valgrind -q ./program`],
      ['fakeroot', `cc ${BUILD}; fakeroot sh -ec '[ $(stat -c %u program) = 0 ]; ./program'`],
    ])('does not disturb a program under %s', async (_, script) => {
      const { pid } = await start(`grep -q identity.so /proc/self/maps; ${script}`);
      expect(await drvm.outputOf(pid)).toMatchObject({ stdout: 'same\n' });
    });

    test('keeps a static program with a file open for update in place', () =>
      expectStays(`cc -static ${BUILD}; ./program go`, /program has \/tmp\/same-file-\w+ open/, /^same\n$/));

    labTest('keeps a Go program with such a file in place', () =>
      expectStays(
        `{ head -c 999999 /dev/zero; : >ready; until [ -e go ]; do sleep 0.1; done; } |
          age -r $(age-keygen 2>/dev/null | age-keygen -y) 3<>/tmp/database >/dev/null; echo $?`,
        /age has \/tmp\/database open/,
        /^0\n$/,
      ),
    );

    test('keeps a walk with the C library’s fts in place', () =>
      expectStays(
        `PYTHONPATH=.. ${PYTHON} -c 'from harness import *
libc.fts_open((ctypes.c_char_p * 2)(b"/tmp"), 0x50, None); ready(); until(lambda: os.path.exists("go")); print("done")'`,
        /is walking a tree/,
        /^done\n$/,
      ));

    test('keeps a static program with only the top of a tree open in place', () =>
      expectStays(
        `mkdir /tmp/tree; : >/tmp/tree/file
        busybox find /tmp/tree -xdev -type f -print -exec sh -c ': >ready; until [ -e go ]; do sleep 0.1; done' ';'`,
        /busybox has \/tmp\/tree open/,
        /^\/tmp\/tree\/file\n$/,
      ));

    test('keeps BusyBox in place while it copies a file', () =>
      expectStays(
        `head -c 999999 /dev/zero >/tmp/source; mkfifo /tmp/target
        busybox cp /tmp/source /tmp/target & { head -c 1 >ready; until [ -e go ]; do sleep 0.1; done; cat >/dev/null; } </tmp/target; echo done`,
        /busybox is copying files/,
        /^done\n$/,
      ));

    test('recognizes a static program’s open folder after a restore', async () => {
      const task = await startWaiting(
        `mkdir tree; : >tree/file
        busybox find tree -xdev -type f -print -exec sh -c ': >ready; until [ -e go ]; do sleep 0.1; done' ';'`,
      );
      await move(task.pid);
      await expect(suspend()).rejects.toThrow(/busybox has \/home\/\S+\/tree open/);
      expect(await finish(task)).toBe('tree/file\n');
    });

    test('keeps a write-only nameless file in /tmp in place until it is linked', () =>
      expectStays(
        `PYTHONPATH=.. ${PYTHON} -c 'from harness import *
fd = os.open("/tmp", os.O_TMPFILE | os.O_WRONLY); ready(); until(lambda: os.path.exists("go"))
os.link(f"/proc/self/fd/{fd}", "/tmp/saved", src_dir_fd=fd)'; ls /tmp`,
        /in \/tmp that has no name yet/,
        /^saved$/m,
      ));

    test('keeps a walk of /usr in place', () =>
      expectStays(
        'tar -cC /usr/bin bash | { head -c 1 >ready; until [ -e go ]; do sleep 0.1; done; cat >/dev/null; }; echo done',
        /going through the files at \/usr\/bin/,
        /^done\n$/,
      ));

    test('moves a static program whose open file keeps its device', async () => {
      const task = await startWaiting(
        `busybox sh -c 'exec 3<>database; : >ready; until [ -e go ]; do sleep 0.1; done; echo done'`,
      );
      await move(task.pid);
      expect(await finish(task)).toBe('done\n');
    });

    labDescribe('turned off', () => {
      beforeAll(() =>
        Promise.all([0, 1].map((at) => drvm.restartAgent(at, { DRVS_SKIP_REPAIRS: 'identity,zombies' }))),
      );

      test.each([
        ['second_connection', /has \/(tmp|dev\/shm)\/\S+ open, and may not recognize/],
        ['copy', /cp is copying files/],
        ['child', /may not recognize its child processes/],
        ['cpu_limit', /has a CPU time limit/],
        ['zombies', /owner of process \d+ \(sh\) was "1000/],
      ])('leaves the case %s in place and unharmed', (name, reason) =>
        expectStays(`${PYTHON} ../identity.py . ${name}`, reason, /^ready\n\w+: ok\n$/),
      );
    });
  });
});
