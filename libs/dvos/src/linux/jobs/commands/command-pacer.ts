/** Bounds each person's part of the primary's one thread, which a loop of `squeue` or `sbatch` over a long queue would fill. */
import { KeyedQueue } from '@drvs/drvmm-core/async';
import { ownTurn } from '../../../driver/batches.js';
import type { Parts } from '../../../supervisor/primary/parts.js';

const SHARE = 0.2;
/** Work that is not delayed after a quiet time. */
const BURST_MS = 500;
/** A longer command was held up by something else, such as a CPU limit. */
const MAX_CHARGE_MS = 200;

export class CommandPacer {
  readonly #turns = new KeyedQueue();
  /** By person, when their next command may begin. */
  readonly #dueMs = new Map<string, number>();

  constructor(private readonly deps: Parts<'people'>) {}

  /** Charges the time until `command` first waits for I/O. The person's next command does not wait for its end. */
  async run<T>(user: string, command: () => Promise<T>): Promise<T> {
    if (!this.deps.people.areSeveral) return command();
    const { promise, resolve, reject } = Promise.withResolvers<T>();
    const turn = async (): Promise<void> => {
      const dueMs = Math.max(
        this.#dueMs.get(user) ?? Number.NEGATIVE_INFINITY,
        performance.now() - BURST_MS / SHARE,
      );
      const waitMs = dueMs - performance.now();
      if (waitMs > 0) await new Promise((wake) => setTimeout(wake, waitMs));
      await ownTurn();
      const beganMs = performance.now();
      command().then(resolve, reject);
      // Called from a microtask, this fires when all others have run.
      await new Promise((wake) => process.nextTick(wake));
      this.#dueMs.set(user, dueMs + Math.min(MAX_CHARGE_MS, performance.now() - beganMs) / SHARE);
    };
    this.#turns.run(user, turn).catch(reject);
    return promise;
  }
}
