/**
 * Raises a slice's CPU quota while it saves, sends or restores tasks, so that a small or busy slice does not lengthen their pause.
 * The tasks' common group keeps the slice's own quota, except during a restore, which CRIU runs inside that group.
 */
import type { Cgroup } from '../../host/cgroups/cgroup-tree.js';

/** However many checkpoints are under way. The node's quota and the slices' weights still apply. */
const EXTRA_CPU_MILLI = 1_000;

export class CpuBoost {
  readonly #checkpoints = new Set<string>();
  #restores = 0;
  #cpuMilli = 0;

  constructor(
    private readonly groups: { slice: Cgroup; tasks: Cgroup },
    private readonly warn: (error: unknown) => void,
  ) {}

  get extraCpuMilli(): number {
    return this.#checkpoints.size > 0 ? EXTRA_CPU_MILLI : 0;
  }

  /** Notes the slice's own quota. */
  setQuota(cpuMilli: number): void {
    this.#cpuMilli = cpuMilli;
    if (this.#checkpoints.size > 0) this.#apply();
  }

  /** Also ends a boost that a former agent has left. */
  adopt(cpuMilli: number): void {
    this.#cpuMilli = cpuMilli;
    this.#apply();
  }

  begin(checkpoint: string): void {
    if (this.#checkpoints.add(checkpoint).size === 1) this.#apply();
  }

  end(checkpoint: string): void {
    if (this.#checkpoints.delete(checkpoint) && this.#checkpoints.size === 0) this.#apply();
  }

  /** For a slice that closes. Its next launch sets the quota. */
  forgetAll(): void {
    this.#checkpoints.clear();
  }

  async whileRestoring(restore: () => Promise<void>): Promise<void> {
    if (++this.#restores === 1) this.#apply();
    try {
      await restore();
    } finally {
      if (--this.#restores === 0) this.#apply();
    }
  }

  #apply(): void {
    const { slice, tasks } = this.groups;
    try {
      slice.set({ cpuMilli: this.#cpuMilli + this.extraCpuMilli });
      if (this.extraCpuMilli > 0 && this.#restores === 0) tasks.set({ cpuMilli: this.#cpuMilli });
      else tasks.clearCpu();
    } catch (error) {
      // The groups go with a slice that closes.
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') this.warn(error);
    }
  }
}
