import { randomUUID } from 'node:crypto';
import { DrvsError } from '@drvs/contracts';
import { packRecord } from '../../wasm/kernel/image.js';
import { NO_PART } from '../../wasm/kernel/machine-state.js';
import type { CompiledModule } from '../../wasm/kernel/modules.js';
import { packProcess } from '../../wasm/kernel/pack-process.js';
import type { GuestProcess } from '../../wasm/kernel/process.js';
import { type Deposit, KEPT_REPLIES, type Progress } from './call-ledger.js';
import { type LoggedReply, LogWriter } from './log-format.js';
import { type LogPosition, LogWindow, type Ticket } from './log-window.js';
import { type ChangedPiece, MemoryCopy } from './memory-copy.js';
import { type Params, type ReplicationPort, TRANSFER_TIMEOUT_MS } from './protocol.js';

/** A chunk is sent when it has half the replies that the servers keep, or so many bytes. */
const CHUNK_REPLIES = KEPT_REPLIES / 2;
const CHUNK_BYTES = 64 * 1024;
/** Each deposit repeats the one before it, so only a short chunk is worth that. */
const MAX_DEPOSIT_BYTES = 4 * 1024;
/** A log of this size calls for a checkpoint. At the bound, recording stops and calls wait for one. */
const CHECKPOINT_LOG_BYTES = 4 * 1024 * 1024;
const MAX_LOG_BYTES = 16 * 1024 * 1024;
/** CPU time between checkpoints, which is what a recovery repeats: this much at least, and so many times the cost of one. */
const MIN_INTERVAL_MS = 250;
const INTERVAL_PER_COST = 30;
/** For that cost: about what one core compares, and what it copies and sends over TLS. */
const COMPARED_BYTES_PER_MS = 4_000_000;
const SENT_BYTES_PER_MS = 400_000;
/** They fill the window of the control lane. */
const MAX_PIECES_IN_FLIGHT = 6;
/** All that is in progress, over a link that is held to 1 Mbit/s. */
const STEP_TIMEOUT_MS = 100_000;

const noRoomForShadow = (): DrvsError =>
  new DrvsError('InsufficientResources', 'its own node has no memory left for its checkpoints');

export interface StreamHost {
  readonly call: ReplicationPort;
  /** Null: everything acknowledged to the process has reached the primary's replicas. Else resolves when it has. */
  unsettled(process: GuestProcess): Promise<void> | null;
  /** If the primary is here, its replicas get this before any later call takes effect. @returns whether it is so */
  deposit(process: GuestProcess, make: () => Deposit): boolean;
}

export interface StreamEvents {
  /** The IPC sequence number of the latest call that has ended. */
  sequence(): number;
  /** The backup has more than before. */
  acknowledged(): void;
  failed(error: DrvsError): void;
}

/** Sends one backup the log and the checkpoints of one process. A checkpoint has the blocks that differ from the last one. */
export class BackupStream {
  readonly window = new LogWindow();
  failure: DrvsError | null = null;
  readonly #name: { endpoint: number; stream: string };
  readonly #writer = new LogWriter();
  #replies = 0;
  #shadow = new MemoryCopy();
  #shadowBytes = 0;
  /** The size of the process for which the backup has been asked to reserve room. */
  #announcedBytes = 0;
  /** After `exec` the shadow is of another memory. */
  #isReplaced = false;
  #isSending = false;
  #isClosed = false;
  /** Bytes of log since the latest checkpoint that was taken, and before it as long as the backup holds them. */
  #logBytes = 0;
  #formerLogBytes = 0;
  /** The process's CPU time at the latest checkpoint, and when the next one is considered. */
  #takenAtCpuMs = 0;
  #dueAtCpuMs = 0;
  /** Keeps chunks in order while one waits for the primary's replicas. */
  #queue: Promise<unknown> | null = null;

  constructor(
    readonly to: number,
    private readonly process: GuestProcess,
    private readonly host: StreamHost,
    private readonly events: StreamEvents,
  ) {
    this.#name = { endpoint: process.endpoint, stream: randomUUID() };
  }

