import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { setTimeout as delay } from 'node:timers/promises';
import { afterEach, beforeAll, describe, expect, jest, test } from '@jest/globals';
import { initProgramFolder } from '../../libs/dvos/src/supervisor/host/init-program.js';
import { OUTPUT_WINDOW_BYTES } from '../../libs/dvos/src/supervisor/init/session.js';
import { describeWith } from '../support/requirements.js';
import { endInitTasks, InitTask } from './init-task.js';

jest.setTimeout(120_000);
const MIB = 1024 * 1024;
const run = async (...args: Parameters<typeof InitTask.start>) => (await InitTask.start(...args)).result();
const hasEvent = (task: InitTask, event: object) =>
  task.until(() => task.events.some((other) => JSON.stringify(other) === JSON.stringify(event)));

describeWith('cc')('the init of a task', () => {
  beforeAll(async () => void (await initProgramFolder()), 400_000);
  afterEach(endInitTasks);

  describe('starts a command', () => {
    test('with its arguments, environment and directory, in a session of its own', async () => {
      const script =
        'echo "$1|$X|$PWD"; echo error >&2; cut -d" " -f5,6 /proc/$$/stat | sed "s/$$/own/g"; ls /proc/self/fd; exit 3';
      expect(await run({ argv: ['sh', '-c', script, 'sh', 'a ü'], env: { X: 'x=\n' }, cwd: '/usr' })).toEqual(
        {
          exitCode: 3,
          stdout: 'a ü|x=\n|/usr\nown own\n0\n1\n2\n3\n',
          stderr: 'error\n',
        },
      );
    });

    test.each([
      [{ argv: ['no-such-program'] }, 127, 'no-such-program: command not found', 2],
      [{ argv: ['/etc/passwd'] }, 126, '/etc/passwd: Permission denied', 13],
      [
        { argv: ['true'], cwd: '/none' },
        126,
        'cannot enter the directory /none: No such file or directory',
        2,
      ],
    ])('or says why it cannot: %j', async (command, exitCode, message, errno) => {
      const task = await InitTask.start(command);
      expect(await task.result()).toEqual({ exitCode, stdout: '', stderr: `drvs: ${message}\n` });
      expect(task.events).toContainEqual({ errno });
    });

    test('with no signal blocked or ignored, and as the first choice of the OOM killer', async () => {
      const { stdout } = await run({
        argv: ['grep', '-hE', '^(SigBlk|SigIgn|[0-9]+$)', '/proc/self/status', '/proc/self/oom_score_adj'],
      });
      expect(stdout).toMatch(/^SigBlk:\t0+\nSigIgn:\t0+\n1000\n$/);
    });
  });

  describe('relays streams', () => {
    test('unchanged while connections break and the primary moves', async () => {
      const input = randomBytes(6 * MIB);
      const task = await InitTask.start({ argv: ['cat'] });
      const written = task.write(input).then(() => task.session.endInput());
      for (let step = 1; step < 12; step++) {
        await task.until(
          () => task.output.stdout.reduce((sum, { length }) => sum + length, 0) >= step * 400_000,
        );
        if (step % 3 === 0) task.disconnect();
        else if (step % 3 === 1) task.replaceSession({ keepsState: true });
        else await task.detach().then(() => task.listen());
      }
      await written;
      expect((await task.exit).exitCode).toBe(0);
      expect(task.bytes().equals(input)).toBe(true);
    });

    test('and blocks a writer whose output is paused, but neither signals nor a detach', async () => {
      const task = await InitTask.start('read go; head -c 4000000 /dev/zero; touch done');
      task.session.pauseOutput(true);
      await task.write('\n');
      await task.until(() => task.bytes().length >= OUTPUT_WINDOW_BYTES);
      await task.detach();
      task.listen();
      task.session.signal(19);
      await hasEvent(task, { isStopped: true });
      expect(task.bytes().length).toBe(OUTPUT_WINDOW_BYTES);
      expect(existsSync(join(task.folder, 'done'))).toBe(false);
      task.session.signal(18);
      await hasEvent(task, { isStopped: false });
      task.session.pauseOutput(false);
      expect((await task.exit).exitCode).toBe(0);
      expect(task.bytes().length).toBe(4_000_000);
    });

    test('and ends a writer with SIGPIPE when the reader closes', async () => {
      const task = await InitTask.start({ argv: ['yes'] });
      await task.shows('y');
      task.session.closeOutput('stdout');
      expect(await task.exit).toMatchObject({ exitCode: 141, signal: 'SIGPIPE' });
    });

    test('and discards input that nothing reads', async () => {
      const task = await InitTask.start('exec sleep 1000 <&-');
      await task.write(Buffer.alloc(2 * MIB));
      expect(task.session.isInputClosed).toBe(true);
      task.session.signal(15);
      expect((await task.exit).signal).toBe('SIGTERM');
    });

    test('once each to a new session: what was acknowledged, only stored, or lost with the old one', async () => {
      let task: InitTask;
      const log = {
        get end() {
          return task.bytes().length;
        },
        storeNow() {},
      };
      task = await InitTask.start({ argv: ['cat'] }, { log, resumesOutput: (offset) => log.end - offset });
      for (const word of ['acknowledged ', 'stored ', 'lost ']) {
        await task.write(word);
        await task.shows(word);
        task.session.outputStored('acknowledged '.length);
      }
      task.output.stdout.pop();
      task.replaceSession({ keepsState: false });
      await task.write('new');
      task.session.endInput();
      expect((await task.result()).stdout).toBe('acknowledged stored lost new');
    });

    test('to a new session after a failover, which learns the state again', async () => {
      const task = await InitTask.start('read a; echo $a; read b; seq 200000; exit 4');
      await task.write('one\n');
      await task.shows('one');
      task.replaceSession({ keepsState: false });
      task.session.start({ argv: ['false'], env: {}, cwd: '/', stdin: false });
      await hasEvent(task, { isStarted: true, inputOffset: 4 });
      await task.write('\n');
      const { exitCode, stdout } = await task.result();
      expect(exitCode).toBe(4);
      const numbers = Array.from({ length: 200_000 }, (_, index) => `${index + 1}\n`).join('');
      // Output whose acknowledgment was lost with the old primary is sent again.
      expect(stdout.replace(/^(one\n){1,2}/, '') === numbers).toBe(true);
    });
  });

  describe('gives a terminal', () => {
    test('to a console, with its size, Ctrl-C and hangup', async () => {
      const script =
        'trap "echo interrupted" INT; stty size; read a; stty size; read b; while :; do read c; done';
      const task = await InitTask.start({ argv: ['sh', '-c', script], terminal: { rows: 30, columns: 100 } });
      await task.shows('30 100\r\n');
      task.session.resize(40, 120);
      await task.write('typed\r');
      await task.shows('typed\r\n40 120\r\n');
      await task.write('\x03\r');
      await task.shows('interrupted');
      task.session.hangUp();
      expect((await task.exit).signal).toBe('SIGHUP');
    });

    test('to the chosen streams of a run, without echo or translation, and with a lasting end of input', async () => {
      const script = 'for n in 0 1 2; do test -t $n && echo $n; done; cat; cat; echo error >&2';
      const task = await InitTask.start({ argv: ['sh', '-c', script], terminals: ['stdin', 'stdout'] });
      await task.write('a\x03\x7f\r\nno newline');
      task.session.endInput();
      expect(await task.result()).toEqual({
        exitCode: 0,
        stdout: '0\n1\na\x03\x7f\r\nno newline',
        stderr: 'error\n',
      });
    });
  });

  test('ends with its command, although another process holds the output open', async () => {
    expect(await run('sleep 1000 & echo last')).toEqual({ exitCode: 0, stdout: 'last\n', stderr: '' });
  });

  describe('connects to a port', () => {
    async function listening(serve: (socket: Socket) => void) {
      const server = createServer({ allowHalfOpen: true }, serve).listen(0, '127.0.0.1').unref();
      await once(server, 'listening');
      return { port: (server.address() as AddressInfo).port, [Symbol.dispose]: () => server.close() };
    }

    test('in both directions, through a detach and beside a stalled connection', async () => {
      using echo = await listening((socket) => socket.on('error', () => {}).pipe(socket));
      const task = await InitTask.start({ argv: ['cat'] });
      const stalled = await task.session.connect(echo.port);
      stalled.write(Buffer.alloc(32 * MIB));
      const connection = await task.session.connect(echo.port, ['no address', '127.0.0.1']);
      const sent = randomBytes(2 * MIB);
      connection.end(sent);
      await task.detach();
      task.listen();
      expect((await buffer(connection)).equals(sent)).toBe(true);
      expect(stalled.readableLength).toBeLessThan(MIB);
    });

    /** A server that sends so many bytes, and exits. */
    async function servedOnce(bytes) {
      const server = `$| = 1; $s = IO::Socket::INET->new(LocalAddr => "127.0.0.1", Listen => 1); print $s->sockport, "\\n";
        print { $s->accept } "x" x ${bytes}`;
      const task = await InitTask.start(`perl -MIO::Socket::INET -e '${server}'; echo sent`);
      await task.shows('\n');
      void task.exit.then(() => task.session.connections.close());
      return { task, connection: await task.session.connect(Number(task.bytes())) };
    }

    test.each([0, 6, 3 * MIB])('and delivers the last %i bytes of a server that exits', async (bytes) => {
      const { task, connection } = await servedOnce(bytes);
      await delay(1_000);
      expect((await buffer(connection)).length).toBe(bytes);
      expect((await task.exit).exitCode).toBe(0);
    });

    test('and resets a connection that is not read when the task is killed', async () => {
      const { task, connection } = await servedOnce(6);
      await task.shows('sent');
      task.session.signal(9);
      await task.exit;
      await expect(buffer(connection)).rejects.toThrow('closed inside the task');
    }, 20_000);

    test('and exits while a connection to a server outside the task stays open', async () => {
      using silent = await listening((socket) => socket.on('error', () => {}));
      const task = await InitTask.start({ argv: ['cat'] });
      await task.session.connect(silent.port);
      task.session.endInput();
      expect((await task.exit).exitCode).toBe(0);
    }, 20_000);

    test('or reports that nothing listens there', async () => {
      using echo = await listening((socket) => socket.end());
      const task = await InitTask.start({ argv: ['cat'] });
      await expect(task.session.connect(echo.port, ['127.0.0.2'])).rejects.toThrow(
        'nothing in the task listens',
      );
    });
  });

  describeWith('user-namespaces')('as pid 1', () => {
    test('survives signals from its task, reaps orphans, and stops and kills every process', async () => {
      const script = `for signal in KILL STOP TERM INT SEGV; do kill -s $signal 1; done
        orphan=$(sh -c 'true & echo $!'); while kill -0 $orphan 2>/dev/null; do sleep 0.05; done
        setsid sleep 1000 & echo ready; wait`;
      const task = await InitTask.start(script, { isPidOne: true });
      await task.shows('ready');
      task.session.signal(19);
      await hasEvent(task, { isStopped: true });
      task.session.signal(9);
      expect((await task.exit).exitCode).toBe(137);
    });

    test('does not wait for a daemon that writes without end', async () => {
      const task = await InitTask.start('setsid sh -c "while echo x; do sleep 0.01; done" & read go', {
        isPidOne: true,
      });
      await task.shows('x');
      await task.write('\n');
      expect((await task.exit).exitCode).toBe(0);
    });
  });
});
