// Operator actions mixed with faults, on real processes. CHAOS_SEED chooses the rounds; CHAOS_MINUTES runs them for so long.
// With CHAOS_EXTENTS=1 each DRVM also has a file with remote extents.
import { spawnSync } from 'node:child_process';
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { afterAll, expect } from '@jest/globals';
import * as fc from 'fast-check';
import { cCompiler, compileC } from '../../support/c-program.js';
import { isInstalled } from '../../support/installed-programs.js';
import { testWith } from '../../support/requirements.js';
import { Site } from '../../support/site.js';
import { eventually, ROOT } from '../../support/stack.js';
import { Ledger } from './ledger.js';
import { COMMANDS, FAULTS, NODES, PROCEDURES, UNNOTICED } from './steps.js';
import { Workload } from './workload.js';

const SEED = Number(process.env.CHAOS_SEED ?? 1);
/** The writer in the DRVM with replicas is a replicated process. */
const REPLICATES = process.env.CHAOS_REPLICATE === '1';
const DURATION_MS = Number(process.env.CHAOS_MINUTES ?? 0) * 60_000;
const HAS_BALLAST = process.env.CHAOS_EXTENTS === '1';
const RECOVERY_TIMEOUT_MS = 180_000;
const ACTIONS = { ...COMMANDS, ...PROCEDURES };
/** Without CHAOS_MINUTES. Where an order is given, the writers must be alive when the action begins. */
const SHORT_RUN = {
  drain: { order: 'after' },
  'suspend and resume': { order: 'after' },
  'suspend and drain': {},
  'lease end, backup and restore': {},
  'database restore': {},
};
const HAS_LEDGER = process.getuid?.() === 0 && ['cc', 'debian-sources', 'numpy'].every(isInstalled);

let site: Site;
let workloads = [];
let ledger: Ledger | undefined;
const history = [];
afterAll(async () => {
  for (const workload of workloads) await workload.collect();
  await site?.stop();
});

function log(text) {
  history.push(`${new Date().toISOString().slice(11, 19)} ${text}`);
  if (DURATION_MS > 0 || process.env.CHAOS_SEED) process.stderr.write(`${history.at(-1)}\n`);
}

/** One round per action. Five rounds have every fault among them. */
async function roundsOf(pass) {
  const chosen = DURATION_MS > 0 ? ACTIONS : SHORT_RUN;
  const shuffled = (steps) =>
    fc.shuffledSubarray(Object.keys(steps), { minLength: Object.keys(steps).length });
  const details = fc.record({
    order: fc.constantFrom('before', 'during', 'after'),
    drvm: fc.constantFrom('replicated', 'replicated', 'plain'),
    role: fc.constantFrom('primary', 'primary', 'replica', 'any'),
    choice: fc.nat(1_000_000),
  });
  const [[actions, faults, rounds]] = await fc.sample(
    fc.tuple(
      shuffled(chosen),
      shuffled(FAULTS),
      fc.array(details, { minLength: Object.keys(chosen).length }),
    ),
    { seed: SEED * 1000 + pass, numRuns: 1, plugins: [fc.unbiased()] },
  );
  return actions.map((action, index) => ({
    ...rounds[index],
    action,
    fault: faults[index % faults.length],
    ...(chosen === SHORT_RUN && SHORT_RUN[action]),
  }));
}

async function nodeOf({ drvm, role, choice }) {
  const { nodes } = await site.drvm(drvm);
  const hasRole = ({ isHome, isInStep }) => (isHome ? role === 'primary' : isInStep && role === 'replica');
  return (nodes.find(hasRole) ?? nodes[choice % nodes.length]).node;
}

async function play(round) {
  const { action, fault, order, choice } = round;
  const act = async () => {
    const result = await ACTIONS[action](round);
    if (result?.code) log(`  ${action} failed: ${/^error: (.*)/m.exec(result.stderr)?.[1]}`);
    return result?.code ?? 0;
  };
  if (order === 'after') {
    expect(await act()).toBe(0);
    if (UNNOTICED.includes(action)) await ledger?.untilWriting();
    await FAULTS[fault]({ ...round, node: await nodeOf(round) });
  } else if (order === 'during' && action in COMMANDS) {
    await Promise.all([act(), delay(choice % 3000).then(() => FAULTS[fault](round))]);
  } else {
    await FAULTS[fault](round);
    await act();
  }
}