  /** Has the backup's node make room. @throws DrvsError */
  async open(): Promise<void> {
    const { epoch, programHash, memoryBytes } = this.process;
    await this.#provide(this.process.module);
    await this.host.call(this.to, 'replication.open', { ...this.#name, epoch, programHash, memoryBytes });
  }

  async #provide({ hash, bytes }: CompiledModule): Promise<void> {
    const { call } = this.host;
    if ((await call(this.to, 'replication.program', { hash })).has) return;
    await call(this.to, 'replication.program', { hash }, { body: bytes, timeoutMs: TRANSFER_TIMEOUT_MS });
  }

  close(): void {
    this.#isClosed = true;
    this.window.gap();
    this.#dropShadow();
  }

  number(value: number): void {
    if (!this.window.isRecording) return;
    this.#writer.number(value);
    this.window.input();
    this.#recorded();
  }

  bytes(result: number, bytes: Uint8Array): void {
    if (bytes.length > CHUNK_BYTES) this.window.gap();
    if (!this.window.isRecording) return;
    this.#writer.bytes(result, bytes);
    this.window.input();
    this.#recorded();
  }

  /** @param isKept the servers keep it for a while */
  reply(reply: LoggedReply, isKept: boolean): void {
    if (!this.window.isRecording) return;
    this.#writer.reply(reply);
    if (isKept) this.window.reply(reply.data.length);
    else this.window.input();
    if (isKept) this.#replies++;
    this.#recorded();
  }

  #recorded(): void {
    if (this.#replies >= CHUNK_REPLIES || this.#writer.length >= CHUNK_BYTES) this.#flush();
  }

  /**
   * Before a call to VFS. On the primary's node the inputs before it go to the replicas in the same batch as the call, which
   * then need not wait for a round trip to the backup.
   */
  deposit(): void {
    const { window, process } = this;
    if (!window.lacksOnlyOpenInputs || this.#writer.length > MAX_DEPOSIT_BYTES) return;
    if (process.memoryBytes > this.#announcedBytes) return;
    const make = (): Deposit => ({
      chunk: { ...this.#progress(), stream: this.#name.stream, number: window.chunk },
      entries: this.#writer.peek(),
    });
    if (this.host.deposit(process, make)) window.deposited();
  }

  /** Sends what the ticket waits for, if that is a chunk. */
  request({ chunk }: Ticket): void {
    if (chunk === this.window.chunk) this.#flush();
  }

  #flush(): void {
    if (!this.window.isRecording || this.#writer.length === 0) return;
    const body = this.#writer.take();
    const params = { ...this.#name, ...this.#progress(), number: this.window.close() };
    this.#replies = 0;
    this.#announcedBytes = params.memoryBytes;
    this.#logBytes += body.length;
    if (this.#logBytes + this.#formerLogBytes >= MAX_LOG_BYTES) this.window.gap();
    this.#inOrder(() => {
      this.host.call(this.to, 'replication.chunk', params, { body, timeoutMs: STEP_TIMEOUT_MS }).then(
        () => {
          this.window.acknowledged(params.number);
          this.events.acknowledged();
        },
        (error: unknown) => this.fail(error),
      );
    });
  }

  /** The backup must not hear of a write that would be lost with the primary. */
  #inOrder(send: () => void): void {
    const unsettled = this.host.unsettled(this.process);
    if (unsettled === null && this.#queue === null) {
      send();
      return;
    }
    const queue = Promise.all([this.#queue, unsettled]).then(() => {
      if (this.#queue === queue) this.#queue = null;
      send();
    });
    this.#queue = queue;
  }

  #progress(): Progress {
    const { clockOffsetMs, cpuMsUsed, memoryBytes, host } = this.process;
    return {
      memoryBytes,
      sequence: this.events.sequence(),
      monotonicMs: performance.now() + clockOffsetMs,
      cpuMs: cpuMsUsed + host.processor.msOfTurn(this.process),
    };
  }

  /** The process has become another program. */
  replaced(): void {
    this.#isReplaced = true;
    this.window.gap();
  }

  /** Takes a checkpoint of the process, which is at rest, if one is needed or due and none is in progress. */
  checkpoint(isNeeded: boolean): void {
    if (this.#isSending || this.#isClosed) return;
    if (!isNeeded && this.#logBytes < CHECKPOINT_LOG_BYTES && !this.#isWorthItsCost()) return;
    this.#isSending = true;
    this.#send().then(
      () => {
        this.#isSending = false;
        this.events.acknowledged();
      },
      (error: unknown) => this.fail(error),
    );
  }

  /** By what has changed since the latest checkpoint, whose own cost says nothing about a process that has begun to write. */
  #isWorthItsCost(): boolean {
    const { cpuMsUsed, memory } = this.process;
    if (cpuMsUsed < this.#dueAtCpuMs) return false;
    const costMs =
      memory.length / COMPARED_BYTES_PER_MS + this.#shadow.estimateChanges(memory) / SENT_BYTES_PER_MS;
    this.#dueAtCpuMs = this.#takenAtCpuMs + INTERVAL_PER_COST * costMs;
    return cpuMsUsed >= this.#dueAtCpuMs;
  }

  /** The capture is synchronous. The process goes on while the blocks are sent, from the shadow. */
  async #send(): Promise<void> {
    const { process, host, to } = this;
    this.#flush();
    this.#writer.take();
    this.#replies = 0;
    const body = packRecord(packProcess(process, NO_PART));
    const { module } = process;
    const isFull = this.#isReplaced;
    if (isFull) this.#dropShadow();
    this.#isReplaced = false;
    const shadow = this.#shadow;
    const changed = process.isSuspended ? shadow.update(process.memory, (bytes) => this.#reserve(bytes)) : [];
    const position = this.window.capture();
    const params = this.#describe(position, isFull);
    this.#takenAtCpuMs = process.cpuMsUsed;
    this.#dueAtCpuMs = process.cpuMsUsed + MIN_INTERVAL_MS;
    this.#formerLogBytes = this.#logBytes;
    this.#logBytes = 0;
    await new Promise<void>((resolve) => this.#inOrder(resolve));
    await this.#sendPieces(shadow, changed);
    if (isFull) await this.#provide(module);
    if (this.#isClosed) return;
    await host.call(to, 'replication.checkpoint', params, { body, timeoutMs: STEP_TIMEOUT_MS });
    this.#announcedBytes = isFull ? params.memoryBytes : Math.max(this.#announcedBytes, params.memoryBytes);
    this.#formerLogBytes = 0;
    this.window.checkpointed(position);
  }

  #describe({ next }: LogPosition, isFull: boolean): Params<'replication.checkpoint'> {
    return { ...this.#name, ...this.#progress(), programHash: this.process.programHash, next, isFull };
  }

  async #sendPieces(shadow: MemoryCopy, changed: readonly ChangedPiece[]): Promise<void> {
    const inFlight: Promise<unknown>[] = [];
    for (const { piece, blocks } of changed) {
      if (this.#isClosed) return;
      const options = { body: shadow.read({ piece, blocks }), timeoutMs: STEP_TIMEOUT_MS };
      const params = { ...this.#name, piece, blocks: [...blocks] };
      const sent = this.host.call(this.to, 'replication.piece', params, options);
      // Awaited in turn.
      sent.catch(() => undefined);
      if (inFlight.push(sent) > MAX_PIECES_IN_FLIGHT) await inFlight.shift();
    }
    await Promise.all(inFlight);
  }

  #reserve(bytes: number): void {
    if (!this.process.host.memory.reserve(bytes)) throw noRoomForShadow();
    this.#shadowBytes += bytes;
  }

  /** A process that runs without a backup is better off than one that is refused memory. */
  yieldMemory(lackingBytes: number): void {
    if (this.#shadowBytes >= lackingBytes) this.fail(noRoomForShadow());
  }

  #dropShadow(): void {
    this.process.host.memory.release(this.#shadowBytes);
    this.#shadowBytes = 0;
    this.#shadow = new MemoryCopy();
  }

  fail(error: unknown): void {
    if (this.#isClosed) return;
    this.failure = DrvsError.from(error);
    this.close();
    this.events.failed(this.failure);
  }
}
