import type { JobReport, JobRequest, JobSuggestion, JobWait } from '@drvs/contracts';
import { countWaiting, fairShareOf, type QueueState, type WaitingJob } from '@drvs/policy';
import type { JobDeps } from '../job-deps.js';
import { elapsedMsOf, hasEnded, type Job, qosOf, sizeOf } from '../records/job-record.js';
import { type CapacityDeps, jobSlices, misfitOf, reservedCpusOf } from '../scheduling/capacity.js';
import { NodeRules } from '../scheduling/node-rules.js';
import { partitionsOfJob, policyOf, qosNamed } from '../scheduling/partitions.js';
import type { Scheduling } from '../scheduling/scheduling.js';
import { samplesOf } from './job-profile.js';
import { NO_SUGGESTION, suggestRequest } from './suggest-request.js';

const MIB = 1_048_576;
const MAX_TERMS_SHOWN = 20;

type ReportDeps = CapacityDeps & JobDeps<'spec'> & { scheduling: Pick<Scheduling, 'recentState'> };

/** @param named the jobs that the request names: `job` alone, or elements of its array. Empty if some are forgotten */
export function jobReport(deps: ReportDeps, job: Job, named: readonly Job[]): JobReport {
  const submission = deps.jobs.table.submissionOf(job);
  const { run } = job;
  const size = sizeOf(job, submission);
  const reservedCpus = run ? reservedCpusOf(run.parts, jobSlices(deps)) : size.cpus;
  const share = (used: number, all: number): number | null =>
    run?.peakBytes && all > 0 ? Math.min(1, used / all) : null;
  return {
    directory: submission.cwd,
    project: submission.account ?? null,
    ranks: submission.request.ranks,
    nodeCount: size.parts,
    scratchMiB: submission.request.scratchMiB ?? null,
    reservedCpus,
    wait: job.state === 'PENDING' ? waitOf(deps.scheduling.recentState(), job) : null,
    ...samplesOf(run, size),
    moves: (run?.moves ?? []).map(({ atMs, from, to = null }) => ({
      elapsedSeconds: Math.floor(atMs / 1_000),
      from,
      to,
    })),
    cpuEfficiency: share(run?.cpuMs ?? 0, elapsedMsOf(job) * reservedCpus),
    memoryEfficiency: share((run?.peakBytes ?? 0) / MIB, size.memoryMiB),
    suggestion: suggestionFor(deps, job, named, reservedCpus / size.cpus),
  };
}

function waitOf({ nodes, running, waiting, usage, tree }: QueueState, job: Job): JobWait {
  const position = waiting.findIndex(({ id }) => id === job.id);
  const own = waiting[position];
  const fairShare = fairShareOf({ usage, tree });
  const rankOf = ({ priority = 0 }: WaitingJob): number => priority;
  const isUsable = ({ node }: { node: string }): boolean =>
    own === undefined ||
    waiting.some(({ id, request }) => id === job.id && !request.excludedNodes?.includes(node));
  const ahead = waiting.filter(
    (other, at) =>
      own &&
      !own.isDisplaced &&
      other.id !== own.id &&
      (other.isDisplaced ||
        (rankOf(own) - rankOf(other) || fairShare.compare(other, own) || at - position) < 0),
  );
  const held = Map.groupBy(
    running.flatMap(({ parts }) => parts),
    ({ node }) => node,
  );
  return {
    jobsAhead: countWaiting(ahead),
    free: nodes.filter(isUsable).map((offer) => {
      const left = (name: 'cpus' | 'memoryMiB' | 'gpus'): number =>
        Math.max(
          0,
          Math.floor((held.get(offer.node) ?? []).reduce((rest, part) => rest - part[name], offer[name])),
        );
      return { node: offer.node, cpus: left('cpus'), memoryMiB: left('memoryMiB'), gpus: left('gpus') };
    }),
    dependsOn: (job.dependency?.terms ?? [])
      .filter(({ isMet }) => !isMet)
      .slice(0, MAX_TERMS_SHOWN)
      .map(({ kind, job: other }) => (other ? `${kind}:${other}` : kind)),
    notBefore: job.notBefore ? new Date(job.notBefore).toISOString() : null,
  };
}

/** The named elements of an array are submitted again together, so the largest of them decides. */
function suggestionFor(deps: ReportDeps, job: Job, members: readonly Job[], cpuShare: number): JobSuggestion {
  const { table } = deps.jobs;
  const submission = table.submissionOf(job);
  if (members.length === 0 || !members.every(hasEnded) || submission.isSavedAtLimit) return NO_SUGGESTION;
  const size = sizeOf(job, submission);
  const runs = members.map((member) => {
    const elapsedSeconds = elapsedMsOf(member) / 1_000;
    const meanCpus = (member.run?.cpuMs ?? 0) / 1_000 / Math.max(1, elapsedSeconds);
    const sampled = size.cpus > 1 ? samplesOf(member.run, size).samples.map(({ cpus }) => cpus ?? 0) : [];
    return {
      state: member.state,
      hasMemoryKills: member.run?.hasMemoryKills ?? member.state === 'OUT_OF_MEMORY',
      elapsedSeconds,
      peakCpus: Math.max(meanCpus, ...sampled) / cpuShare,
      peakMemoryMiB: Math.max(member.run?.peakBytes ?? 0, member.run?.kernelPeakBytes ?? 0) / MIB,
    };
  });
  const policy = policyOf(deps);
  const [request = submission.request] = new NodeRules(deps).requestsOf(job, submission);
  const terms = [policy, ...partitionsOfJob(policy, job, submission), qosNamed(policy, qosOf(submission))];
  return suggestRequest(
    runs,
    { ...size, ranks: submission.request.ranks, limitSeconds: job.limitSeconds },
    {
      memoryMiB: (wantedMiB) => fittingMemoryMiB(deps, request, wantedMiB),
      limitSeconds: Math.min(...terms.map((each) => each?.maxMinutes ?? Number.POSITIVE_INFINITY)) * 60,
    },
  );
}

function fittingMemoryMiB(deps: ReportDeps, request: JobRequest, wantedMiB: number): number {
  const slices = jobSlices(deps);
  let [fitting, tooMuch] = [0, wantedMiB + 1];
  while (tooMuch - fitting > 1) {
    const memoryMiB = Math.floor((fitting + tooMuch) / 2);
    if (misfitOf(deps, deps.jobs.scratch, { ...request, memoryMiB, memoryPerCpuMiB: undefined }, slices))
      tooMuch = memoryMiB;
    else fitting = memoryMiB;
  }
  return fitting;
}
