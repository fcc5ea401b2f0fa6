/** The job queue for the API. */

import { msg, reviveMessage, type ServiceMethods } from '@drvs/contracts';
import { hasWords } from '@drvs/contracts/search';
import { askerOf, type OptionalMethods } from '../driver/methods.js';
import { maySeePerson } from '../supervisor/people/visibility.js';
import type { Parts } from '../supervisor/primary/parts.js';
import { scriptOf, submitJob, submitLike } from './job-submission.js';
import { arraySummary } from './jobs/accounting/array-summary.js';
import { totalChargesOf } from './jobs/accounting/budgets.js';
import { jobReport } from './jobs/accounting/job-report.js';
import { dailyUsageOf, type UsageMeter } from './jobs/accounting/usage-meter.js';
import { actorOf } from './jobs/commands/job-actor.js';
import { changeJobs, controlJobs } from './jobs/commands/job-control.js';
import { requireOwnJobs } from './jobs/commands/job-rights.js';
import { jobFilterFor } from './jobs/commands/job-visibility.js';
import { type DrainDeps, planDrain } from './jobs/drain/drain-plan.js';
import { endTasksOn } from './jobs/drain/end-tasks.js';
import { historyMethods } from './jobs/history/history-methods.js';
import { unknownJob } from './jobs/job-error.js';
import type { Borrowing } from './jobs/loans/borrowing.js';
import { roomsToLend } from './jobs/loans/loans.js';
import { setDetail } from './jobs/records/job-detail.js';
import { countOf, hasEnded, type Job, shownStateOf } from './jobs/records/job-record.js';
import { jobRow } from './jobs/records/job-row.js';
import { namesWholeArray, type Selection } from './jobs/records/job-table.js';
import { outputOf } from './jobs/running/job-output.js';
import { tasksOf } from './jobs/running/job-tasks.js';
import { unfitAfterDrain } from './jobs/scheduling/capacity.js';
import { NodeRules } from './jobs/scheduling/node-rules.js';
import type { QueueBackupMethods } from './queue-backup.js';
import type { SlurmDeps } from './slurm/invocation.js';

const MAX_UNFIT_JOBS = 100;

type JobMethodDeps = Parts<'files' | 'tasks'> &
  SlurmDeps &
  DrainDeps & { meter: UsageMeter; borrowing: Borrowing };

