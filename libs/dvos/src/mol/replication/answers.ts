import type { Endpoint } from '@drvs/drvmm-core';

export const NO_BYTES = new Uint8Array(0);

/** Who has not had its answer by then has been told that its home is lost, and has asked again. */
const KEPT_MS = 30_000;

interface Answer {
  readonly server: Endpoint;
  readonly sequence: number;
  readonly at: number;
  readonly message: Uint8Array;
  readonly data: Uint8Array;
}

/**
 * The latest answer to each process. Its call comes again when home was lost before the answer had arrived: then it is
 * answered with the same, and not done twice.
 */
export class Answers {
  readonly #byCaller = new Map<Endpoint, Answer>();

  get size(): number {
    return this.#byCaller.size;
  }

  keep(caller: Endpoint, answer: Answer): void {
    this.#byCaller.delete(caller);
    this.#byCaller.set(caller, answer);
    this.forget(answer.at);
  }

  /** Drops those that nobody can ask for any more. */
  forget(now: number): void {
    for (const [caller, { at }] of this.#byCaller) {
      if (now - at < KEPT_MS) return;
      this.#byCaller.delete(caller);
    }
  }

  find(server: Endpoint, caller: Endpoint, sequence: number): Answer | undefined {
    const answer = this.#byCaller.get(caller);
    return answer?.server === server && answer.sequence === sequence && sequence !== 0 ? answer : undefined;
  }
}
