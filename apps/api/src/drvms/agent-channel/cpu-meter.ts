/** Turns the CPU time that containers report into their current use. */
export class CpuMeter {
  readonly #readings = new Map<string, { cpuMs: number; atMs: number; milli: number }>();

  /** @param minMs a reading that comes sooner after the previous one repeats its result */
  constructor(private readonly minMs = 1) {}

  /**
   * Milli-vCPU used since the previous reading; 0 for a container that was restarted.
   * @param atMs when the report came in, by this process's clock
   */
  read(key: string, cpuMs: number, atMs: number): number {
    const before = this.#readings.get(key);
    if (before && atMs - before.atMs < this.minMs) return before.milli;
    const milli =
      before && cpuMs >= before.cpuMs ? ((cpuMs - before.cpuMs) / (atMs - before.atMs)) * 1_000 : 0;
    this.#readings.set(key, { cpuMs, atMs, milli });
    return milli;
  }

  clear(): void {
    this.#readings.clear();
  }
}
