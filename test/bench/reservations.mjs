// CPU hours left idle before weekly reservations in a simulated month, against backfill that cannot move or save jobs.
// The scheduler and its bookings are the real ones, and see all waiting jobs. Saves, restores and moves take turns, one job at a time.
import { capabilitiesOf, POOL_MIB_PER_SECOND } from '@drvs/contracts';
import { Bookings, occurrencesOf, scheduleAround } from '@drvs/policy';
import { Report } from './support/report.mjs';
import { source } from './support/source.mjs';

const { randomFrom } = await source('libs/policy/src/plan/seed.ts');
const { normal } = await source('libs/policy/src/simulation/job-model.ts');
const { MOVE_COOL_DOWN_MS } = await source('libs/dvos/src/linux/jobs/scheduling/running-jobs.ts');

const MOVE_COST = capabilitiesOf('linux').migration.cost;
const SEEDS = [101, 102, 103];
const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const MAX_LIMIT_MS = 48 * HOUR_MS;
const BACKLOG = 100;
/** Such as jobs with a GPU, and interactive ones. */
const UNSAVABLE_SHARE = 0.1;
const BEGIN = Date.UTC(2027, 2, 1);
const END = Date.UTC(2027, 3, 1);
const NODES = Array.from({ length: 8 }, (_, at) => ({
  node: `n${at}`,
  cpus: 32,
  memoryMiB: 131_072,
  gpus: 0,
}));
const WEEKLY = { timeZone: 'Europe/Madrid', weekly: true, minutes: 240 };
const RESERVATIONS = [
  { ...WEEKLY, name: 'class', start: '2027-03-08T09:00', parts: NODES.slice(0, 2) },
  { ...WEEKLY, name: 'workshop', start: '2027-03-04T14:00', parts: NODES.slice(2, 6) },
].map((each) => ({ ...each, occurrences: occurrencesOf(each, BEGIN).take(7).toArray() }));
const REQUESTS = [1, 2, 4, 8, 16].map((cpus) => ({
  ranks: 1,
  cpusPerRank: cpus,
  minParts: 1,
  maxParts: 1,
  memoryPerCpuMiB: 2_048,
}));

/** Runs of two hours at the median, with limits of one to five times that, which use a quarter to all of their memory. */
function newJob(id, random, canSave) {
  const request = REQUESTS[Math.floor(random() ** 2 * REQUESTS.length)];
  const workMs = Math.min(MAX_LIMIT_MS, 2 * HOUR_MS * Math.exp(1.2 * normal(random)));
  return {
    id,
    user: `u${Math.floor(random() ** 2 * 20)}`,
    count: 1,
    request,
    workMs,
    limitMs: Math.min(MAX_LIMIT_MS, Math.ceil((workMs * (1 + 4 * random())) / HOUR_MS) * HOUR_MS),
    saveMiB: request.cpusPerRank * request.memoryPerCpuMiB * (0.25 + 0.75 * random()),
    canYield: random() >= UNSAVABLE_SHARE && canSave,
    reluctance: 1,
  };
}

const bookingsAt = (now) =>
  RESERVATIONS.flatMap(({ name, parts, occurrences }) =>
    occurrences
      .filter(({ endsAt }) => endsAt > now)
      .slice(0, 2)
      .map(({ startsAt, endsAt }) => ({
        name,
        parts,
        startsInMs: Math.max(0, startsAt - now),
        endsInMs: endsAt - now,
      })),
  );

/** Undefined for a job that cannot move now. */
function pauseMsOf({ canYield, isLeaving, pausedUntil, movedAt, saveMiB }, now) {
  const mayMove = canYield && !isLeaving && !(now < pausedUntil) && !(now < movedAt + MOVE_COOL_DOWN_MS);
  return mayMove ? MOVE_COST.pauseMsFixed + MOVE_COST.pauseMsPerMiB * saveMiB : undefined;
}

/**
 * As on a primary, a moving job holds its room on both nodes, and until all moves end no job starts where they make room.
 * @returns the CPU hours of reserved nodes that no job worked in, within the longest time limit before each start,
 * and those that other jobs still held after a start
 */
