// Builds, runs the static checks, then Jest and the simulator. The last line is `N passed, N failed`,
// followed by `, N skipped` if any were.
//
//   ./drvs test                    every package and the main flows (test/runner/quick.mjs)
//   ./drvs test --all              every file but the lab's, as in CI
//   ./drvs test --lab [PART…]      what is too long for CI, or some parts of it (test/runner/lab-parts.json),
//                                  without the files whose recorded pass is current
//   ./drvs test --lab --status     the record: what passed, failed, or is missing or stale
//   --since COMMIT                 in the lab, a pass at this commit or a later one is current
//   ./drvs test [--lab] -- PATH…   only these test files (nothing else is checked)
//   ./drvs test --changed          the files of `--all`, or of `--lab`, that the changes since HEAD or `--since` can affect
//   -t PATTERN                     only the tests whose names match; also after the paths
//   --no-check                     without types, lint and the rest of scripts/check.mjs
//   --json FILE                    Jest's results, too
import { spawn } from 'node:child_process';
import { glob, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { availableParallelism, constants, setPriority, tmpdir } from 'node:os';
import { basename, join, relative } from 'node:path';
import { parseArgs } from 'node:util';
import { affectedTests, changedFiles } from '../test/runner/affected.mjs';
import { isLabOnly, isResized, LAB_PARTS, partsOf, runsInLab } from '../test/runner/lab.mjs';
import { LabRecord } from '../test/runner/lab-record.mjs';
import { labStatus } from '../test/runner/lab-status.mjs';
import { isQuick, requirementsOf } from '../test/runner/quick.mjs';
import { RELEASES } from './releases.mjs';
import { allRequirements, installLine, installRequirements } from './test-setup.mjs';

const root = join(import.meta.dirname, '..');
/** More workers than this only wait for each other's databases. */
const WORKERS_MAX = 8;
/** Behind UTC, as many sites are: code that assumes UTC fails here. TEST_TZ names another zone. */
process.env.TZ = process.env.TEST_TZ ?? 'America/Argentina/Buenos_Aires';
/** Of the simulator of the protocols. */
const SEEDS = { quick: 4, all: 4, lab: 200 };
const SLOWEST_SHOWN = 15;
const FAILURE_LINES = 12;
/**
 * Tests often wait (for a database, for processes that start, for a node to be missed), so there are more workers than
 * processors. With twice as many, all tests take longer, and some too long.
 */
const WORKERS_PER_PROCESSOR = 1.5;
/** Afterwards, one at a time: emulated nodes miss their heartbeats unless they have the processors to themselves. */
const GUEST_FILES = /^test\/vm\//;
const SIMULATOR = 'scripts/sim.mjs';

let parsed;
try {
  parsed = parseArgs({
    args: process.argv.slice(2).filter((word) => word !== '--'),
    allowPositionals: true,
    options: {
      all: { type: 'boolean', default: false },
      lab: { type: 'boolean', default: false },
      changed: { type: 'boolean', default: false },
      status: { type: 'boolean', default: false },
      since: { type: 'string' },
      testNamePattern: { type: 'string', short: 't' },
      'no-check': { type: 'boolean', default: false },
      json: { type: 'string' },
    },
  });
} catch (error) {
  console.error(`error: ${error.message}`);
  process.exit(2);
}
const { values: options, positionals } = parsed;
/** With `--lab` and without `--`, a plain word names a part of the lab. */
const parts = positionals.filter((word) => options.lab && !process.argv.includes('--') && !/[./]/.test(word));
const paths = positionals.filter((word) => !parts.includes(word));
if (parts.some((part) => !Object.hasOwn(LAB_PARTS, part)) || (parts.length > 0 && paths.length > 0)) {
  console.error(
    `error: name either parts of the lab (${Object.keys(LAB_PARTS).join(', ')}), or files after --`,
  );
  process.exit(2);
}
const record = new LabRecord(root);
if (!options.lab && (options.status || (options.since !== undefined && !options.changed))) {
  console.error('error: --status needs --lab, and --since needs --lab or --changed');
  process.exit(2);
}
if (options.since !== undefined && !record.hasCommit(options.since)) {
  console.error(`error: this checkout has no commit ${options.since}; see git log`);
  process.exit(2);
}
const mode = options.lab ? 'lab' : options.all || options.changed || paths.length > 0 ? 'all' : 'quick';
const isQuickRun = mode === 'quick';
const nameFilter = options.testNamePattern;
process.env.TEST_LAB = options.lab ? '1' : '';
process.env.TEST_QUICK = isQuickRun ? '1' : '';

const running = new Set();
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) {
  process.on(signal, () => {
    for (const child of running) child.kill(signal);
    process.exitCode = 130;
    interrupted = true;
  });
}
let interrupted = false;

