/** The standard streams of processes as clients use them: reading output, acknowledging it, and sending input. */
import { EventEmitter } from 'node:events';
import type { ExitStatus, InputStatus, RpcContext } from '@drvs/contracts';
import type { TtyControl } from '../../storage/tty/main.js';
import type { VfsControl } from '../../storage/vfs/control.js';
import type { ProcessEntry, ProcessTable } from '../servers/pm/table.js';

/** How long a process waits for a client while the API is down; clients retry for as long. */
const CLIENT_TIMEOUT_MS = 10 * 60_000;
/** Shorter than the timeout of a call. */
const INPUT_WAIT_MS = 10_000;

interface ProcessStreamsOptions {
  readonly table: ProcessTable;
  readonly vfs: VfsControl;
  readonly tty: TtyControl;
  /** Aborted when this container stops being the primary. */
  readonly leaving: AbortSignal;
  /** Resolves when the replicas have everything done so far. */
  settled(): Promise<void>;
  /** @throws DrvsError NotFound */
  known(pid: number): ProcessEntry;
}

export interface OutputRequest {
  pid: number;
  offset: number;
  follow: boolean;
  attached?: boolean;
}

export interface OutputResult {
  nextOffset: number;
  lost: number;
  exit: ExitStatus | null;
}

export class ProcessStreams {
  readonly #o: ProcessStreamsOptions;
  /** By pid: the process has written, read or ended. */
  readonly #activity = new EventEmitter<Record<string, []>>().setMaxListeners(0);
  readonly #attachedReaders = new Set<OutputRequest>();
  readonly #timeouts = new Map<number, NodeJS.Timeout>();

  constructor(options: ProcessStreamsOptions) {
    this.#o = options;
    const { vfs, tty, leaving } = options;
    const wake = (pid: number): void => void this.#activity.emit(String(pid));
    const stopListening = tty.onOutput(wake);
    vfs.attachments.onRead = wake;
    for (const pid of vfs.attachments.lines()) this.expectClient(pid);
    leaving.addEventListener('abort', () => {
      stopListening();
      for (const timeout of this.#timeouts.values()) clearTimeout(timeout);
      for (const pid of this.#activity.eventNames()) wake(Number(pid));
    });
  }

  /** Sends the retained output from `offset` on; with `follow`, until the process has ended. */
  async output(request: OutputRequest, context: RpcContext): Promise<OutputResult> {
    const entry = this.#o.known(request.pid);
    if (request.attached) this.#attachedReaders.add(request);
    try {
      return await this.#send(entry, request, context);
    } finally {
      if (this.#attachedReaders.delete(request)) this.expectClient(request.pid);
    }
  }

  async #send(entry: ProcessEntry, request: OutputRequest, context: RpcContext): Promise<OutputResult> {
    const { tty, leaving } = this.#o;
    const { pid, follow, attached } = request;
    // Without `follow`, a fast writer must not keep the response open.
    const last = follow ? Number.POSITIVE_INFINITY : tty.extent(pid).end;
    let next = request.offset;
    let lost = 0;
    for (;;) {
      leaving.throwIfAborted();
      const { end } = tty.extent(pid);
      if (next >= end && entry.ending !== null) return { nextOffset: next, lost, exit: { ...entry.ending } };
      if (next >= last && entry.ending === null) return { nextOffset: next, lost, exit: null };
      if (next >= end) {
        await this.#nextActivity(pid, context.signal);
        continue;
      }
      const pieces = tty.read(pid, next);
      if (pieces.length === 0) {
        lost += end - next;
        next = end;
      }
      // After a failover, writes that were not replicated may be repeated in another order.
      if (attached) await this.#replicated(pid, context.signal);
      for (const { stream, offset, bytes } of pieces) {
        lost += offset - next;
        next = offset + bytes.length;
        await context.chunk({ stream, offset }, bytes);
      }
    }
  }

  async #replicated(pid: number, signal: AbortSignal): Promise<void> {
    let isSettled = false;
    void this.#o.settled().then(() => {
      isSettled = true;
      this.#activity.emit(String(pid));
    });
    while (!isSettled) await this.#nextActivity(pid, signal);
  }

  acknowledge({ pid, offset, close }: { pid: number; offset: number; close: boolean }): void {
    this.#o.known(pid);
    this.#o.vfs.fromClient(pid, { kind: 'acknowledge', offset, close });
    this.expectClient(pid);
  }

  input({ pid, offset, end }: { pid: number; offset: number; end: boolean }, bytes: Uint8Array): InputStatus {
    const { vfs } = this.#o;
    if (this.#o.known(pid).ending !== null) return { nextOffset: offset, closed: true };
    vfs.fromClient(pid, { kind: 'input', offset, bytes, end });
    return vfs.attachments.inputStatus(pid);
  }

  async awaitInputRoom(pid: number, signal: AbortSignal): Promise<void> {
    const entry = this.#o.known(pid);
    let isOver = false;
    const timeout = setTimeout(() => {
      isOver = true;
      this.#activity.emit(String(pid));
    }, INPUT_WAIT_MS);
    try {
      while (!isOver && entry.ending === null && this.#o.vfs.attachments.inputRoom(pid) === 0)
        await this.#nextActivity(pid, signal);
    } finally {
      clearTimeout(timeout);
    }
  }

  /** Lets the process continue without its client, unless that is connected. */
  detach(pid: number): void {
    if ([...this.#attachedReaders].some((reader) => reader.pid === pid)) return;
    clearTimeout(this.#timeouts.get(pid));
    this.#timeouts.delete(pid);
    if (!this.#o.vfs.attachments.has(pid)) return;
    const isAlive = this.#o.table.byPid(pid)?.ending === null;
    this.#o.vfs.fromClient(pid, { kind: isAlive ? 'detach' : 'remove' });
  }

  /** Restarts the time within which the client must connect. */
  expectClient(pid: number): void {
    if (this.#o.leaving.aborted) return;
    clearTimeout(this.#timeouts.get(pid));
    this.#timeouts.set(pid, setTimeout(() => this.detach(pid), CLIENT_TIMEOUT_MS).unref());
  }

  ended({ pid, origin }: ProcessEntry): void {
    if (pid === origin && !this.#o.vfs.attachments.isAttached(pid)) this.detach(pid);
    this.#activity.emit(String(pid));
  }

  async #nextActivity(pid: number, signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    this.#o.leaving.throwIfAborted();
    const { promise, resolve } = Promise.withResolvers<void>();
    const wake = (): void => resolve();
    this.#activity.on(String(pid), wake);
    signal.addEventListener('abort', wake);
    await promise;
    this.#activity.off(String(pid), wake);
    signal.removeEventListener('abort', wake);
  }
}
