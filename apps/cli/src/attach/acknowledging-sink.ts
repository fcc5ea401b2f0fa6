import { OUTPUT_WINDOW_BYTES } from '@drvs/contracts';
import type { OutputSink } from '../api/output-stream.js';

const ACKNOWLEDGE_EVERY_BYTES = OUTPUT_WINDOW_BYTES / 4;
/** Reached only by a process that is not waiting for acknowledgements. */
const MAX_QUEUED_BYTES = 2 * OUTPUT_WINDOW_BYTES;
/** What a queued write costs besides its bytes. */
const WRITE_COST_BYTES = 64;

/**
 * Queues output for a slow reader and acknowledges what that has taken. The process is held back by the missing
 * acknowledgements rather than by a stalled connection, which a proxy would close.
 */
export class AcknowledgingSink implements OutputSink {
  #queue: Promise<void> = Promise.resolve();
  #queuedBytes = 0;
  #consumed = 0;
  #acknowledged = 0;
  #isAcknowledging = false;

  constructor(
    private readonly target: OutputSink,
    private readonly acknowledge: (offset: number) => Promise<unknown>,
    private readonly onError: (error: unknown) => void,
  ) {}

  async write(stream: 'stdout' | 'stderr', bytes: Buffer, nextOffset: number): Promise<void> {
    const cost = bytes.length + WRITE_COST_BYTES;
    this.#queuedBytes += cost;
    this.#queue = this.#queue.then(async () => {
      await this.target.write(stream, bytes, nextOffset);
      this.#queuedBytes -= cost;
      this.#consumed = nextOffset;
      if (!this.#isAcknowledging) this.#catchUp().catch(this.onError);
    });
    this.#queue.catch(this.onError);
    if (this.#queuedBytes > MAX_QUEUED_BYTES) await this.#queue;
  }

  /** Rejects when a write has failed. */
  drained(): Promise<void> {
    return this.#queue;
  }

  async #catchUp(): Promise<void> {
    this.#isAcknowledging = true;
    while (this.#consumed - this.#acknowledged >= ACKNOWLEDGE_EVERY_BYTES) {
      this.#acknowledged = this.#consumed;
      await this.acknowledge(this.#acknowledged);
    }
    this.#isAcknowledging = false;
  }
}
