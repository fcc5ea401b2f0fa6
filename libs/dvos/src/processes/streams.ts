/** The standard streams of processes as clients use them (docs/using/streams.md). */
import type { ExitStatus, RpcContext } from '@drvs/contracts';
import type { Params } from '../driver/methods.js';
import type { OutputPiece } from './segments.js';

/** How long a process waits for a client while the API is down; clients retry for as long. */
const CLIENT_TIMEOUT_MS = 10 * 60_000;
/** Shorter than the timeout of a call. */
const INPUT_WAIT_MS = 10_000;
const CHUNK_BYTES = 64 * 1024;

export type OutputRequest = Params<'process.output'>;

export interface OutputResult {
  nextOffset: number;
  lost: number;
  exit: ExitStatus | null;
}

/** One process's output, wherever its kind keeps it. */
export interface OutputSource {
  /** The offset after the last byte written. */
  end(): number;
  hasEnded(): boolean;
  exit(): ExitStatus | Promise<ExitStatus>;
  /** The next output from `offset` on, or the first that is kept after it. Empty if there is none. */
  read(offset: number): OutputPiece[] | Promise<OutputPiece[]>;
  /** Waits until the process has written or ended, and `isMet`. */
  until(isMet: () => boolean): Promise<void>;
}

/** Sends the retained output from `offset` on; with `follow`, until the process has ended. */
export async function sendOutput(
  source: OutputSource,
  { offset: first, follow, tailBytes = Number.POSITIVE_INFINITY }: OutputRequest,
  context: RpcContext,
): Promise<OutputResult> {
  // Without `follow`, a fast writer must not keep the response open.
  const last = follow ? Number.POSITIVE_INFINITY : source.end();
  let next = Math.max(first, source.end() - tailBytes);
  let lost = 0;
  for (;;) {
    const [end, hasEnded] = [source.end(), source.hasEnded()];
    if (next >= (hasEnded ? end : last))
      return { nextOffset: next, lost, exit: hasEnded ? await source.exit() : null };
    if (next >= end) {
      await source.until(() => next < source.end() || source.hasEnded());
      continue;
    }
    const pieces = await source.read(next);
    if (pieces.length === 0) {
      lost += end - next;
      next = end;
    }
    for (const { stream, offset, bytes } of pieces) {
      lost += offset - next;
      next = offset + bytes.length;
      for (let at = 0; at < bytes.length; at += CHUNK_BYTES)
        await context.chunk({ stream, offset: offset + at }, bytes.subarray(at, at + CHUNK_BYTES));
    }
  }
}

/** For kinds whose processes wait for an attached client to read their output and to send their input. */
export abstract class AttachedStreams {
  readonly #attachedReaders = new Set<OutputRequest>();
  readonly #timeouts = new Map<number, NodeJS.Timeout>();

  /** @param closed aborted when this container stops being the primary */
  constructor(protected readonly closed: AbortSignal) {
    closed.addEventListener('abort', () => this.#timeouts.forEach(clearTimeout));
  }

  /** @throws DrvsError NotFound */
  protected abstract sourceOf(request: OutputRequest, signal: AbortSignal): OutputSource;
  /** Resolves when the process can take more input, or has ended. */
  protected abstract untilInputRoom(pid: number, signal: AbortSignal): Promise<void>;
  /** The process no longer waits for a client. It may be unknown by now. */
  protected abstract release(pid: number): void;

  async output(request: OutputRequest, context: RpcContext): Promise<OutputResult> {
    const source = this.sourceOf(request, context.signal);
    if (request.attached) this.#attachedReaders.add(request);
    try {
      return await sendOutput(source, request, context);
    } finally {
      if (this.#attachedReaders.delete(request)) this.expectClient(request.pid);
    }
  }

  async awaitInputRoom(pid: number, signal: AbortSignal): Promise<void> {
    const timeout = AbortSignal.timeout(INPUT_WAIT_MS);
    await this.untilInputRoom(pid, AbortSignal.any([signal, timeout])).catch((error: unknown) => {
      if (error !== timeout.reason) throw error;
    });
  }

  /** Lets the process continue without its client, unless that is connected. */
  detach(pid: number): void {
    if ([...this.#attachedReaders].some((reader) => reader.pid === pid)) return;
    clearTimeout(this.#timeouts.get(pid));
    this.#timeouts.delete(pid);
    this.release(pid);
  }

  /** Restarts the time within which the client must connect. */
  expectClient(pid: number): void {
    if (this.closed.aborted) return;
    clearTimeout(this.#timeouts.get(pid));
    this.#timeouts.set(pid, setTimeout(() => this.detach(pid), CLIENT_TIMEOUT_MS).unref());
  }
}
