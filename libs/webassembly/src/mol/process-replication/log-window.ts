import { MAX_RIDING_BYTES } from '@drvs/drvmm-core';
import { KEPT_BYTES, KEPT_REPLIES } from './call-ledger.js';

/** What the backup must have before a call may be sent. */
export interface Ticket {
  /** A checkpoint taken after so many gaps in the log. */
  readonly gaps: number;
  /** The chunks of the log up to this one. */
  readonly chunk: number;
}

/** Where a checkpoint lies in the log. */
export interface LogPosition {
  readonly gaps: number;
  /** The first chunk after it. */
  readonly next: number;
}

/**
 * The output rule of a replicated process: it may send a call when a second copy would come to the same call.
 *
 * The log goes to the backup in numbered chunks. A reply of a server need not be there yet, as long as the servers keep it
 * (call-ledger.ts); any other input must. What cannot be logged leaves a gap, which only a checkpoint closes.
 */
export class LogWindow {
  /** The number of the chunk that is being filled. */
  #chunk = 0;
  #acknowledged = -1;
  /** The latest chunk with an input that exists nowhere else. */
  #needed = -1;
  /** Replies that the backup does not have yet, oldest first. */
  #replies: { readonly chunk: number; readonly bytes: number }[] = [];
  #replyBytes = 0;
  /** A new backup has nothing: the log begins with a gap. */
  #gaps = 1;
  #capturedGaps = 0;
  #closedGaps = 0;

  /** Within a gap nothing is recorded. */
  get isRecording(): boolean {
    return this.#capturedGaps === this.#gaps;
  }

  get chunk(): number {
    return this.#chunk;
  }

  gap(): void {
    if (this.isRecording) this.#gaps++;
  }

  /** An input that only this copy of the process knows was recorded. */
  input(): void {
    this.#needed = this.#chunk;
  }

  /** A reply that the servers keep was recorded. */
  reply(bytes: number): void {
    this.#replies.push({ chunk: this.#chunk, bytes });
    this.#replyBytes += bytes;
  }

  /** Whether the backup lacks nothing but the chunk that is being filled, and that has inputs which exist nowhere else. */
  get lacksOnlyOpenInputs(): boolean {
    return (
      this.#closedGaps === this.#gaps &&
      this.#acknowledged === this.#chunk - 1 &&
      this.#needed === this.#chunk
    );
  }

  /** The ledger has the chunk that is being filled, as far as it goes now. */
  deposited(): void {
    this.#needed = this.#acknowledged;
  }

  /** Ends the chunk that is being filled. @returns its number */
  close(): number {
    return this.#chunk++;
  }

  /** A checkpoint is being taken. Unless there is a gap, all that was recorded has gone into a chunk. */
  capture(): LogPosition {
    // The missing number keeps the backup from replaying across the gap.
    if (!this.isRecording) this.#chunk++;
    this.#capturedGaps = this.#gaps;
    return { gaps: this.#gaps, next: this.#chunk };
  }

  acknowledged(chunk: number): void {
    this.#acknowledged = Math.max(this.#acknowledged, chunk);
    while (this.#replies.length > 0 && this.#replies[0]!.chunk <= chunk)
      this.#replyBytes -= this.#replies.shift()!.bytes;
  }

  checkpointed({ gaps, next }: LogPosition): void {
    this.#closedGaps = gaps;
    this.acknowledged(next - 1);
  }

  /** For a call that is made now. Its own reply must not push one out of the ledger that the backup lacks. */
  ticket(): Ticket {
    let chunk = this.#needed;
    let bytes = this.#replyBytes + MAX_RIDING_BYTES;
    for (let at = 0; this.#replies.length - at >= KEPT_REPLIES || bytes > KEPT_BYTES; at++) {
      chunk = Math.max(chunk, this.#replies[at]!.chunk);
      bytes -= this.#replies[at]!.bytes;
    }
    return { gaps: this.#gaps, chunk };
  }

  allows({ gaps, chunk }: Ticket): boolean {
    return this.#closedGaps >= gaps && this.#acknowledged >= chunk;
  }

  /** Whether the ticket waits for a checkpoint that has not been taken. */
  needsCapture({ gaps }: Ticket): boolean {
    return this.#capturedGaps < gaps;
  }
}

/** The backup's side: the chunks that follow its latest checkpoint. */
export class ChunkList<Chunk> {
  readonly #chunks = new Map<number, Chunk>();
  #next = 0;

  has(number: number): boolean {
    return this.#chunks.has(number);
  }

  add(number: number, chunk: Chunk): void {
    this.#chunks.set(number, chunk);
  }

  /** The latest checkpoint lies before this chunk now. @returns the chunks that are no longer needed */
  trim(next: number): Chunk[] {
    this.#next = next;
    const dropped = [...this.#chunks].filter(([number]) => number < next);
    for (const [number] of dropped) this.#chunks.delete(number);
    return dropped.map(([, chunk]) => chunk);
  }

  /** From the checkpoint to the first gap. */
  replayable(): Chunk[] {
    const chunks: Chunk[] = [];
    for (let number = this.#next; this.#chunks.has(number); number++) chunks.push(this.#chunks.get(number)!);
    return chunks;
  }
}
