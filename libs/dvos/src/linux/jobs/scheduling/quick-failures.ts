/**
 * Notices a node on which jobs fail soon after their start. Such a node is always free, so it would consume a whole array.
 * The cause may also be the script. So failures concern only the batch jobs of the same person with the same name, and they are compared
 * with those jobs' failures on other nodes. A new primary forgets them.
 */

const QUICK_MS = 60_000;
const MIN_STREAK = 2;
/** A streak counts if the failure rate on the other nodes would produce it less often than this. */
const MAX_CHANCE = 0.001;
/** From the last failure. `proven`: these jobs work on other nodes, and none has failed there. */
const AVOIDED_MS = { proven: 6 * 3_600_000, other: 600_000 };
const MAX_KINDS = 2_000;

/** Tells which jobs are alike. */
export interface JobKind {
  readonly user: string;
  readonly name: string;
  readonly submittedAt: number;
}

interface Tally {
  started: number;
  failed: number;
  /** Quick failures since the last success. */
  streak: number;
  failedAt: number;
}

interface Suspect {
  readonly node: string;
  readonly failedAt: number;
  /** How long the jobs that were queued at that failure avoid the node. */
  readonly queuedMs: number;
  /** The same for later submissions, which may have a corrected script. */
  readonly laterMs: number;
}

interface Kind {
  readonly byNode: Map<string, Tally>;
  /** Undefined after a change. */
  suspects?: Suspect[];
}

const keyOf = ({ user, name }: JobKind): string => `${user}\n${name}`;

export class QuickFailures {
  /** The most recently started kind is last. */
  readonly #kinds = new Map<string, Kind>();

  noteStart(job: JobKind, node: string): void {
    const key = keyOf(job);
    const { byNode } = this.#kinds.get(key) ?? { byNode: new Map<string, Tally>() };
    byNode.getOrInsert(node, { started: 0, failed: 0, streak: 0, failedAt: 0 }).started++;
    this.#kinds.delete(key);
    this.#kinds.set(key, { byNode });
    if (this.#kinds.size > MAX_KINDS) this.#kinds.delete(this.#kinds.keys().next().value!);
  }

  /** @returns true if such jobs avoid the node from now on */
  noteEnd(job: JobKind, node: string, { hasFailed, ranMs }: { hasFailed: boolean; ranMs: number }): boolean {
    const kind = this.#kinds.get(keyOf(job));
    const tally = kind?.byNode.get(node);
    if (!kind || !tally) return false;
    const isQuickFailure = hasFailed && ranMs <= QUICK_MS;
    const wasAvoided = isQuickFailure && this.avoidedBy(job).includes(node);
    kind.suspects = undefined;
    if (!isQuickFailure) {
      tally.streak = 0;
      return false;
    }
    tally.failed++;
    tally.streak++;
    tally.failedAt = Date.now();
    return !wasAvoided && this.avoidedBy(job).includes(node);
  }

  avoidedBy(job: JobKind): string[] {
    const kind = this.#kinds.get(keyOf(job));
    if (!kind) return [];
    kind.suspects ??= suspectsOf(kind.byNode);
    return kind.suspects.flatMap(({ node, failedAt, queuedMs, laterMs }) =>
      Date.now() < failedAt + (job.submittedAt <= failedAt ? queuedMs : laterMs) ? node : [],
    );
  }

  /** A node that was cordoned may return repaired. */
  forget(nodes: readonly string[]): void {
    for (const node of nodes)
      for (const kind of this.#kinds.values()) if (kind.byNode.delete(node)) kind.suspects = undefined;
  }
}

function suspectsOf(byNode: ReadonlyMap<string, Tally>): Suspect[] {
  const failing = [...byNode].filter(([, { streak }]) => streak >= MIN_STREAK);
  if (failing.length === 0) return [];
  const working = [...byNode.values()].filter(
    ({ started, failed, streak }) => streak < MIN_STREAK && started > failed,
  );
  const sum = (count: 'started' | 'failed'): number => working.reduce((all, tally) => all + tally[count], 0);
  const rate = sum('failed') / sum('started');
  return failing.flatMap(([node, { streak, failedAt }]) => {
    // The other nodes are busy, so nothing tells the node from the script yet.
    if (byNode.size === 1) return { node, failedAt, queuedMs: AVOIDED_MS.other, laterMs: 0 };
    if (working.length === 0 || rate ** streak >= MAX_CHANCE) return [];
    const queuedMs = rate === 0 ? AVOIDED_MS.proven : AVOIDED_MS.other;
    return { node, failedAt, queuedMs, laterMs: AVOIDED_MS.other };
  });
}

export const kindOf = ({ name }: { name: string }, { user, at }: { user: string; at: number }): JobKind => ({
  user,
  name,
  submittedAt: at,
});
