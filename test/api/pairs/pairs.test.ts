// Takes a `linux` DRVM in each state through each event. An operator then repairs the site as the manual says, and the DRVM
// must be whole. CI runs the pairs that once failed, and one that PROPERTY_SEED chooses; the lab runs all.
import { afterAll, afterEach, beforeAll, expect, test } from '@jest/globals';
import * as fc from 'fast-check';
import { LoanLedger } from '../../../apps/api/src/drvms/allocations/loan-ledger.js';
import { SilentPrimaries } from '../../../apps/api/src/orchestration/failure/silent-primaries.js';
import { until } from '../../support/cluster.js';
import { labTest, scaled } from '../../support/lab.js';
import { expectInventoryOfSlices } from '../../support/ledger.js';
import { startPostgres, type TestPostgres } from '../../support/postgres.js';
import { testWith } from '../../support/requirements.js';
import { Site } from './site.js';

const TEST_MS = 400_000;

let postgres: TestPostgres;
let site: Site;
/** What the state and the event leave for the checks. */
let run = {};

beforeAll(async () => {
  postgres = await startPostgres();
}, TEST_MS);
afterEach(() => site?.stop(), TEST_MS);
afterAll(() => postgres?.stop());

const post = (path, body?) => site.rest('POST', path, body);
const lab = () => site.rest('GET', 'drvms/lab');
const drain = (node, more?) => post('maintenances', { nodes: [node], staysDrained: true, ...more });
const backUp = () => post('backups', { drvm: 'lab' });
const otherThan = (node) => (node === 'n1' ? 'n2' : 'n1');

async function drainUntilMigration() {
  const isMoving = site.hold('process.migrate');
  await post('nodes/n1/drain');
  await isMoving;
}

/** Starts a resize that adds a slice on n3, removes that on n1, and then shrinks that on n2. */
async function resizeUntil(method, matches?) {
  const isReached = site.hold(method, matches);
  site.size.memoryMiB = 5000;
  run.resize = await site.rest('PATCH', 'drvms/lab', {
    memoryMiB: 5000,
    nodes: { add: ['n3'], remove: ['n1'] },
  });
  await isReached;
}

const isShrinkOfN2 = ({ index, limits }) => index === 1 && limits.memoryMiB < 3000;

const STATES = {
  parked: () => site.succeeds(drain('n1')),
  async saved() {
    site.jobs[0].hasRoom = false;
    await site.succeeds(drain('n1', { atLimit: 'save' }));
    expect(site.jobs[0].node).toBeNull();
  },
  async lent() {
    await site.rest('PUT', 'drvms/lab/job-policy', { recallSeconds: 60 });
    // It takes all the memory that is left.
    const guestId = await site.create('guest', { cpu: 1, memoryMiB: 2000, diskGiB: 2 });
    await run.beforeLoan?.();
    const ledger = site.api.app.get(LoanLedger, { strict: false });
    const { nodeId, containers, specs } = site.agents.get('n1');
    containers.get(guestId).jobs = { active: 1, waiting: 1 };
    const [lender, borrower] = await until('both slices are steady', async () => {
      const slices = (await ledger.slices()).filter((slice) => slice.nodeId === nodeId && slice.isSteady);
      return slices.length === 2 && slices.sort((a) => (a.drvmId === guestId ? 1 : -1));
    });
    await ledger.grant(9, [{ lender, borrower, cpus: 1, cpuMilli: 500, memoryMiB: 1000 }]);
    expect(specs.get(guestId).limits.memoryMiB).toBe(2000);
  },
  async suspended() {
    await site.succeeds(drain('n1'));
    await site.succeeds(drain('n2', { suspend: true }));
    expect((await lab()).state).toBe('stopped');
  },
  moving: drainUntilMigration,
  async merging() {
    site.size.memoryMiB = 3000;
    await site.succeeds(site.rest('PATCH', 'drvms/lab', { memoryMiB: 3000 }));
    await drainUntilMigration();
    expect(site.agents.get('n2').specs.get(site.labId).limits.memoryMiB).toBe(3000);
  },
  resizing: () => resizeUntil('process.migrate'),
  shrinking: () => resizeUntil('drvm.update', isShrinkOfN2),
  async 'backing up'() {
    const isReading = site.hold('archive.read');
    run.backup = await backUp();
    await isReading;
  },
};

/** A DRVM that is being changed refuses a second change, which its user then repeats. */
async function whenFree(request) {
  const first = await request().catch((error) => {
    expect(error.code).toBe('OperationUnderWay');
  });
  site.release();
  if (first) return site.succeeds(first);
  await site.idle();
  return site.succeeds(request());
}

async function resize() {
  site.size.memoryMiB -= 200;
  await whenFree(() => site.rest('PATCH', 'drvms/lab', { memoryMiB: site.size.memoryMiB }));
}

