// A DRVM of its own on node4, with tasks that cannot be saved beside one that can.
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { constants } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { readTaskJournal } from '../../../libs/dvos/src/supervisor/state/task-journal.js';
import { putFile } from '../../support/drvm-files.js';
import { labTest } from '../../support/lab.js';
import { startTask } from '../../support/linux-stack.js';
import { describeWith } from '../../support/requirements.js';
import { ROOT, untilRunning, words } from '../../support/stack.js';
import { SLOW_MS, stack, until } from './lab.js';

const [x64Test, x64LabTest] = process.arch === 'x64' ? [test, labTest] : [test.skip, test.skip];

export function pinnedTests() {
  describeWith('numpy')('with pinned tasks', () => {
    let pool: string;
    const drvs = (command: string) => stack.drvs(...words(command));
    const rows = () => stack.list('drvms/mixed/processes');
    const rowOf = async (pid) => (await rows()).find((row) => row.pid === pid);
    const eventsOf = async (pid) =>
      (await stack.list('events?drvm=mixed&limit=500')).filter(({ data }) => data?.pid === pid);
    const isAlertFiring = async () =>
      (await stack.list('alerts?state=firing')).some(
        ({ rule, subject }) => rule === 'checkpoint-failed' && subject === 'drvm/fisica/mixed',
      );
    const numbersIn = (name) =>
      readFileSync(join(pool, `home/${name}.log`), 'utf8')
        .split('\n')
        .slice(0, -1)
        .map(Number);

    /** With `backlog`, CRIU refuses it. */
    async function count(name, options = [], more = {}) {
      const { pid } = await startTask(stack, 'mixed', ['python3', 'counter.py', name, ...options], more);
      await until(`${name} counts`, async () => numbersIn(name).length > 0);
      return pid;
    }

    async function expectUnharmed(name) {
      const before = numbersIn(name).length;
      await until(`${name} counts on`, async () => numbersIn(name).length > before);
      expect(numbersIn(name).filter((number, at) => number !== at + 1)).toEqual([]);
    }

    async function checkpointOf(pid) {
      const { records } = await readTaskJournal({ path: join(pool, 'state'), guard: (work) => work() });
      return join(pool, 'state/checkpoints', records.find((record) => record.pid === pid).suspended.id);
    }

    let free: number;
    let pinned: number;

    beforeAll(async () => {
      await stack.json(
        ...words(
          'drvm create mixed --tenant fisica --dvos linux --accounts shared --nodes node4 --cpu 0.5 --memory 512Mi',
        ),
      );
      pool = join(stack.data, 'pool/drvms', (await stack.rest('GET', 'drvms/mixed')).body.id);
      const counter = readFileSync(join(ROOT, 'test/e2e/programs/migration/counter.py'));
      await putFile(stack, 'mixed', '/home/counter.py', counter);
      [free, pinned] = await Promise.all([count('free'), count('pinned', ['backlog'])]);
    }, SLOW_MS);

    afterAll(async () => {
      await drvs('drvm delete mixed --yes');
      await drvs('node restore node4 --mode stay');
    }, SLOW_MS);

    test('says in `runs` and `logs` that memory killed a task, or a child of one that exited with 0', async () => {
      const hog = 'dd if=/dev/zero of=/dev/null bs=400M count=1 status=none';
      for (const [script, result] of [
        [`exec ${hog}`, 'SIGKILL (out of memory)'],
        [`${hog} | cat`, 'exit 0 (out of memory)'],
      ]) {
        const { pid } = await startTask(stack, 'mixed', ['sh', '-c', script]);
        expect((await drvs(`logs mixed ${pid} --follow`)).stderr).toContain('out of memory');
        await until(result, async () => (await drvs('runs mixed -n 1')).stdout.includes(result));
      }
    });

    test('a drain moves the other task and the primary, and names the one that turns out to be pinned', async () => {
      const { code, stdout, stderr } = await drvs('node drain node4');
      expect(code).toBe(1);
      expect(stdout + stderr).toMatch(new RegExp(`pid ${pinned} \\(python3 counter.py pinned`));
      const { nodes } = (await stack.rest('GET', 'drvms/mixed')).body;
      expect((await rowOf(free)).node).toBe(nodes.find(({ isHome }) => isHome).node);
      expect((await rowOf(free)).node).not.toBe('node4');
      expect(await rowOf(pinned)).toMatchObject({ node: 'node4', pinned: expect.any(String) });
      expect(nodes.reduce((sum, { memoryMiB }) => sum + memoryMiB, 0)).toBe(512);
      await Promise.all(['free', 'pinned'].map(expectUnharmed));
      await stack.json(...words('node restore node4 --mode stay'));
    });

    let restarting: number;

    test('checkpoints that never succeed show in `ps` and GraphQL, and raise an alert', async () => {
      restarting = await count('again', ['backlog'], { checkpointEverySeconds: 5, restart: true });
      const { checkpoints } = await until('one fails', async () => {
        const row = await rowOf(restarting);
        return row.checkpoints.failure && row;
      });
      expect(checkpoints).toMatchObject({ everySeconds: 5, lastAt: null });
      expect((await drvs('ps mixed')).stdout).toMatch(/again backlog +none, failing/);
      const query = '{ drvm(name: "mixed") { processes { checkpoints { lastAt failure } } } }';
      expect(JSON.stringify(await stack.graphql(query))).toMatch(/"lastAt":null,"failure":"/);
      await until('the alert fires', isAlertFiring);
    });

    test('`drvm suspend` names every pinned task with its node, and ends none', async () => {
      const { code, stderr } = await drvs('drvm suspend mixed');
      expect(code).toBe(1);
      expect(stderr).toContain(`process ${pinned} (python3 counter.py pinned backlog) on node4: `);
      expect(stderr).toContain(`process ${restarting} (`);
      await Promise.all(['free', 'pinned', 'again'].map(expectUnharmed));
    });

    async function up() {
      const port = new URL(stack.url).port;
      expect(await drvs(`up --detach --no-portal --port ${port} --data ${stack.data}`)).toMatchObject({
        code: 0,
      });
    }

    test('`down` names the pinned tasks and ends none, and the next `up` takes them over', async () => {
      const refused = await drvs(`down --data ${stack.data}`);
      expect(refused.code).toBe(1);
      expect(refused.stderr).toContain(`process ${pinned} (python3 counter.py pinned backlog) on node4: `);
      await up();
      await untilRunning(stack, 'mixed');
      await Promise.all(['free', 'pinned', 'again'].map(expectUnharmed));
    });

    labTest('`down --yes` ends the pinned tasks, and a damaged checkpoint costs only its task', async () => {
      const damaged = await count('damaged');
      const said = (await drvs(`down --yes --data ${stack.data}`)).stderr;
      expect(said).toContain(`process ${pinned} of mixed (python3 counter.py pinned backlog) on node4`);
      expect(said).toMatch(new RegExp(`process ${restarting} of mixed .* starts again at the next`));
      expect(said).toContain('mixed suspended with 2 processes');

      rmSync(join(await checkpointOf(damaged), 'index.json'));
      await up();
      await expectUnharmed('free');
      const has = (pid, kind, text) =>
        until(`${kind} of ${pid}`, async () =>
          (await eventsOf(pid)).some((event) => event.kind === kind && event.text.includes(text)),
        );
      await has(pinned, 'process.exited', 'suspension failed');
      await has(damaged, 'process.exited', 'damaged');
      await has(restarting, 'process.restarted', 'suspension failed');
      expect((await rows()).map(({ pid }) => pid).sort()).toEqual([free, restarting].sort());
    });

    labTest('the alert resolves with the first checkpoint that succeeds', async () => {
      await putFile(stack, 'mixed', '/home/again.accept', '');
      await until('one succeeds', async () => (await rowOf(restarting)).checkpoints.lastAt);
      await until('the alert resolves', async () => !(await isAlertFiring()));
    });

    x64LabTest(
      'a task from a CPU with a smaller xsave area is not resumed, and the others resume without it',
      async () => {
        await stack.json(...words('drvm suspend mixed'));
        const path = join(await checkpointOf(restarting), 'index.json');
        const index = JSON.parse(readFileSync(path, 'utf8'));
        const xsave = { components: 3, bytes: 576 };
        writeFileSync(path, JSON.stringify({ ...index, profile: { ...index.profile, xsave } }));
        await stack.json(...words('drvm resume mixed'));
        await until('it waits', async () => /larger xsave area/.test((await rowOf(restarting)).command));
        await stack.json(...words('drvm suspend mixed'));
        await stack.json(...words(`drvm resume mixed --without ${restarting}`));
        await expectUnharmed('free');
        expect((await rows()).map(({ pid }) => pid)).toEqual([free]);
      },
    );

    x64Test('a task cannot enable AMX, which CRIU cannot save', async () => {
      const request =
        'import ctypes; ctypes.CDLL(None, use_errno=True).syscall(158, 0x1023, 18); print(ctypes.get_errno())';
      expect((await stack.drvs('run', 'mixed', 'python3', '-c', request)).stdout).toBe(
        `${constants.errno.EPERM}\n`,
      );
    });
  });
}
