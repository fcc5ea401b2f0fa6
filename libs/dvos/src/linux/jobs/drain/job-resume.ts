/** Continues a saved job where the scheduler has placed it. After a failure it keeps its checkpoints, and waits or is held. */
import { setTimeout as sleep } from 'node:timers/promises';
import { DrvsError, msg } from '@drvs/contracts';
import type { JobPart } from '@drvs/policy';
import { logFailure } from '../../../driver/log-failure.js';
import type { Task } from '../../../supervisor/primary/task.js';
import { ResumeRefusal, resumeTasks, type SaveDeps } from '../../migration/saved-tasks.js';
import type { JobDeps } from '../job-deps.js';
import { setDetail, storedDetailOf } from '../records/job-detail.js';
import { holdForOwner, type Job } from '../records/job-record.js';
import { measure, withContainers } from '../running/job-tasks.js';
import { misfitOf } from '../scheduling/capacity.js';
import { NodeRules } from '../scheduling/node-rules.js';
import type { StartFailures } from '../scheduling/start-failures.js';
import { commitSave, holdIfLost } from './job-save.js';

/** These say nothing about the job or its checkpoint. */
const TRANSIENT_CODES = ['NodeUnreachable', 'ContainerUnreachable', 'OperationUnderWay', 'Cancelled'];
/** After a transient failure, the job keeps its room for this long and is then placed again. */
const RETRY_MS = 1_000;

export type ResumeDeps = SaveDeps & JobDeps<'spec' | 'isStopping'>;

export function resumeJob(
  deps: ResumeDeps,
  job: Job,
  parts: readonly JobPart[],
  failures: StartFailures,
): void {
  const tasks = job.run!.parts.flatMap((part, position) => {
    const { node, cpus } = parts[position]!;
    Object.assign(part, { node, cpus });
    const group = withContainers(deps, deps.table.known(part.pid));
    for (const task of group) {
      const reservation = { ...task.record.reservation!, cpus };
      Object.assign(task.record, { index: deps.peers.indexOf(node), node, reservation });
      task.state = 'starting';
    }
    return group;
  });
  job.state = 'RUNNING';
  job.run!.save!.hasFailed = undefined;
  deps.jobs
    .whileBusy([job], () => resume(deps, job, tasks, failures))
    .catch(logFailure(`resuming job ${job.id}`));
}

async function resume(
  deps: ResumeDeps,
  job: Job,
  tasks: readonly Task[],
  failures: StartFailures,
): Promise<void> {
  const nodes = job.run!.parts.map(({ node }) => node);
  const isStopping = (): boolean =>
    deps.isStopping() || tasks.some(({ index }) => deps.nodes.isStopping(index));
  let hasBegun = false;
  try {
    await deps.files.requireRoom();
    hasBegun = true;
    await resumeTasks(deps, tasks, {
      commit: (checkpoints) => commitSave(deps, job, checkpoints),
      requireWanted() {
        if (isStopping()) throw new DrvsError('Cancelled', 'the DRVM is stopping');
      },
    });
    failures.clear(job, nodes);
    if (job.detailCode === 'not-resumed') setDetail(job, undefined);
    holdIfLost(deps, job, tasks);
    measure(deps, job);
  } catch (error) {
    deps.signal.throwIfAborted();
    const refusal = error instanceof ResumeRefusal ? error : undefined;
    const { code, texts } = DrvsError.from(refusal?.cause ?? error);
    const detail = msg`it could not be resumed, and keeps its checkpoint: ${texts.message}`;
    const isNodeLost = tasks.some(({ state }) => state === 'lost');
    const isTransient = isNodeLost || TRANSIENT_CODES.includes(code) || isStopping();
    for (const task of tasks) deps.tasks.lose(task, String(detail));
    if (isTransient && !isNodeLost) await sleep(RETRY_MS);
    if (job.run!.stop) return;
    job.state = 'PENDING';
    setDetail(job, detail, 'not-resumed');
    if (!hasBegun) failures.note(job, nodes, detail, false);
    else if (!isTransient) waitOrHold(deps, job, code, refusal?.node, failures);
  }
  deps.jobs.table.saveLater(job);
}

/**
 * A job waits on after a lack of room, or if a node on which it never ran refuses it and another may take it.
 * If one of its former nodes refuses it, that node has changed, and the others may be about to.
 * The restore of a preemptible job also fails if its loan is taken back meanwhile.
 */
function waitOrHold(
  deps: ResumeDeps,
  job: Job,
  code: DrvsError['code'],
  refusing: string | undefined,
  failures: StartFailures,
): void {
  const { parts, save } = job.run!;
  const submission = deps.jobs.table.submissionOf(job);
  const { isPreemptible } = submission;
  const request = new NodeRules(deps).requestsOf(job, submission)[0]!;
  const nodes = refusing === undefined ? parts.map(({ node }) => node) : [refusing];
  const tried = [...nodes, ...failures.of(job).map(({ node }) => node)];
  const excludedNodes = [...(request.excludedNodes ?? []), ...tried];
  const mayFitElsewhere =
    save!.nodes.some((node) => !excludedNodes.includes(node)) ||
    !misfitOf(deps, deps.jobs.scratch, { ...request, excludedNodes });
  const waits =
    code === 'InsufficientResources' || (isPreemptible && code !== 'StorageDamaged')
      ? mayFitElsewhere || !failures.keepsFailing(job)
      : mayFitElsewhere &&
        code !== 'StorageDamaged' &&
        refusing !== undefined &&
        !save!.nodes.includes(refusing);
  if (waits) {
    failures.note(job, nodes, storedDetailOf(job)!, true);
    return;
  }
  failures.clear(job, tried);
  save!.hasFailed = true;
  holdForOwner(job);
  const text = `job ${deps.jobs.table.nameOf(job)} is held: ${job.detail}. \`scontrol release\` tries again`;
  deps.announce('process.migration-failed', deps.table.known(parts[0]!.pid), text);
}
