/** Wakes those who wait for a condition to check it again. */
export class Changes {
  readonly #waiters = new Set<() => void>();

  get isAwaited(): boolean {
    return this.#waiters.size > 0;
  }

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

  /** As `until`, with a time limit. @returns whether the condition was met */
  async within(timeoutMs: number, isMet: () => boolean, ...signals: AbortSignal[]): Promise<boolean> {
    const timeout = AbortSignal.timeout(Math.ceil(timeoutMs));
    await this.until(isMet, ...signals, timeout).catch((error: unknown) => {
      if (error !== timeout.reason) throw error;
    });
    return isMet();
  }
}

/** Changes for each pid that somebody waits for. */
export class ChangesByPid {
  readonly #changes = new Map<number, Changes>();

  notify(pid: number): void {
    this.#changes.get(pid)?.notify();
  }

  async until(pid: number, isMet: () => boolean, ...signals: AbortSignal[]): Promise<void> {
    const changes = this.#changes.getOrInsertComputed(pid, () => new Changes());
    try {
      await changes.until(isMet, ...signals);
    } finally {
      if (!changes.isAwaited && this.#changes.get(pid) === changes) this.#changes.delete(pid);
    }
  }
}