async function lose(node) {
  await site.cluster.lose(site.agents.get(node));
  site.killJobsOn(node);
  run.killed = site.jobs.filter(({ isKilled }) => isKilled).map(({ job }) => job);
  await post(`nodes/${node}/fence`, { confirmed: true });
  run.lost = node;
}

async function restoreAndAdopt(warnings) {
  await site.restartApi(run.dump);
  site.release();
  run.backup = undefined;
  await until(
    'every node has reported',
    async () => (await site.rest('GET', 'recovery')).silentNodes.length === 0,
  );
  run.quarantined = await site.db.quarantinedCopy.findMany({
    where: { reason: 'newer' },
    distinct: 'drvmId',
  });
  await site.idle();
  run.beforeAdoption?.();
  for (const { drvmId } of run.quarantined)
    expect((await post(`quarantine/${drvmId}/adopt`, {})).warnings).toEqual(warnings);
  await post('recovery/confirm', { keepCredentials: true });
}

async function restoreDatabase(warnings = []) {
  await restoreAndAdopt(warnings);
  await site.unparking(
    'the rollback of an adopted move',
    async () => (await site.db.sliceChange.count({ where: { endedAt: null } })) === 0,
  );
}

/** `before` runs before the DRVM enters its state. */
const EVENTS = {
  "the loss of the primary's node": { during: async () => lose(await site.primaryNode()) },
  'the loss of the other node': { during: async () => lose(otherThan(await site.primaryNode())) },
  'a silent primary': {
    async during() {
      const node = await site.primaryNode();
      const [silent, other] = [site.agents.get(node), site.agents.get(otherThan(node))];
      await site.cluster.lose(silent);
      other.unreachable.add(silent.nodeId);
      await site.api.app.get(SilentPrimaries, { strict: false }).replaceOn(silent.nodeId);
      other.unreachable.clear();
      await silent.connect();
      await until(
        'it is heard again',
        async () => (await site.rest('GET', `nodes/${node}`)).state !== 'down',
      );
    },
  },
  'a restore of files': {
    async before() {
      run.earlier = await site.succeeds(backUp());
    },
    async during() {
      site.file = Buffer.from('a mistake');
      await whenFree(() => post(`backups/${run.earlier.id}/restore`, {}));
      // It restarts the DRVM, gives up its suspended programs, and ends a backup that is under way.
      Object.assign(run, { killed: [1, 2], mayBeStopped: true, backup: undefined });
    },
  },
  'a restore of an earlier database': {
    async before(state) {
      const dump = async () => {
        run.dump = await site.dump();
      };
      if (state === 'lent') run.beforeLoan = dump;
      else await dump();
    },
    async during(state) {
      const warning = {
        moving: 'its unfinished move from n1 to n3 is being rolled back',
        merging: 'its unfinished move from n1 to n2 is being rolled back',
        resizing: 'its unfinished resize is being completed',
        shrinking: 'its unfinished resize is being completed',
      }[state];
      await restoreDatabase(warning && [warning]);
      if (state === 'lent') expect(run.quarantined).toEqual([]);
    },
  },
  'a restore of the database of that moment': {
    async during(state) {
      run.dump = await site.dump();
      // Gives the nodes a later configuration. Those of a stopped DRVM get none.
      if (state !== 'suspended') {
        await resize();
        await site.idle();
        await until('the nodes have their last specs', async () => {
          const slices = await site.db.slice.findMany({ where: { drvmId: site.labId, parking: null } });
          return slices.every(
            ({ specGeneration, appliedGeneration }) => specGeneration === appliedGeneration,
          );
        });
      }
      await restoreDatabase();
    },
  },
  'a resize': { during: resize },
  'a stop': {
    async during() {
      await whenFree(() => post('drvms/lab/stop'));
      Object.assign(run, { killed: [1, 2], mayBeStopped: true, backup: undefined });
    },
  },
  'a restart of the API': { during: () => site.restartApi() },
};

/** Returns the drained nodes to service, and replaces a lost one. */
async function repair(state) {
  site.release();
  // An operation may wait for a lost node until its deadline.
  for (const { id } of await site.db.operation.findMany({ where: { endedAt: null } }))
    if (run.lost)
      await post(`operations/${id}/cancel`).catch((error) => expect(error.code).toBe('StateConflict'));
  await site.idle();
  if (run.lost && run.resize && (await site.ended(run.resize)).state !== 'succeeded')
    site.size.memoryMiB = 6000;
  await site.restoreNodes([...site.agents.keys()].filter((name) => name !== run.lost));
  if (run.lost) {
    if (state !== 'suspended')
      await site.unparking(
        'a primary on a healthy node',
        async () => (await site.primaryNode()) !== run.lost,
      );
    await site.idle();
    await site.addNode('n4');
    const plan = await post('plans', { kind: 'evacuate', node: run.lost });
    await site.succeeds(post(`plans/${plan.id}/apply`));
  }
  await site.unparking(
    'no slice is parked',
    async () => !(await site.db.slice.count({ where: { parking: { not: null } } })),
  );
  await site.idle();
  if (run.mayBeStopped && (await lab()).state === 'stopped') await site.succeeds(post('drvms/lab/start'));
}

