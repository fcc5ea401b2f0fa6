/** A limit that several waiting jobs draw on, such as one person's CPUs. */
export interface Quota {
  readonly key: string;
  /** What one job takes. */
  readonly need: number;
  /** What the running jobs leave. */
  readonly left: number;
}

/** What the starts of one pass have taken of their quotas. */
export class QuotaLedger {
  readonly #taken = new Map<string, number>();

  allows(quotas: readonly Quota[] = []): boolean {
    return quotas.every(({ key, need, left }) => (this.#taken.get(key) ?? 0) + need <= left);
  }

  /** @returns false, and takes nothing, if a quota is used up */
  take(quotas: readonly Quota[] = []): boolean {
    if (!this.allows(quotas)) return false;
    for (const { key, need } of quotas) this.#taken.set(key, (this.#taken.get(key) ?? 0) + need);
    return true;
  }
}
