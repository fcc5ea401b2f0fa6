/** Limits how much work runs at a time. Waiters enter in the order of their calls. */
export class Semaphore {
  readonly #waiting: (() => void)[] = [];

  constructor(private free: number) {}

  /** @throws the signal's reason when it aborts while waiting. */
  async run<T>(work: () => Promise<T>, aborted?: AbortSignal): Promise<T> {
    await this.#enter(aborted);
    try {
      return await work();
    } finally {
      const next = this.#waiting.shift();
      if (next) next();
      else this.free++;
    }
  }

  async #enter(aborted?: AbortSignal): Promise<void> {
    aborted?.throwIfAborted();
    if (this.free > 0) {
      this.free--;
      return;
    }
    await new Promise<void>((resolve, reject) => {
      const onAbort = () => {
        this.#waiting.splice(this.#waiting.indexOf(enter), 1);
        reject(aborted?.reason);
      };
      const enter = () => {
        aborted?.removeEventListener('abort', onAbort);
        resolve();
      };
      aborted?.addEventListener('abort', onAbort, { once: true });
      this.#waiting.push(enter);
    });
  }
}