function run(command, args, { env = {}, isBackground = false } = {}) {
  return new Promise((resolve) => {
    const child = spawn(command, args, { cwd: root, env: { ...process.env, ...env }, stdio: 'inherit' });
    running.add(child);
    if (isBackground && child.pid) setPriority(child.pid, constants.priority.PRIORITY_LOW);
    child.on('error', (error) => {
      console.error(String(error));
      resolve(1);
    });
    child.on('close', (code) => {
      running.delete(child);
      resolve(code ?? 1);
    });
  });
}

const workersFor = (perProcessor) =>
  Math.max(1, Math.min(WORKERS_MAX, Math.round(availableParallelism() * perProcessor)));

/** Adds up Jest's results; a file that could not run at all counts as one failed test. */
function sum(results) {
  const broken = results.testResults.filter(
    (file) => file.status === 'failed' && file.assertionResults.length === 0,
  );
  return {
    passed: results.numPassedTests,
    failed: results.numFailedTests + broken.length,
    // Jest reports the tests that a filter leaves out as skipped.
    skipped: nameFilter ? 0 : results.numPendingTests,
  };
}

async function jest(name, args, folder) {
  if (interrupted) return { name, passed: 0, failed: 0, results: null };
  const output = join(folder, `${name}.json`);
  const code = await run(
    process.execPath,
    [
      '--disable-warning=ExperimentalWarning',
      join(root, 'node_modules/jest/bin/jest.js'),
      '--json',
      `--outputFile=${output}`,
      ...(isRecorded
        ? ['--reporters=default', `--reporters=${join(root, 'test/runner/lab-reporter.mjs')}`]
        : []),
      ...(nameFilter ? [`--testNamePattern=${nameFilter}`] : []),
      ...args,
    ],
    // For the workers and the processes that tests start, too.
    {
      env: {
        NODE_OPTIONS: '--disable-warning=ExperimentalWarning',
        NODE_COMPILE_CACHE: join(folder, 'compiled'),
        TEST_LAB_COMMITS: JSON.stringify(commits),
      },
    },
  );
  const text = await readFile(output, 'utf8').catch(() => null);
  if (text === null) {
    console.error(`error: Jest left no results (${name}, exit ${code})`);
    return { name, passed: 0, failed: 1, results: null };
  }
  const results = JSON.parse(text);
  const counts = sum(results);
  // Jest fails as a whole (a leaked handle, a crashed worker) while every test passed: that is a failure too.
  if (code !== 0 && counts.failed === 0) counts.failed = 1;
  return { name, ...counts, results };
}

/**
 * Every file that is named like a test, relative to the root.
 * @returns {Promise<string[]>}
 */
const testFiles = () =>
  Array.fromAsync(
    glob('**/*.{test,spec}.{js,jsx,cjs,mjs,ts,tsx,cts,mts}', {
      cwd: root,
      exclude: ['**/node_modules', '**/dist'],
    }),
  );

/** The protocols in virtual time. It uses the CPU time that the tests leave, and counts as one test. */
async function simulate() {
  if (interrupted) return;
  const startedAt = Date.now();
  const code = await run(process.execPath, [SIMULATOR, '--seeds', String(SEEDS[mode])], {
    isBackground: true,
  });
  const [result, seconds] = [code === 0 ? 'passed' : 'failed', (Date.now() - startedAt) / 1_000];
  if (interrupted) return;
  if (SIMULATOR in commits) record.add(SIMULATOR, { result, seconds, commit: commits[SIMULATOR] });
  if (code === 0) passed++;
  else {
    failed++;
    failures.push('the protocol simulator: run `npm run sim`');
  }
}

