/** Gives up a step that keeps a task paused without making progress. A slow one may take as long as it needs. */
import { type CheckpointProgress, DrvsError, msg } from '@drvs/contracts';
import { within } from '@drvs/drvmm-core/async';

const POLL_MS = 5_000;
/** Longer than an agent's restart and than CRIU's own limit on freezing, and half of the API's deadline for a move. */
export const STALL_MS = 90_000;

export interface WatchedNode {
  readonly name: string;
  /** Rejects unless the node responds within STALL_MS. */
  progress(): Promise<CheckpointProgress>;
}

/**
 * Counts polls, not time, so a primary that was itself suspended blames nobody. A late response counts too, because an
 * overloaded node sends no other.
 * @throws DrvsError Timeout; `work` then goes on
 */
export async function unlessStalled<T>(
  work: Promise<T>,
  nodes: readonly WatchedNode[],
  pollMs = POLL_MS,
): Promise<T> {
  const done = work.then((result) => ({ result }));
  const marks = new Map<WatchedNode, string>();
  /** Null while a node has not responded to its latest poll. */
  const reports: (CheckpointProgress | null)[] = nodes.map(() => null);
  const polled = new Set<WatchedNode>();
  let stalledPolls = 0;
  const poll = async (node: WatchedNode, at: number): Promise<void> => {
    polled.add(node);
    reports[at] = null;
    const report = await node.progress().catch(() => null);
    polled.delete(node);
    reports[at] = report;
    if (report === null || report.mark === marks.get(node)) return;
    marks.set(node, report.mark);
    stalledPolls = 0;
  };
  for (;;) {
    const outcome = await within(pollMs, done);
    if (outcome) return outcome.result;
    if (++stalledPolls * POLL_MS > STALL_MS) throw stalled(nodes, reports);
    for (const [at, node] of nodes.entries()) if (!polled.has(node)) void poll(node, at);
  }
}

/** For a step that cannot be given up: `onStall` gets the error, and the step is still awaited. */
export async function reportingStall<T>(
  work: Promise<T>,
  nodes: readonly WatchedNode[],
  onStall: (error: DrvsError) => void,
  pollMs = POLL_MS,
): Promise<T> {
  await unlessStalled(Promise.allSettled([work]), nodes, pollMs).catch(onStall);
  return work;
}

function stalled(nodes: readonly WatchedNode[], reports: readonly (CheckpointProgress | null)[]): DrvsError {
  const where = (step: string | undefined) => nodes.find((_, at) => reports[at]?.step === step)?.name;
  const [silent, restoring, saving] = [where(undefined), where('restore'), where('dump')];
  const cause =
    (silent && msg`${silent} or its agent is not responding`) ??
    (restoring && msg`CRIU on ${restoring} hangs while restoring it, or waits for one of its file locks`) ??
    (saving && msg`CRIU on ${saving} hangs while saving it`) ??
    msg`its checkpoint is not arriving on ${nodes.at(-1)!.name}`;
  return new DrvsError('Timeout', msg`there was no progress for ${STALL_MS / 1_000} s: ${cause}`, {
    hint: 'Check the storage pool, the network and the agents’ logs, then try again.',
  });
}
