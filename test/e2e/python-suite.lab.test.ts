// CPython's own tests of the operating system, each module once undisturbed and once under repeated moves.
import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { beforeAll, expect, jest, test } from '@jest/globals';
import { startTask } from '../support/linux-stack.js';
import { describeAsRoot, describeWith } from '../support/requirements.js';
import { SLOW_MS, setUpSite, stack } from './interactive/site.js';
import { createDrvm, type Drvm, print, tally, textOf } from './sessions/drvm.js';

const ALL_MODULES = `epoll fcntl fileio file_eintr fork1 glob io mailbox mmap openpty os pathlib poll popen posix pty
  resource select selectors shutil signal socket subprocess tempfile threading time wait3 wait4`;
const MODULES = (process.env.PYTHON_MODULES ?? ALL_MODULES).split(/[\s,]+/);
/** The moves are spread over the time that the undisturbed run took. */
const MOVES = Number(process.env.PYTHON_MOVES ?? 10);
/** Cases that notice what docs/using/migration.md says a move changes, each with the failure that this causes. */
const DOCUMENTED = [
  // An edge-triggered epoll set reports its ready descriptors again.
  [/\.TestEPoll\.test_control_and_wait$/, /\] is not false/],
  // A relative timeout counts again.
  [/SelectorTestCase\.test_timeout$/, /dt <= 2\.0, dt\)\n.*: ([2-9]|\d\d)\./],
  // An unread UDP datagram is lost.
  [/test_socket\.\w*UDP\w*\./, /TimeoutError: timed out/],
];
const HANG_MS = 400_000;
jest.setTimeout(SLOW_MS);

async function runModule(drvm: Drvm, module: string, moveEveryMs?: number) {
  const name = `${moveEveryMs ? 'moved' : 'plain'}-${module}`;
  const folder = drvm.makeFolder(name);
  if (moveEveryMs) writeFileSync(`${folder}/repeat`, '');
  const line = `cd ${name}; exec /usr/bin/python3 /home/python-module.py test_${module}`;
  const { pid } = await startTask(stack, drvm.name, ['sh', '-c', line]);
  const deadline = Date.now() + HANG_MS;
  const isRunning = async () =>
    Date.now() < deadline && (await drvm.tasks()).some((task) => task.pid === pid);
  while (!existsSync(`${folder}/started`) && (await isRunning())) await sleep(20);
  const began = Date.now();
  const refusals = [];
  let moves = 0;
  for (; await isRunning(); await sleep(moveEveryMs ?? 100)) {
    if (!moveEveryMs) continue;
    // The task may have ended since the check.
    const refusal = await drvm.move(pid).catch(String);
    if (!refusal) moves++;
    else if (!existsSync(`${folder}/results.json`)) refusals.push(refusal);
    if (moves + refusals.length === MOVES) rmSync(`${folder}/repeat`, { force: true });
  }
  const ms = Date.now() - began;
  await drvm.kill(pid);
  const ending = await drvm.ending(pid, 30);
  if (ending?.exitCode !== 0) {
    const output = (await stack.printed(drvm.name, pid)).slice(-1_000);
    const text = [`${name} ended after ${ms} ms: ${JSON.stringify(ending)}`, ...tally(refusals), output].join(
      '\n',
    );
    print(text);
    throw new Error(text);
  }
  return { cases: JSON.parse(textOf(`${folder}/results.json`)), ms, moves, refusals };
}

describeAsRoot("Python's test suite", () => {
  describeWith('ssh', 'python-testsuite')('under repeated moves', () => {
    let drvm: Drvm;
    let allMoves = 0;
    setUpSite();
    beforeAll(async () => {
      drvm = await createDrvm('python');
      // A node's first move prepares CRIU, which takes longer than a short module.
      const { pid } = await startTask(stack, drvm.name, ['sleep', 'infinity']);
      expect(await drvm.move(pid)).toBeUndefined();
      await drvm.kill(pid);
    });

    test.each(MODULES)('passes the same cases of test_%s', async (module) => {
      const plain = await runModule(drvm, module);
      const { cases, moves, refusals } = await runModule(drvm, module, plain.ms / MOVES);
      const passing = Object.keys(plain.cases).filter((name) => plain.cases[name].outcome === 'passed');
      const changed = passing.filter((name) => cases[name]?.outcome !== 'passed');
      const harmed = changed.filter(
        (name) => !DOCUMENTED.some(([id, failure]) => id.test(name) && failure.test(cases[name]?.detail)),
      );
      allMoves += moves;
      print(
        `test_${module}: ${passing.length} cases, ${changed.length} changed, ${harmed.length} harmed; ${moves} moves, ${refusals.length} refused`,
      );
      for (const line of tally(refusals)) print(line);
      for (const name of harmed) print(`  HARMED ${name}: ${cases[name]?.detail ?? 'not run'}`);
      expect(passing.length).toBeGreaterThan(0);
      expect(harmed).toEqual([]);
    });

    test('has moved once per module on average', () => {
      expect(allMoves).toBeGreaterThanOrEqual(MODULES.length);
    });
  });
});
