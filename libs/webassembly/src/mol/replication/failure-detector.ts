/** Unanswered probes in a row after which a node is also asked over its link, in case only datagrams are lost. */
export const DOUBTED_AFTER = 4;
/** Unanswered probes in a row after which it is silent. */
export const SILENT_AFTER = 10;
/** The same for a node whose process is known to exist: it is short of CPU, or hung. */
export const SLOW_SILENT_AFTER = 200;

/**
 * Decides which nodes have fallen silent. It counts rounds of probes, not time, so that a stall of this container is not held
 * against others. Only a node that has echoed a probe before is judged: where datagrams never get through, nobody is silent.
 */
export class FailureDetector {
  /** Rounds since each node was heard, by its index. */
  readonly #missed = new Map<number, number>();
  /** Rounds since then that were not counted, because the node was alive. */
  readonly #excused = new Map<number, number>();

  has(node: number): boolean {
    return (this.#missed.get(node) ?? 0) >= SILENT_AFTER;
  }

  heard(node: number): void {
    this.#missed.set(node, 0);
    this.#excused.delete(node);
  }

  /** The node's process exists: the count starts again, up to SLOW_SILENT_AFTER rounds in all. */
  seenAlive(node: number): void {
    const missed = this.#missed.get(node);
    if (missed === undefined) return;
    const excused = (this.#excused.get(node) ?? 0) + missed;
    if (excused + SILENT_AFTER > SLOW_SILENT_AFTER) return;
    this.#excused.set(node, excused);
    this.#missed.set(node, 0);
  }

  /** A round of probes goes to `watched`; all others are forgotten. @returns those that are doubted, or silent, from now on */
  round(watched: readonly number[]): { doubted: number[]; silent: number[] } {
    const doubted: number[] = [];
    const silent: number[] = [];
    for (const [node, before] of this.#missed) {
      if (!watched.includes(node)) {
        this.#missed.delete(node);
        continue;
      }
      this.#missed.set(node, before + 1);
      if (before + 1 === DOUBTED_AFTER) doubted.push(node);
      if (before + 1 === SILENT_AFTER) silent.push(node);
    }
    return { doubted, silent };
  }
}
