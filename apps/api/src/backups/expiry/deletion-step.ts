/** The next step towards the deletion of a DRVM whose keep period is over, as a pure function of its latest operation. */
import { z } from 'zod';
import { BackupWork } from '../../drvms/lifecycle/backup-work.js';
import type { Operation } from '../../gen/client.js';

const MINUTE_MS = 60_000;
const DAY_MS = 86_400_000;
const MAX_RETRY_DELAY_MS = 6 * 60 * MINUTE_MS;

export type LatestOperation = Pick<
  Operation,
  'id' | 'kind' | 'state' | 'params' | 'result' | 'error' | 'endedAt'
>;

export interface DeletionFacts {
  leaseGeneration: number;
  dueAtMs: number;
  isStopped: boolean;
  /** Of those that may have changed its files, so without deletions. None is in progress. */
  latest: LatestOperation | null;
  /** `latest` made a backup that is in the repository and verified. */
  isVerified: boolean;
  /** When a deletion that followed `latest` failed. It may have removed files, so no new backup replaces that one. */
  deletionFailedAtMs: number | null;
}

export interface DeletionStep {
  do: 'stop' | 'back-up' | 'delete' | 'wait';
  /** Why the last attempt did not lead to the deletion. */
  fault?: string;
}

export function nextDeletionStep(facts: DeletionFacts, nowMs: number): DeletionStep {
  const { leaseGeneration, dueAtMs, isStopped, latest, isVerified, deletionFailedAtMs } = facts;
  const attempt = isStopped ? 'back-up' : 'stop';
  if (latest === null) return { do: attempt };
  const endedMs = latest.endedAt?.getTime() ?? nowMs;
  // The delay doubles, as it is the time that the attempts have taken so far.
  const isRetryDue = (failedMs: number): boolean =>
    nowMs - failedMs >= Math.min(Math.max(failedMs - dueAtMs, MINUTE_MS), MAX_RETRY_DELAY_MS);
  const isFinal =
    latest.kind === 'drvm.backup' && BackupWork.parse(latest.params).finalFor === leaseGeneration;
  if (latest.state !== 'succeeded' && (isFinal || (latest.kind === 'drvm.stop' && !isStopped))) {
    const fault = z.object({ message: z.string() }).safeParse(latest.error).data?.message ?? latest.state;
    return { do: isRetryDue(endedMs) ? attempt : 'wait', fault };
  }
  if (!isFinal || !isStopped) return { do: attempt };
  const { warnings = [], harmlessWarnings = [] } = (latest.result ?? {}) as {
    warnings?: string[];
    harmlessWarnings?: string[];
  };
  // Any other warning means that the backup may lack data, and keeps the DRVM.
  const fault = warnings.find((warning) => !harmlessWarnings.includes(warning));
  const isRecent = nowMs - endedMs < DAY_MS;
  if (fault !== undefined) return { do: isRecent ? 'wait' : 'back-up', fault };
  if (!isVerified) return { do: 'back-up' };
  if (deletionFailedAtMs !== null) return { do: isRetryDue(deletionFailedAtMs) ? 'delete' : 'wait' };
  // Snapshots and hand-outs change a stopped DRVM without an operation.
  const { isOutdated } = latest.params as { isOutdated?: boolean };
  return { do: isRecent && !isOutdated ? 'delete' : 'back-up' };
}
