/** One pass over the job queue. A queue of at most one batch gets all of it in one turn of the event loop. */
import { BATCH_SIZE, forEachBatch, inTurns, ownTurn, type Steps } from '../../driver/batches.js';
import type { UsageMeter } from './accounting/usage-meter.js';
import type { Evictions } from './drain/evictions.js';
import type { JobDeps } from './job-deps.js';
import type { Job } from './records/job-record.js';
import type { Callers } from './running/callers.js';
import type { Runs } from './running/runs.js';
import type { PreparedViews } from './scheduling/running-jobs.js';
import type { Scheduling } from './scheduling/scheduling.js';
import type { WaitingList } from './scheduling/waiting-jobs.js';

/** After this many preparations have been outdated, the pass decides without one, in a single turn. */
const MAX_PREPARATIONS = 2;

interface Preparation {
  readonly list: WaitingList;
  readonly views: PreparedViews;
}

type PassDeps = JobDeps<'acceptsWork' | 'nodes' | 'signal' | 'spec' | 'table'> & {
  runs: Runs;
  callers: Callers;
  meter: UsageMeter;
  evictions: Evictions;
  scheduling: Scheduling;
};

export async function runPass(deps: PassDeps): Promise<void> {
  const { jobs, runs, callers, meter, scheduling, acceptsWork, signal } = deps;
  const isCounting = meter.isDue;
  const follow = (batch: Job[]): void => {
    // A submission may have been withdrawn since the pass began.
    const present = batch.filter((job) => jobs.table.find(job.id) === job);
    runs.measure(present);
    if (!acceptsWork()) return;
    runs.supervise(present);
    if (isCounting) meter.countRunning(present);
  };
  const active = jobs.table.active();
  await forEachBatch(active, follow, signal);
  await forEachBatch(deps.table.alive(), (tasks) => acceptsWork() && runs.killOrphans(tasks), signal);
  if (!acceptsWork()) return;
  callers.check();
  deps.nodes.routeServices();
  meter.countOutside();
  if (isCounting) meter.save();
  const prepared = active.length > BATCH_SIZE ? await prepareInTurns(deps) : undefined;
  if (!acceptsWork()) return;
  scheduling.run(prepared?.list, prepared?.views);
  scheduling.preemption.carryOut(deps.evictions);
  jobs.table.prune();
}

function* prepare(scheduling: Scheduling): Steps<Preparation> {
  return { views: yield* scheduling.prepareRunning(), list: yield* scheduling.listWaiting() };
}

/**
 * Leaves out the jobs that change meanwhile. It begins again if the policy changes, or a job for which room is being kept, since
 * other jobs would take that room.
 */
async function prepareInTurns({
  jobs,
  scheduling,
  spec,
  acceptsWork,
}: PassDeps): Promise<Preparation | undefined> {
  for (let count = 0; count < MAX_PREPARATIONS; count++) {
    const { linux } = spec();
    const isWanted = (): boolean => acceptsWork() && spec().linux === linux;
    const preparing = inTurns(prepare(scheduling), isWanted);
    const changed = await jobs.table.changedDuring(preparing.then(ownTurn));
    const [prepared, ids] = [await preparing, new Set(changed.values().map(({ id }) => id))];
    if (prepared === undefined || !isWanted() || scheduling.reservedIds.some((id) => ids.has(id))) continue;
    const { list, views } = prepared;
    for (const job of changed) views.byJob.delete(job);
    const waiting = list.waiting.filter(({ id }) => !ids.has(id) && !jobs.isBusy(jobs.table.find(id)!));
    return { list: { ...list, waiting }, views };
  }
  return undefined;
}