function simulate(seed, { canSave = false, mayMove = false, hasReservations = true }) {
  const random = randomFrom(seed);
  const jobs = new Map();
  let [nextId, poolFreeAt, idleMs, lateMs, hasChanged] = [1, 0, 0, 0, true];
  let claim;
  const occupyPool = (job, now, lengthMs = (1_000 * job.saveMiB) / POOL_MIB_PER_SECOND) => {
    poolFreeAt = Math.max(now, poolFreeAt) + lengthMs;
    job.pausedUntil = poolFreeAt;
  };
  for (let now = BEGIN; now < END; now += MINUTE_MS) {
    if (claim?.until <= now) {
      for (const job of claim.moving) job.parts = job.parts?.slice(-1);
      [claim, hasChanged] = [undefined, true];
    }
    for (const job of jobs.values()) {
      if (job.workMs <= 0) hasChanged = jobs.delete(job.id);
      if (!job.isLeaving || job.pausedUntil > now) continue;
      Object.assign(job, { parts: undefined, isLeaving: false, isDisplaced: true });
      hasChanged = true;
    }
    const fresh = jobs.values().filter(({ parts, isDisplaced }) => !parts && !isDisplaced);
    for (let count = fresh.toArray().length; count < BACKLOG; count++, nextId++)
      jobs.set(nextId, newJob(nextId, random, canSave));
    const all = bookingsAt(now);
    if (hasChanged || all.some(({ startsInMs }) => startsInMs < 2 * HOUR_MS) || now % HOUR_MS === 0) {
      const { running = [], waiting = [] } = Object.groupBy(jobs.values(), ({ parts }) =>
        parts ? 'running' : 'waiting',
      );
      for (const job of running) {
        job.leftMs = job.limitMs;
        job.parts[0].pauseMs = pauseMsOf(job, now);
      }
      const bookings = new Bookings(hasReservations ? all : [], NODES, running, (id) => jobs.get(id));
      const nodes = NODES.filter(({ node }) => !claim?.closed.includes(node));
      const { starts, moves, movesFor } = scheduleAround(
        { nodes, running, waiting, usage: new Map(), mayMove: mayMove && !claim },
        bookings,
      );
      for (const { id, to, pauseMs } of moves) {
        const job = jobs.get(id);
        Object.assign(job, { parts: [job.parts[0], { ...job.parts[0], node: to }], movedAt: now });
        occupyPool(job, now, pauseMs);
      }
      if (movesFor)
        claim = { closed: movesFor, moving: moves.map(({ id }) => jobs.get(id)), until: poolFreeAt };
      for (const { id, parts } of starts) {
        if (jobs.get(id).isDisplaced) occupyPool(jobs.get(id), now);
        Object.assign(jobs.get(id), { parts, isDisplaced: false });
      }
      for (const job of bookings.leavers.flatMap(({ id, isDue }) => (isDue ? jobs.get(id) : []))) {
        if (!job.canYield) throw new Error('a job that cannot be saved has run into a reservation');
        if (!job.isLeaving) occupyPool(job, now);
        job.isLeaving = true;
      }
      hasChanged = false;
    }
    const nodesOf = (isMeant) =>
      new Set(all.filter(isMeant).flatMap(({ parts }) => parts.map(({ node }) => node)));
    const watched = nodesOf(
      ({ startsInMs }) => startsInMs > 0 && startsInMs <= MAX_LIMIT_MS && now + startsInMs < END,
    );
    const reserved = nodesOf(({ startsInMs }) => hasReservations && startsInMs === 0);
    idleMs += watched.size * NODES[0].cpus * MINUTE_MS;
    for (const job of jobs.values().filter(({ parts }) => parts)) {
      if (reserved.has(job.parts[0].node)) lateMs += job.parts[0].cpus * MINUTE_MS;
      if (job.pausedUntil > now) continue;
      job.workMs -= MINUTE_MS;
      job.limitMs -= MINUTE_MS;
      if (watched.has(job.parts[0].node)) idleMs -= job.parts[0].cpus * MINUTE_MS;
    }
  }
  return { idle: idleMs / HOUR_MS, late: lateMs / HOUR_MS };
}

const idleOf = (options) => SEEDS.map((seed) => simulate(seed, options).idle);
const ours = SEEDS.map((seed) => simulate(seed, { canSave: true, mayMove: true }));
const row = { unit: 'CPU hours', peer: 'backfill that cannot move jobs', peers: idleOf({}) };
const report = new Report();
report.add({
  ...row,
  name: 'idle before weekly reservations in a simulated month',
  ours: ours.map(({ idle }) => idle),
  wanted: { most: 0.2 },
});
report.add({ ...row, name: 'the same if no job is moved to make room', ours: idleOf({ canSave: true }) });
report.add({
  name: 'idle in those hours of a month without reservations',
  ...row,
  ours: idleOf({ canSave: true, mayMove: true, hasReservations: false }),
  peers: idleOf({ hasReservations: false }),
});
report.add({
  name: 'reserved CPU hours that other jobs still held',
  unit: 'CPU hours',
  ours: ours.map(({ late }) => late),
});
report.end();