/** @returns {[file: string, seconds: number][]} */
const durationsOf = (files) =>
  files.map(({ name, startTime, endTime }) => [
    relative(root, name),
    Math.round((endTime - startTime) / 1_000),
  ]);

function printSlowest(files) {
  console.log(`${(process.uptime() / 60).toFixed(0)} minutes. The slowest files:`);
  for (const [file, seconds] of durationsOf(files)
    .sort((a, b) => b[1] - a[1])
    .slice(0, SLOWEST_SHOWN))
    console.log(`${String(seconds).padStart(5)} s  ${file}`);
}

/** In the form of test/runner/durations.json. */
const recordDurations = (files) =>
  writeFile(
    join(root, '.cache/durations.json'),
    `${JSON.stringify(Object.fromEntries(durationsOf(files).sort()), null, 2)}\n`,
  );

/** Ahead of the lab's tests, whose workers would wait for each other's builds. They report a build that fails. */
async function buildReleases() {
  for (const { commit } of RELEASES)
    if (!interrupted) await run('test/compatibility/build-release.sh', [commit]);
}

const everyFile = paths.length > 0 && !options.lab ? [] : await testFiles();
const labFiles = !options.lab
  ? []
  : [...everyFile.filter((file) => runsInLab(join(root, file))).sort(), SIMULATOR];