async function expectWhole() {
  await until('lab runs', async () => (await lab()).state === 'running');
  const { nodes } = await lab();
  const sumOf = (name) => nodes.reduce((sum, slice) => sum + slice[name], 0);
  expect({ cpu: sumOf('cpu'), memoryMiB: sumOf('memoryMiB'), diskGiB: sumOf('diskGiB') }).toEqual(site.size);
  const names = nodes.map(({ node }) => node).sort();
  const specOf = (node) => site.agents.get(node).specs.get(site.labId);
  await until('each container has its size and its peers', () =>
    nodes.every(({ node, memoryMiB }) => {
      const { limits, linux, peers, definition } = specOf(node);
      const hasPeers = String(peers.map(({ nodeName }) => nodeName).sort()) === String(names);
      return (
        hasPeers &&
        definition.parked.length === 0 &&
        limits.memoryMiB + (linux.loans?.lent.memoryMiB ?? 0) === memoryMiB
      );
    }),
  );
  expect(new Set(names.map((node) => specOf(node).home)).size).toBe(1);
  expect(site.jobs.filter(({ job, isKilled }) => isKilled && !run.killed?.includes(job))).toEqual([]);
  expect(String(site.file)).toBe('results');
  if (run.backup && !run.lost) await site.succeeds(run.backup);
  expect(await site.db.quarantinedCopy.findMany()).toEqual([]);
  expect(await site.cluster.ledgerAddsUp()).toBe(true);
  await expectInventoryOfSlices(async (text) => (await site.cluster.database.pool.query(text)).rows);
}

const ALL = Object.keys(STATES).flatMap((state) => Object.keys(EVENTS).map((event) => [state, event]));
const ONCE_FAILED = [
  ['parked', "the loss of the primary's node"],
  ['suspended', 'a restore of an earlier database'],
  ['moving', 'a restore of an earlier database'],
  ['merging', 'a restore of an earlier database'],
  ['merging', 'a resize'],
  ['resizing', 'a restore of an earlier database'],
  ['resizing', 'a restore of the database of that moment'],
  ['shrinking', 'a restore of an earlier database'],
  ['shrinking', "the loss of the primary's node"],
  ['shrinking', 'the loss of the other node'],
  ['lent', 'a restore of the database of that moment'],
];
const others = ALL.filter((pair) => !ONCE_FAILED.some((each) => String(each) === String(pair)));
const sample = [
  ...ONCE_FAILED,
  ...(await fc.sample(fc.constantFrom(...others), { numRuns: 1, plugins: [fc.unbiased()] })),
];

for (const [state, event] of scaled({ ci: sample, lab: ALL })) {
  const needsBackups = state === 'backing up' || event === 'a restore of files';
  (needsBackups ? testWith('restic') : test)(
    `a DRVM that is ${state} is whole after ${event}`,
    async () => {
      [site, run] = [new Site(postgres), {}];
      await site.start();
      if (['moving', 'resizing', 'shrinking'].includes(state)) await site.addNode('n3');
      await EVENTS[event].before?.(state);
      await STATES[state]();
      await EVENTS[event].during(state);
      await repair(state);
      await expectWhole();
    },
    TEST_MS,
  );
}

labTest(
  'a resize that an adoption has started again rolls back to the size before its first start',
  async () => {
    [site, run] = [new Site(postgres), {}];
    await site.start();
    await site.addNode('n3');
    run.dump = await site.dump();
    await STATES.shrinking();
    run.beforeAdoption = () => {
      run.isShrinking = site.hold('drvm.update', isShrinkOfN2);
    };
    await restoreAndAdopt(['its unfinished resize is being completed']);
    await run.isShrinking;
    const { id } = await site.db.operation.findFirstOrThrow({ where: { endedAt: null } });
    await post(`operations/${id}/cancel`);
    await until('the rollback', async () => (await site.rest('GET', `operations/${id}`)).error);
    site.release();
    expect((await site.ended({ id })).state).toBe('cancelled');
    site.size.memoryMiB = 6000;
    await expectWhole();
    expect((await lab()).nodes.map(({ node }) => node).sort()).toEqual(['n1', 'n2']);
  },
  TEST_MS,
);