export function jobMethods(
  deps: JobMethodDeps,
): Omit<OptionalMethods['slurmJobs'], keyof QueueBackupMethods | keyof typeof ServiceMethods> {
  const { jobs, people } = deps;
  const { table } = jobs;
  const visibleTo = (request: unknown): ((job: Job) => boolean) => {
    const isVisible = jobFilterFor(deps, people.viewerOf(askerOf(request)));
    return (job) => isVisible(table.submissionOf(job));
  };
  /** Of an array: one that waits or runs, or else one that has failed. */
  const one = (name: string, request: unknown): Selection => {
    const all = table.select(name);
    if (all.length === 0 || !visibleTo(request)(all[0]!.job)) throw unknownJob();
    return (
      all.find(({ job }) => !hasEnded(job)) ?? all.find(({ job }) => job.state !== 'COMPLETED') ?? all[0]!
    );
  };
  return {
    ...historyMethods(jobs),
    'job.submit': async (params, { signal }) => jobRow(deps, { job: await submitJob(deps, params, signal) }),
    'job.submitLike': async (params, { signal }) =>
      jobRow(deps, { job: await submitLike(deps, one(params.like, params).job, params, signal) }),
    'job.list': ({ phase, user, state, array, search, before, limit, ...request }) =>
      (phase === 'active' ? table.active() : table.all())
        .filter(visibleTo(request))
        .filter(
          (job) => job.id < (before ?? Number.POSITIVE_INFINITY) && (phase !== 'ended' || hasEnded(job)),
        )
        .filter((job) => user === undefined || table.submissionOf(job).user === user)
        .filter((job) => state === undefined || shownStateOf(job) === state)
        .filter((job) => array === undefined || job.submission === array)
        .filter((job) => search === undefined || isFoundBy(deps, search, job))
        .sort((a, b) => b.id - a.id)
        .slice(0, limit)
        .map((job) => jobRow(deps, { job })),
    'job.show': ({ job, ...request }) => jobRow(deps, one(job, request)),
    'job.report'({ job: name, ...request }) {
      const { job } = one(name, request);
      const submission = table.submissionOf(job);
      const named = table.select(name).map((each) => each.job);
      if (!submission.array || !namesWholeArray(name, job)) return jobReport(deps, job, named);
      const isComplete = named.length >= submission.array.count;
      return { ...jobReport(deps, job, isComplete ? named : []), array: arraySummary(submission, named) };
    },
    'job.script'({ job, ...request }) {
      requireOwnJobs(deps, actorOf(request), 'job.script', [one(job, request)]);
      return scriptOf(deps, one(job, request).job, request.user);
    },
    'job.output'({ job, stream, ...request }) {
      requireOwnJobs(deps, actorOf(request), 'job.output', [one(job, request)]);
      return outputOf(deps, one(job, request).job, stream);
    },
    async 'job.control'({ job, action, ...request }) {
      const actor = actorOf(request);
      requireOwnJobs(deps, actor, `job.${action}`, [one(job, request)]);
      await controlJobs(deps, table.select(job), action, actor);
      return jobRow(deps, one(job, request));
    },
    'job.usage'(request) {
      const viewer = people.viewerOf(askerOf(request));
      deps.meter.countRunning();
      return [...table.accounts.values()]
        .filter(({ user }) => maySeePerson(people, viewer, user))
        .flatMap(({ user, months }) => months.map((month) => ({ ...month, user })))
        .sort((a, b) => b.month.localeCompare(a.month) || b.cpuHours - a.cpuHours);
    },
    'job.dailyUsage': ({ from, offset }) =>
      dailyUsageOf(table, from, offset).map((row) => ({
        ...row,
        departmentId: people.departmentOf(row.user),
      })),
    'job.projectCharges'() {
      deps.meter.countRunning();
      return [...totalChargesOf(deps).values()];
    },
    'job.offer': () => ({
      isNeeded: deps.scheduling.counts.waiting > 0 || deps.scheduling.advanceReservations.needsLentRoom,
      rooms: roomsToLend(deps, deps.scheduling.running()),
    }),
    'job.borrow': (params) => deps.borrowing.serve(params),
    'job.listUnfit'(drain) {
      const stopsFitting = unfitAfterDrain(deps, drain);
      const rules = new NodeRules(deps);
      return table
        .active()
        .filter(
          (job) => job.state === 'PENDING' && stopsFitting(rules.requestsOf(job, table.submissionOf(job))),
        )
        .slice(0, MAX_UNFIT_JOBS)
        .map((job) => ({ job: job.id, name: job.name, user: table.submissionOf(job).user }));
    },
    'job.listUnsavable': () => deps.scheduling.advanceReservations.listUnsavable(),
    'job.previewRequeue': ({ node }) =>
      requeueableOn(deps, node)
        .flatMap((job) => tasksOf(deps.table, job))
        .flatMap((task) => (task ? [task, ...deps.table.containersOf(task.pid)] : []))
        .map(({ pid }) => pid),
    async 'job.requeueOn'({ node }) {
      const there = requeueableOn(deps, node);
      await changeJobs(
        deps,
        there.map((job) => ({ job })),
        (job) => {
          setDetail(job, msg`requeued for the maintenance of ${node}`);
          deps.runs.stop(job, 'PENDING');
        },
      );
      return there.map(({ id }) => id);
    },
    'job.endTasksOn': (params) => endTasksOn(deps, params).then(() => ({})),
    'job.reserve'({ key, durationMs, closed, arrivals }) {
      deps.scheduling.claims.set(key, { closed, arrivals }, durationMs);
      return {};
    },
    'job.planDrain': (params) => planDrain(deps, params),
    async 'job.save'({ job: id, reason, reasonText }) {
      const job = table.find(id);
      const text = reviveMessage(reason, reasonText);
      return { bytes: job ? await deps.saves.save(job, { cause: 'drain', text }) : 0 };
    },
    'job.resumeInPlace': ({ jobs: ids }) => ids.filter((id) => deps.scheduling.resumeInPlace(id)),
    'job.countOfDepartment'({ departmentId }) {
      const isOfIt = (user: string | undefined): boolean => people.departmentOf(user) === departmentId;
      const own = table.active().filter((job) => isOfIt(table.submissionOf(job).user));
      return {
        running: own.filter(({ state }) => state !== 'PENDING').length,
        waiting: own.reduce((sum, job) => sum + (job.state === 'PENDING' ? countOf(job) : 0), 0),
        otherTasks: deps.table.alive().filter(({ record }) => record.job === undefined && isOfIt(record.user))
          .length,
      };
    },
    'job.saved': () => deps.saves.list(),
  };
}

function requeueableOn({ jobs: { table } }: JobMethodDeps, node: string): Job[] {
  const isHere = (job: Job): boolean =>
    job.state === 'RUNNING' && !job.run!.stop && job.run!.parts.some((part) => part.node === node);
  return table.active().filter((job) => isHere(job) && table.submissionOf(job).mayRequeue);
}

function isFoundBy({ jobs: { table }, spec }: JobMethodDeps, search: string, job: Job): boolean {
  return hasWords(search, [table.nameOf(job), job.name, table.submissionOf(job).user, spec().drvmName]);
}
