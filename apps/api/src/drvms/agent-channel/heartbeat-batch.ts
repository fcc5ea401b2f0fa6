/**
 * Heartbeats that come within a moment, written together: with a thousand nodes one statement writes hundreds of them.
 * Of one node only the newest is written; the caller of an older one gets its result.
 */
import { SerialQueue } from '@drvs/drvmm-core/async';

const GATHER_MS = 150;
/** A few nodes wait for nobody: only after a batch of more than this the next one is gathered for the whole time. */
const FEW = 8;
const FEW_GATHER_MS = 5;
const MAX_BATCH_SIZE = 1_000;

interface Waiting<Beat> {
  beat: Beat;
  written: PromiseWithResolvers<boolean>;
}

export class HeartbeatBatch<Beat> {
  #waiting = new Map<string, Waiting<Beat>>();
  #wasLarge = false;
  #isQueued = false;
  #timer: NodeJS.Timeout | null = null;
  readonly #writes = new SerialQueue();

  /** @param write returns the ids of the nodes that exist */
  constructor(private readonly write: (beats: ReadonlyMap<string, Beat>) => Promise<ReadonlySet<string>>) {}

  /** @returns false when there is no such node any more */
  add(nodeId: string, beat: Beat): Promise<boolean> {
    const written = this.#waiting.get(nodeId)?.written ?? Promise.withResolvers<boolean>();
    this.#waiting.set(nodeId, { beat, written });
    if (this.#waiting.size >= MAX_BATCH_SIZE) this.#flush();
    else this.#timer ??= setTimeout(() => this.#flush(), this.#wasLarge ? GATHER_MS : FEW_GATHER_MS);
    return written.promise;
  }

  /** One batch after another: an older heartbeat never overwrites a newer one. All that arrive during a slow write form one batch. */
  #flush(): void {
    if (this.#timer) clearTimeout(this.#timer);
    this.#timer = null;
    if (this.#isQueued || this.#waiting.size === 0) return;
    this.#isQueued = true;
    void this.#writes.run(async () => {
      this.#isQueued = false;
      const batch = this.#waiting;
      this.#wasLarge = batch.size > FEW;
      this.#waiting = new Map();
      try {
        const known = await this.write(new Map([...batch].map(([nodeId, { beat }]) => [nodeId, beat])));
        for (const [nodeId, { written }] of batch) written.resolve(known.has(nodeId));
      } catch (error) {
        for (const { written } of batch.values()) written.reject(error);
      }
    });
  }
}