const renewLease = (drvm) => site.rest('PUT', `drvms/${drvm}/lease`, { forSeconds: 86_400 });

/** The steps that follow a restore of the database. */
async function recoverRecords() {
  const quarantined = await site.rest('GET', 'quarantine');
  if (quarantined.some(({ reason }) => reason === 'newer')) await site.succeed('quarantine adopt --all');
  if ((await site.rest('GET', 'recovery')).restoredAt === null) return;
  for (const { drvm } of [...workloads, ledger].filter(Boolean)) await renewLease(drvm);
  await site.succeed('recovery confirm --yes');
}

/** Does what the manual says until the DRVM is healthy, or DRVS reports a loss. @returns that report, or null */
async function recover({ drvm }) {
  const { loss } = await eventually(
    `${drvm} recovers`,
    async () => {
      await recoverRecords();
      for (const { name, state } of (await site.rest('GET', 'nodes')).items) {
        if (state.startsWith('drain')) await site.succeed(`node restore ${name} --mode stay`);
      }
      const { state, detail, replicas, protection } = await site.drvm(drvm);
      if (state === 'running' && (replicas === 1 || protection.isProtected)) return { loss: null };
      if (state === 'degraded' && /\/home\/(acknowledged|ballast)/.test(detail)) return { loss: null };
      if (state === 'stopped' || state === 'failed') {
        await renewLease(drvm);
        const { stderr } = await site.drvs(`drvm start ${drvm}`);
        if (stderr.includes('restore did not finish')) await site.succeed(`backup restore ${drvm} --yes`);
        else if (stderr.includes('StorageLost')) return { loss: stderr };
        throw new Error(`${state}: ${detail}; start: ${stderr}`);
      }
      throw new Error(`${state}: ${detail}; ${protection?.detail}`);
    },
    RECOVERY_TIMEOUT_MS,
  );
  return loss;
}

/**
 * @param mayLose whether the faults have reached as many copies as the DRVM keeps
 * @param hasEvents false when a restore of the database may have taken those of the fault
 */
async function verify(workload, mayLose, hasEvents = true) {
  const storageLoss = await recover(workload);
  await workload.collect();
  if (!storageLoss) await workload.endProcesses();
  if (!storageLoss && hasEvents) await workload.untilEndIsReported();
  const { text, error } = storageLoss ? { error: storageLoss } : await workload.read();
  if (error === undefined) expect(workload.violationsIn(text)).toEqual([]);
  else {
    log(`  ${workload.drvm} reports a loss: ${/^error: (.*)/m.exec(error)?.[1]}`);
    expect(error).toMatch(/StorageLost|StorageDamaged/);
    expect({ mayLose }).toEqual({ mayLose: true });
    const whole = workload.copiesOn('node*').filter((copy) => workload.violationsIn(copy.text).length === 0);
    expect([...whole].map(({ path }) => path)).toEqual([]);
    if (storageLoss) await site.succeed(`drvm start ${workload.drvm} --fresh`);
    else expect(await workload.remove()).toMatchObject({ code: 0 });
    workload.acknowledged = [];
    expect(await recover(workload)).toBeNull();
  }
  workload.verified = [...workload.acknowledged];
  if (HAS_BALLAST) await verifyBallast(workload, mayLose, Boolean(storageLoss));
}

/** No fault reaches the storage pool, so nothing may be lost. */
async function verifyLedger() {
  if (!ledger) return;
  expect(await recover(ledger)).toBeNull();
  expect(await ledger.violations()).toEqual([]);
}

/** A restore of the database takes the events since the dump with it. */
async function beforeEventsAreLost() {
  if (!ledger) return;
  await untilReported();
  await recover(ledger);
  await ledger.untilEndsAreReported();
}

/** The state of a DRVM reflects a fault only once each node's next report is processed. */
async function untilReported() {
  await site.untilHeard(NODES);
  await site.untilHeard(NODES);
}

