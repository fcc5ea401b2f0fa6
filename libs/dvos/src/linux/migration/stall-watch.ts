/** Gives up a step that keeps a task paused without making progress. A slow one may take as long as it needs. */
import { type CheckpointProgress, DrvsError, msg } from '@drvs/contracts';
import { within } from '@drvs/drvmm-core/async';

export const POLL_MS = 5_000;
/** Longer than an agent's restart and than CRIU's own limit on freezing, and half of the API's deadline for a move. */
const STALL_MS = 90_000;

export interface WatchedNode {
  readonly name: string;
  /** Rejects unless the node responds within POLL_MS. */
  progress(): Promise<CheckpointProgress>;
}

/** Counts polls, not time, so a primary that was itself suspended blames nobody. @throws DrvsError Timeout; `work` then goes on */
export async function unlessStalled<T>(
  work: Promise<T>,
  nodes: readonly WatchedNode[],
  pollMs = POLL_MS,
): Promise<T> {
  const done = work.then((result) => ({ result }));
  const marks = new Map<WatchedNode, string>();
  let polling: Promise<(CheckpointProgress | null)[]> = Promise.resolve([]);
  for (let stalledPolls = 0; ; ) {
    const outcome = await within(pollMs, done);
    if (outcome) return outcome.result;
    // The poll that began one period ago.
    const reports = await Promise.race([polling, done]);
    if ('result' in reports) return reports.result;
    stalledPolls++;
    for (const [at, report] of reports.entries()) {
      if (report === null || report.mark === marks.get(nodes[at]!)) continue;
      marks.set(nodes[at]!, report.mark);
      stalledPolls = 0;
    }
    if (stalledPolls * POLL_MS >= STALL_MS) throw stalled(nodes, reports);
    polling = Promise.all(nodes.map((node) => node.progress().catch(() => null)));
  }
}

function stalled(nodes: readonly WatchedNode[], reports: readonly (CheckpointProgress | null)[]): DrvsError {
  const where = (step: string | undefined) => nodes.find((_, at) => reports[at]?.step === step)?.name;
  const [silent, restoring, saving] = [where(undefined), where('restore'), where('dump')];
  const cause =
    (silent && `${silent} or its agent is not responding`) ??
    (restoring && `CRIU on ${restoring} hangs while restoring it, or waits for one of its file locks`) ??
    (saving && `CRIU on ${saving} hangs while saving it`) ??
    `its checkpoint is not arriving on ${nodes.at(-1)!.name}`;
  return new DrvsError('Timeout', msg`there was no progress for ${STALL_MS / 1_000} s: ${cause}`, {
    hint: 'Check the storage pool, the network and the agents’ logs, then try again.',
  });
}
