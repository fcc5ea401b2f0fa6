/** Resolves a host name to a person's own jobs: `task-12`, or the name of a node as `squeue` prints it. */
import type { JobDeps } from '../job-deps.js';
import { hostOf, type Job, type Run } from '../records/job-record.js';

export interface JobPlace {
  readonly job: Job;
  readonly part: Run['parts'][number];
}

/** The newest job is first. Jobs that have moved away from the node follow, so that a name stays valid in a drain. */
export function jobPlacesAt({ jobs, table }: JobDeps<'table'>, user: string, host: string): JobPlace[] {
  const places = jobs.table
    .active()
    .filter((job) => job.state === 'RUNNING' && jobs.table.submissionOf(job).user === user)
    .sort((a, b) => b.run!.startedAt - a.run!.startedAt || b.id - a.id)
    .flatMap((job) => job.run!.parts.map((part) => ({ job, part })));
  const present = places.filter(({ part }) =>
    [hostOf(part), table.find(part.pid)?.record.node].includes(host),
  );
  const moved = places.filter(({ job, part }) => mayComeFrom(host, job.run!, part.node));
  return [...new Set([...present, ...moved])];
}

/** Follows the recorded moves. Those do not name the part, and a saved job may continue anywhere. */
function mayComeFrom(origin: string, { moves = [], save }: Run, node: string): boolean {
  const reached = new Set([origin]);
  for (const { from, to } of moves) {
    if (to !== undefined && reached.has(from)) reached.add(to);
    if (to === undefined && [from, ...(save?.nodes ?? [])].some((each) => reached.has(each))) return true;
  }
  return reached.has(node);
}