async function verifyBallast(workload, mayLose, isFresh) {
  const error = isFresh ? null : await workload.checkBallast();
  if (error !== null) {
    log(`  ${workload.drvm} reports a loss: ${/^error: (.*)/m.exec(error)?.[1]}`);
    expect(error).toMatch(/StorageDamaged/);
    expect({ mayLose }).toEqual({ mayLose: true });
  }
  if (isFresh || error !== null) await workload.addBallast();
}

/** Whether a flipped byte is on some disk, where no scrub has reached it yet. */
const hasRot = (workload) =>
  workload
    .copiesOn('node*')
    .some(({ text }) => text.includes(`${workload.drvm[0].toUpperCase()}${workload.drvm.slice(1)}-`));

async function run() {
  site = await Site.start();
  await site.addPool();
  await Promise.all(NODES.map((node) => site.startNode(node)));
  const program = join(site.folder, 'ack.wasm');
  await compileC(await cCompiler(), join(ROOT, 'test/e2e/programs/ack.c'), program);
  await site.create('replicated', NODES.slice(0, 3), { replicas: 2, replicate: REPLICATES, cpu: 1.2 });
  await site.create('plain', NODES.slice(2));
  workloads = ['replicated', 'plain'].map((drvm) => new Workload(site, drvm, program));
  if (HAS_LEDGER) ledger = await Ledger.create(site);
  const all = [...workloads, ledger].filter(Boolean);
  for (const { drvm } of all) await renewLease(drvm);
  let number = 0;
  const write = (choice) =>
    Promise.all(workloads.map(async (each) => each.start(number, await nodeOf({ drvm: each.drvm, choice }))));
  if (HAS_BALLAST) for (const workload of workloads) await workload.addBallast();
  // A flipped byte needs lines that were verified before its round.
  await write(0);
  for (const workload of workloads) await verify(workload, false);

  const end = Date.now() + DURATION_MS;
  for (let pass = 0; pass === 0 || Date.now() < end; pass++) {
    const restoreDump = await site.dump();
    const enrolled = new Set();
    for (const round of await roundsOf(pass)) {
      if (DURATION_MS > 0 && Date.now() > end) break;
      const node = await nodeOf(round);
      log(
        `round ${++number}: ${round.fault} ${round.order} ${round.action}; ${round.drvm}, ${round.role} ${node}`,
      );
      await Promise.all([write(round.choice), ledger?.start(number)]);
      const exposed = workloads.filter((workload) => workload.drvm === 'plain' || hasRot(workload));
      const workload = workloads.find(({ drvm }) => drvm === round.drvm);
      await play({ ...round, site, node, workload, ledger, restoreDump, beforeEventsAreLost, enrolled });
      await untilReported();
      const hasEvents = round.action !== 'database restore';
      for (const each of workloads)
        await verify(each, /wiped|flipped/.test(round.fault) && exposed.includes(each), hasEvents);
      await verifyLedger();
    }
  }
  log(
    `${number} rounds; ${ledger?.jobs.total ?? 0} jobs; acknowledged lines: ${all.map(({ drvm, total }) => `${drvm} ${total}`).join(', ')}`,
  );
}

/** The nodes' folders, with the containers' logs, and the database. */
async function keepEvidence() {
  const folder = join(ROOT, 'test/artifacts', `operator-${SEED}-${Date.now()}`);
  await site.dump();
  await mkdir(folder, { recursive: true });
  // Unlike fs.cp, it goes on past sockets and files that vanish.
  spawnSync('cp', ['-r', `${site.folder}/.`, folder]);
  log(`evidence: ${folder}`);
}

testWith('clang', 'restic')(
  `every acknowledged line is there once, or its loss is reported and no copy is left (seed ${SEED}, ${HAS_LEDGER ? 'with' : 'without'} linux)`,
  () =>
    run().catch(async (error) => {
      if (site) await keepEvidence();
      throw new Error(`${history.slice(-20).join('\n')}\n${error.stack}\n${error.cause?.message ?? ''}`);
    }),
  DURATION_MS + 15 * 60_000,
);
