/** Wakes those who wait for a condition to check it again. */
export class Changes {
  readonly #waiters = new Set<() => void>();

  notify(): void {
    for (const wake of this.#waiters) wake();
  }

  /** @throws the reason of the first signal that aborts before `isMet` */
  async until(isMet: () => boolean, ...signals: AbortSignal[]): Promise<void> {
    while (!isMet()) {
      for (const signal of signals) signal.throwIfAborted();
      const { promise, resolve } = Promise.withResolvers<void>();
      const wake = (): void => resolve();
      this.#waiters.add(wake);
      for (const signal of signals) signal.addEventListener('abort', wake);
      await promise;
      this.#waiters.delete(wake);
      for (const signal of signals) signal.removeEventListener('abort', wake);
    }
  }
}

/** @returns undefined if `work` takes longer; it then continues, and its failure is dropped */
export async function within<T>(ms: number, work: Promise<T>): Promise<T | undefined> {
  const timeout = Promise.withResolvers<undefined>();
  const timer = setTimeout(() => timeout.resolve(undefined), ms);
  try {
    return await Promise.race([work, timeout.promise]);
  } finally {
    clearTimeout(timer);
  }
}

/** For the `catch` of background work that is repeated or made up for later. */
export const logFailure =
  (what: string) =>
  (error: unknown): void =>
    console.error(`${what} failed: ${error instanceof Error ? error.message : String(error)}`);
