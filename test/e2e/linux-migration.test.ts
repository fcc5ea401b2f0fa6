import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmdirSync,
  rmSync,
  statSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, it, jest } from '@jest/globals';
import { readTaskJournal } from '../../libs/dvos/src/supervisor/state/task-journal.js';
import { operate, putFile } from '../support/drvm-files.js';
import { labTest, labTestWith, scaled } from '../support/lab.js';
import { scopeOf } from '../support/linux-host.js';
import { startLinuxStack, startTask, supervisorPidOf } from '../support/linux-stack.js';
import { describeAsRoot, describeWith } from '../support/requirements.js';
import { eventually, ROOT, type Stack, untilNodesReport, words } from '../support/stack.js';
import { hostUpgradeTests } from './linux-migration/host-upgrade.js';
import { unchangedTests } from './linux-migration/unchanged.js';

const SLOW_MS = 900_000;
const GUESTS = join(ROOT, 'test/e2e/programs/migration');
const NODES = ['node1', 'node2', 'node3'];
const PYTHON = '/usr/bin/python3';
const KEEP_LOCK = join(import.meta.dirname, 'linux-migration/keep-lock.py');
jest.setTimeout(SLOW_MS);

describeAsRoot('The migration of linux tasks', () => {
  describeWith(
    'cc',
    'debian-sources',
    'numpy',
    'postgresql',
    'sqlite3',
    'vim',
  )('on three nodes', () => {
    let stack: Stack;
    let drvmId: string;

    const soon = <T>(what: string, condition: () => T | false | Promise<T | null | undefined | false>) =>
      eventually(what, async () => condition(), SLOW_MS / 3);
    const inPool = (...path: string[]) => join(stack.data, 'pool/drvms', drvmId, ...path);
    const touch = (name: string) => putFile(stack, 'lab', `/home/${name}`, '');
    const numbersIn = (name: string) =>
      readFileSync(inPool('home', name), 'utf8').split('\n').slice(0, -1).map(Number);
    const row = async (pid: number) => (await stack.rest('GET', `drvms/lab/processes/${pid}`)).body;
    const prints = (pid: number, text: string) =>
      soon(`task ${pid} prints ${text}`, async () => (await stack.printed('lab', pid)).includes(text));
    const ending = (pid: number) =>
      soon(`task ${pid} ends`, async () => {
        const { body } = await stack.rest('GET', `drvms/lab/processes/${pid}/wait`);
        return typeof body.exitCode === 'number' && body;
      });
    const events = async (pid: number) =>
      (await stack.list('events?limit=500')).filter(({ data }) => data?.pid === pid);

    const start = async (node: string, argv: string[], more = {}): Promise<number> =>
      (await startTask(stack, 'lab', argv, { node, ...more })).pid;

    const tryMove = (pid: number, to: string) =>
      operate(stack, 'POST', `drvms/lab/processes/${pid}/migrate`, { to });
    async function move(pid: number, to: string): Promise<void> {
      expect(await tryMove(pid, to)).toMatchObject({ error: null, state: 'succeeded', result: { pid, to } });
      expect(await row(pid)).toMatchObject({ node: to, state: 'running' });
    }

    async function startCounter(
      node: string,
      name: string,
      options: string[] = [],
      more = {},
    ): Promise<number> {
      const pid = await start(node, [PYTHON, 'counter.py', name, ...options], more);
      await soon(`${name} counts`, () => numbersIn(`${name}.log`).length > 0);
      return pid;
    }

    /** No number is missing or repeated. */
    async function expectOneRun(pid: number, name: string): Promise<void> {
      await touch(`${name}.end`);
      expect(await ending(pid)).toMatchObject({ exitCode: 0 });
      const numbers = numbersIn(`${name}.log`);
      expect(numbers).toEqual(numbers.map((_, index) => index + 1));
      expect(await stack.printed('lab', pid)).toContain(`counted to ${numbers.length}\n`);
    }

    const killSupervisor = (node: string) => process.kill(supervisorPidOf(stack, node, drvmId), 'SIGKILL');

    /** It runs a task again, and the API knows that. */
    const isBack = (node: string) =>
      soon(`${node} is back`, async () => {
        const { exitCode } = await ending(await start(node, ['true']));
        const { state } = (await stack.rest('GET', 'drvms/lab')).body;
        return exitCode === 0 && state === 'running';
      });

    const checkpointFolders = () =>
      readdirSync('/dev/shm')
        .filter((name) => name.endsWith(drvmId))
        .flatMap((name) => readdirSync(join('/dev/shm', name)).map((id) => join('/dev/shm', name, id)));

    /** Starts a move from node2 to node3, and stops it while the target restores: the test keeps the task's file lock. */
    async function parkMove(name: string) {
      const pid = await startCounter('node2', name, ['lock']);
      const path = inPool('home', `${name}.lock`);
      const holder = spawn(PYTHON, [KEEP_LOCK, path], { stdio: ['pipe', 'pipe', 'inherit'] });
      await once(holder.stdout, 'readable');
      expect(String(holder.stdout.read())).toBe('held\n');
      const { body } = await stack.rest('POST', `drvms/lab/processes/${pid}/migrate`, { to: 'node3' });
      expect(body).toEqual({ ...body, kind: 'process.migrate' });
      const ended = async () => {
        const operation = (await stack.rest('GET', `operations/${body.id}`)).body;
        return operation.endedAt && operation;
      };
      const waiter = new RegExp(`->.*:${statSync(path).ino} `);
      const isWaiting = () => waiter.test(readFileSync('/proc/locks', 'utf8'));
      expect(await soon('the target waits for the lock', () => isWaiting() || ended())).toBe(true);
      return { pid, unlock: () => holder.stdin.end(), outcome: () => soon('the move ends', ended) };
    }

    /**
     * Starts a move, and returns when the task is saved and not yet restored: the target's agent is stopped while
     * the source's saves.
     */
    async function pauseMove(pid: number, to: string) {
      const target = (await stack.parts()).find(({ name }) => name === to)!.pid!;
      const moving = tryMove(pid, to);
      // A node's first move begins with a probe of CRIU, which has a dump of its own.
      const has = (file: string) =>
        checkpointFolders().some((path) => !path.endsWith('/probe') && existsSync(join(path, file)));
      while (!has('dump.begun')) await sleep(1);
      process.kill(target, 'SIGSTOP');
      while (!has('images/state')) await sleep(1);
      return () => {
        process.kill(target, 'SIGCONT');
        return moving;
      };
    }

    const runFolders = () =>
      NODES.map((node) => join('/run/drvs', scopeOf(node, join(stack.data, 'nodes', node))));

    beforeAll(async () => {
      stack = await startLinuxStack(NODES.length);
      // As on stock Debian and Ubuntu.
      for (const folder of runFolders()) {
        mkdirSync(folder, { recursive: true });
        execFileSync('mount', ['-t', 'tmpfs', '-o', 'noexec,nosuid,nodev,mode=711', 'tmpfs', folder]);
      }
      await stack.json(
        ...words(
          `drvm create lab --tenant fisica --dvos linux --accounts shared --nodes ${NODES} --cpu 1.9 --memory 1920Mi`,
        ),
      );
      drvmId = (await stack.rest('GET', 'drvms/lab')).body.id;
      for (const name of readdirSync(GUESTS))
        await putFile(stack, 'lab', `/home/${name}`, readFileSync(join(GUESTS, name)));
    }, SLOW_MS);

    afterAll(async () => {
      const folders = stack ? runFolders() : [];
      await stack?.stop();
      for (const folder of folders) {
        execFileSync('umount', ['--lazy', folder]);
        rmdirSync(folder);
      }
    }, SLOW_MS);

    labTestWith(
      'numpy',
      'r',
      'sqlite3',
    )(
      'gives the same output as the host for NumPy, R, make with gcc and sqlite3, each moved between its stages',
      async () => {
        const commands = [
          [PYTHON, 'matrices.py'],
          ['/usr/bin/Rscript', 'regression.R'],
          ['/usr/bin/make', '-j3'],
          ['/usr/bin/sqlite3', 'ledger.db', '.read ledger.sql'],
        ];
        const env = { LANG: 'C.UTF-8', PATH: '/usr/bin:/bin' };
        const stages = [1, 2, 3, 4, 5];
        const cwd = mkdtempSync(join(tmpdir(), 'drvs-guests-'));
        cpSync(GUESTS, cwd, { recursive: true });
        for (const stage of stages) writeFileSync(join(cwd, `gate-${stage}`), '');
        const expected = commands.map(([program, ...args]) =>
          String(execFileSync(program!, args, { cwd, env, stdio: 'pipe' })),
        );
        rmSync(cwd, { recursive: true });

        const pids = await Promise.all(
          commands.map((command, index) => start(NODES[index % 3]!, command, { env })),
        );
        for (const stage of stages) {
          await Promise.all(
            pids.map(async (pid, index) => {
              await prints(pid, `stage ${stage}`);
              if (stage <= scaled({ ci: 2, lab: 5 })) await move(pid, NODES[(index + stage) % 3]!);
            }),
          );
          await touch(`gate-${stage}`);
        }

        for (const [index, pid] of pids.entries()) {
          expect(await ending(pid)).toMatchObject({ exitCode: 0 });
          const lines = (await stack.rest<string>('GET', `drvms/lab/processes/${pid}/output`)).body
            .trim()
            .split('\n');
          const pieces = lines.map((line) => JSON.parse(line)).filter(({ stream }) => stream === 'stdout');
          expect(expected[index]).toMatch(/\d\d/);
          expect(pieces.map(({ base64 }) => Buffer.from(base64, 'base64')).join('')).toBe(expected[index]);
        }
      },
    );

    it('keeps a TCP connection and /tmp while both ends move', async () => {
      const server = await start('node1', [PYTHON, 'stream.py']);
      await prints(server, '\n');
      const client = await start('node2', [PYTHON, 'stream.py', (await stack.printed('lab', server)).trim()]);
      await prints(client, 'connected');
      await move(client, 'node1');
      await Promise.all([move(server, 'node3'), move(client, 'node2')]);
      await touch('stream.end');
      expect([await ending(client), await ending(server)]).toMatchObject([{ exitCode: 0 }, { exitCode: 0 }]);
      expect(await stack.printed('lab', client)).toBe('connected\nintact\n');
    });

    describe('after an upgrade of its host, a task', () =>
      hostUpgradeTests({ stack: () => stack, prints, ending, start, move, touch }));

    describe('behaves as if it had only been slow:', () =>
      unchangedTests({
        stack: () => stack,
        soon,
        prints,
        ending,
        start,
        move,
        tryMove,
        pauseMove,
        touch,
        row,
        events,
        inPool,
      }));

    it('continues its tasks, a TCP connection, a lock and `on` after `down` and `up`', async () => {
      const counter = await startCounter('node3', 'asleep', ['lock']);
      rmSync(inPool('home/stream.end'), { force: true });
      const server = await start('node1', [PYTHON, 'stream.py']);
      await prints(server, '\n');
      const client = await start('node2', [PYTHON, 'stream.py', (await stack.printed('lab', server)).trim()]);
      const remote = 'echo early >&2; echo one; until [ -e stream.end ]; do sleep 0.1; done; echo two';
      const parent = await start('node1', ['sh', '-c', `on node2 sh -c '${remote}' | wc -l`]);
      await Promise.all([prints(client, 'connected'), prints(parent, 'early')]);
      const down = await stack.drvs('down', '--data', stack.data);
      expect(down.stderr).toContain('lab suspended with 5 processes');
      expect(checkpointFolders()).toEqual([]);
      const up = words(`up --detach --no-portal --port ${new URL(stack.url).port} --data ${stack.data}`);
      expect(await stack.drvs(...up)).toMatchObject({ code: 0 });
      // The first start had `--no-demo`.
      expect((await stack.rest('GET', 'tenants/demo')).status).toBe(404);
      await soon('it has resumed', async () => (await row(counter)).state === 'running');
      await touch('stream.end');
      for (const pid of [client, server, parent]) expect(await ending(pid)).toMatchObject({ exitCode: 0 });
      expect(await stack.printed('lab', client)).toBe('connected\nintact\n');
      expect(await stack.printed('lab', parent)).toBe('early\n2\n');
      await expectOneRun(counter, 'asleep');
    });

    labTest('moves a console with bash, a stopped job and an open editor', async () => {
      const opened = (
        await stack.rest('POST', 'drvms/lab/consoles', {
          node: 'node1',
          env: { TERM: 'xterm' },
          login: false,
        })
      ).body;
      const terminal = stack.spawn(['console', 'lab', '--attach', String(opened.console)]);
      const closed = once(terminal, 'close');
      let screen = '';
      terminal.stdout!.on('data', (bytes) => {
        screen += bytes;
      });
      terminal.stdin!.write('sleep 9999 & kill -STOP $!; disown; vim -u NONE -N note.txt; exit 7\n');
      await soon('the editor opens', () => screen.includes('[New]'));
      terminal.stdin!.write('ibefore');
      await soon('the editor shows the text', () => screen.includes('before'));
      await move(opened.pid, 'node2');
      terminal.stdin!.write(' and after\x1b:wq\n');
      expect(await closed).toEqual([7, null]);
      expect(readFileSync(inPool('home/note.txt'), 'utf8')).toBe('before and after\n');
    });

    labTest("pins a task that cannot be saved with CRIU's reason, until it can", async () => {
      const pid = await startCounter('node1', 'pinned', ['backlog']);
      const { error } = await tryMove(pid, 'node2');
      expect(error).toMatchObject({
        code: 'MigrationFailed',
        message: expect.stringMatching(/waits to be accepted.*in-flight connection/i),
      });
      expect(await row(pid)).toMatchObject({
        node: 'node1',
        state: 'running',
        pinned: expect.stringMatching(/in-flight/i),
      });
      await touch('pinned.accept');
      await prints(pid, 'accepted');
      await move(pid, 'node2');
      expect((await row(pid)).pinned ?? null).toBeNull();
      await expectOneRun(pid, 'pinned');
    });

    it('refuses a target without room before it freezes the task', async () => {
      const pids = await Promise.all([
        startCounter('node2', 'large', ['100']),
        startCounter('node3', 'other', ['380']),
      ]);
      expect((await tryMove(pids[0]!, 'node3')).error?.message).toMatch(/needs 1\d\d MiB.* free/);
      await Promise.all([expectOneRun(pids[0]!, 'large'), expectOneRun(pids[1]!, 'other')]);
    });

    labTest('completes a move during which both agents and the API are killed', async () => {
      const { pid, unlock, outcome } = await parkMove('agents');
      expect(
        (await stack.rest('POST', `drvms/lab/processes/${pid}/migrate`, { to: 'node1' })).body,
      ).toMatchObject({ code: 'MigrationUnderWay' });
      const parts = (await stack.parts()).filter(({ name }) => ['api', 'node2', 'node3'].includes(name));
      for (const part of parts) process.kill(part.pid!, 'SIGKILL');
      await soon('they are gone', () => parts.every((part) => !existsSync(`/proc/${part.pid}`)));
      unlock();
      await soon('every node reports', () => untilNodesReport(stack).then(() => true));
      expect(await outcome()).toMatchObject({ error: null, state: 'succeeded' });
      expect(await row(pid)).toMatchObject({ node: 'node3' });
      await expectOneRun(pid, 'agents');
    });

    labTest('ends a task that is killed during its move', async () => {
      const { pid, unlock, outcome } = await parkMove('killed');
      const counted = numbersIn('killed.log');
      await stack.rest('POST', `drvms/lab/processes/${pid}/kill`, { signal: 'SIGKILL' });
      expect((await outcome()).error?.message).toContain('exited');
      unlock();
      expect(await ending(pid)).toMatchObject({ exitCode: 137 });
      await soon('nothing is left', () => checkpointFolders().length === 0);
      expect(numbersIn('killed.log')).toEqual(counted);
    });

    labTest(
      'fails a move that an outside lock holds up, and runs the task again once it is free',
      async () => {
        const { pid, unlock, outcome } = await parkMove('stalled');
        expect((await outcome()).error.message).toMatch(/is paused in its migration.*one of its file locks/);
        unlock();
        await soon('it runs again', async () => (await row(pid)).state === 'running');
        expect((await row(pid)).node).toBe('node2');
        await expectOneRun(pid, 'stalled');
      },
    );

    it('restores a task at its source when the target dies', async () => {
      const { pid, unlock, outcome } = await parkMove('target');
      killSupervisor('node3');
      await soon(
        'the target has removed its copy',
        () => !checkpointFolders().some((path) => path.includes('node3')),
      );
      unlock();
      expect((await outcome()).error).toMatchObject({ code: 'MigrationFailed' });
      expect(await row(pid)).toMatchObject({ node: 'node2', state: 'running' });
      await expectOneRun(pid, 'target');
      await isBack('node3');
    });

    it('reports the loss of a task whose source dies, holds another until it may repeat its writes, and resumes a third with --restart, whose output appears once', async () => {
      const saved = await startCounter('node2', 'saved', [], { checkpointEverySeconds: 1 });
      // More than an init leaves unacknowledged.
      const rows = Array.from({ length: 100_000 }, (_, row) => `${row}\n`);
      const restarting = await start('node2', [PYTHON, 'printer.py', 'saved', String(rows.length)], {
        checkpointEverySeconds: 1,
        restart: true,
      });
      const options = words('run lab --node node2 --checkpoint-every 1s --restart');
      const attached = stack.drvs(...options, PYTHON, 'printer.py', 'saved', '0');
      const journal = () => readTaskJournal({ path: inPool('state'), guard: (work) => work() });
      const attachedPid = async () =>
        (await journal()).records.find(({ command }) => command.endsWith('printer.py saved 0'))?.pid;
      await soon('the attached run has started', attachedPid);
      const watched = await attachedPid();
      await prints(watched, 'before');
      const countingSince = Date.now();
      await soon('a checkpoint of its counting is on record', async () => {
        const { records } = await journal();
        return [saved, restarting, watched].every(
          (each) => records.find(({ pid }) => pid === each).checkpoints.last?.at > countingSince,
        );
      });
      await touch('saved.print');
      for (const each of [restarting, watched])
        for (const text of ['printed', '\nat ']) await prints(each, text);
      const { pid, unlock, outcome } = await parkMove('source');
      const counted = numbersIn('source.log');
      killSupervisor('node2');
      // The move has frozen the counter, which may not have written since its last checkpoint.
      utimesSync(inPool('home', 'saved.log'), new Date(), new Date());

      expect((await outcome()).error?.message).toContain('lost');
      unlock();
      expect(await ending(pid)).toMatchObject({ exitCode: 137 });
      const resumes = (task: number) =>
        soon(`${task} has resumed`, async () =>
          (await events(task)).some(({ text }) => text.includes('resumed on')),
        );
      await resumes(restarting);
      await soon('it is held', async () => (await row(saved)).checkpoints.held);
      const logged = numbersIn('saved.log');
      expect(logged).toEqual(logged.map((_, index) => index + 1));
      expect((await stack.drvs('ps', 'lab')).stderr).toMatch(
        new RegExp(`process ${saved} is held: /home/\\S+ has changed .* \`drvs kill lab ${saved} CONT\``),
      );
      expect(await stack.drvs(...words(`kill lab ${saved} CONT`))).toMatchObject({ code: 0 });
      await resumes(saved);
      await touch('saved.end');
      expect(await ending(saved)).toMatchObject({ exitCode: 0 });
      expect(await ending(restarting)).toMatchObject({ exitCode: 0 });
      const output = JSON.parse((await stack.drvs('logs', 'lab', String(restarting), '--json')).stdout);
      const text = output.stdout.replace(/^at \d{19}$/m, 'at TIME');
      expect(text === `before\n${rows.join('')}at TIME\nafter\n`).toBe(true);
      const [lost, notice] = output.stderr.replace('printed\n', '').split('drvs: ');
      expect(lost).toMatch(/^\d+\n$/);
      expect(notice).toMatch(new RegExp(`^the last ${lost.length} bytes of stdout are from a lost run.*\n$`));
      const { code, stderr } = await attached;
      expect([code === 0, stderr]).toEqual([false, expect.stringContaining('includes text of a lost run')]);

      // Appended lines are repeated from the checkpoint on; those written at an offset are overwritten.
      const [appended, overwritten] = [numbersIn('saved.log'), numbersIn('saved.data')];
      expect(appended.filter((number) => number === 1)).toHaveLength(1);
      expect(
        appended.filter((number, index) => index > 0 && number !== appended[index - 1]! + 1).length,
      ).toBeLessThanOrEqual(1);
      expect(overwritten).toEqual(overwritten.map((_, index) => index + 1));
      expect(numbersIn('source.log')).toEqual(counted);
      await soon(
        'no checkpoint is left',
        () => checkpointFolders().length + readdirSync(inPool('state/checkpoints')).length === 0,
      );
    });
  });
});