const filesByPart = Object.fromEntries(
  (parts.length > 0 ? parts : Object.keys(LAB_PARTS)).map((part) => [
    part,
    labFiles.filter((file) => partsOf(file).includes(part)),
  ]),
);
if (options.status) {
  const { lines, isComplete } = labStatus(record, filesByPart, options.since);
  console.log(lines.join('\n'));
  process.exit(isComplete ? 0 : 1);
}
/** A run of some of a file's tests says nothing about the file, and a copy of the sources has no commit. */
const isRecorded = options.lab && !nameFilter && record.hasCommit('HEAD');
const recordedFiles = isRecorded ? labFiles.filter((file) => !isResized(join(root, file), process.env)) : [];
const commits = Object.fromEntries(recordedFiles.map((file) => [file, record.commitFor(file)]));
const SELECTIONS = {
  quick: () => [...everyFile.filter((file) => isQuick(file) && !isLabOnly(file)), SIMULATOR],
  all: () => [...everyFile.filter((file) => !isLabOnly(file)), SIMULATOR],
  lab: () =>
    Object.values(filesByPart)
      .flat()
      .filter((file) => !(file in commits) || record.statusOf(file, options.since).state !== 'passed'),
};
const affected = options.changed && affectedTests(root, changedFiles(root, options.since ?? 'HEAD'));
const selected = (paths.length > 0 ? [] : SELECTIONS[mode]()).filter(
  (file) => !affected || affected.includes(file),
);
const files = selected.filter((file) => file !== SIMULATOR);
if (paths.length === 0 && selected.length === 0) {
  console.log(
    affected
      ? 'No test is left that these changes can affect. `--since COMMIT` includes committed changes.'
      : 'Each of these files has a current pass. To repeat one, run `./drvs test --lab -- FILE`.',
  );
  console.log('0 passed, 0 failed');
  process.exit(0);
}
/** @type {(part: string) => boolean} whether the run has the work that belongs to this part of the lab */
const covers = (part) => paths.length === 0 && (parts.length === 0 || parts.includes(part));
// Beside the build and the static checks, which need none of them.
const installation = installRequirements(
  isQuickRun
    ? [...new Set(files.flatMap((file) => requirementsOf(join(root, file))))]
    : allRequirements(options.lab),
);
const folder = await mkdtemp(join(tmpdir(), 'drvs-test-'));
let passed = 0;
let failed = 0;
let skipped = 0;
/** Failures outside Jest, repeated at the end. */
const failures = [];
try {
  let isBuilt = true;
  // Beside the build, which leaves a processor idle.
  const releases = options.lab && covers('releases') ? buildReleases() : null;
  // Some tests of the lab package or serve the portal without `drvs up`, which would build it.
  if (paths.length === 0 || options.lab) {
    isBuilt = (await run(process.execPath, ['scripts/build.mjs', '--all'])) === 0;
    if (isBuilt && !options['no-check'] && !options.lab && !interrupted) {
      if ((await run(process.execPath, ['scripts/check.mjs'])) !== 0) {
        failed++;
        failures.push('the static checks: run `npm run check`');
      }
    }
  } else
    isBuilt = (await run(process.execPath, ['scripts/build.mjs', '--all', '--no-portal', '--quiet'])) === 0;
  if (!isBuilt) failed++;
  await releases;
  await installation;
  if (isBuilt && !interrupted) {
    const simulation = selected.includes(SIMULATOR) && !nameFilter ? simulate() : null;
    const together = files.filter((file) => !GUEST_FILES.test(file));
    const groups = [];
    if (paths.length > 0)
      groups.push(await jest('paths', [`--maxWorkers=${workersFor(1)}`, ...paths], folder));
    if (together.length > 0) {
      const workers = workersFor(options.lab ? 1 : WORKERS_PER_PROCESSOR);
      groups.push(await jest('all', [`--maxWorkers=${workers}`, '--runTestsByPath', ...together], folder));
    }
    await simulation;
    for (const file of files.filter((file) => GUEST_FILES.test(file)))
      groups.push(await jest(basename(file), ['--runTestsByPath', file], folder));
    const all = [];
    for (const counts of groups) {
      skipped += counts.skipped ?? 0;
      passed += counts.passed;
      failed += counts.failed;
      all.push(...(counts.results?.testResults ?? []));
    }
    if (paths.length === 0) printSlowest(all);
    if (paths.length === 0 && mode === 'all' && !nameFilter && !affected && !interrupted)
      await recordDurations(all);
    for (const failure of failures) console.log(`FAILED ${failure}`);
    const ran = new Set(all.map(({ name }) => relative(root, name)));
    for (const file of files.filter((file) => !interrupted && !ran.has(file))) {
      console.log(`FAILED ${file}: not run; see testMatch in jest.config.mjs`);
      failed++;
    }
    for (const { name, assertionResults } of all) {
      for (const { status, fullName, failureMessages } of assertionResults.filter(({ status }) =>
        nameFilter ? status === 'failed' : status !== 'passed',
      )) {
        console.log(`${status === 'failed' ? 'FAILED' : 'skipped'} ${relative(root, name)}: ${fullName}`);
        // A CI service may keep only the end of the output.
        for (const line of failureMessages.join('\n').split('\n').filter(Boolean).slice(0, FAILURE_LINES))
          console.log(`  ${line.slice(0, 200)}`);
      }
    }
    if (options.json) await writeFile(options.json, JSON.stringify(all, null, 2));
  }
} finally {
  // After an interruption, processes that are ending still write their compile cache.
  await rm(folder, { recursive: true, force: true, maxRetries: 5 });
}
if (interrupted) {
  console.error('interrupted');
  process.exit(130);
}
const missing = await installation;
if (missing.length > 0) {
  console.log(`Tests that need ${missing.join(', ')} are skipped. To run them:\n  ${installLine(missing)}`);
  if (process.env.CI) {
    console.log('FAILED: in CI no test may be skipped for a missing program');
    failed += missing.length;
  }
}
if (nameFilter && passed + failed === 0) {
  console.log(`FAILED: no test ran whose name matches ${nameFilter}`);
  failed++;
}
if (isQuickRun)
  console.log(
    `This was ${files.length} of ${everyFile.length} test files. \`./drvs test --all\` runs all, as CI does.`,
  );
console.log(`${passed} passed, ${failed} failed${skipped > 0 ? `, ${skipped} skipped` : ''}`);
process.exit(failed === 0 ? 0 : 1);
