import { DrvsError, msg } from '@drvs/contracts';
import { EIO, type Endpoint, OK, RS, SUSPENDED, VFS } from '@drvs/drvmm-core';
import { endingOfSignal, SIGKILL } from '@drvs/dvos/processes';
import type { ProcessTerms } from '../../abi/process-terms.js';
import type { InputLog, PackedLog } from '../../wasm/kernel/input-log.js';
import type { Kernel } from '../../wasm/kernel/kernel.js';
import { type GuestProcess, Wait } from '../../wasm/kernel/process.js';
import { BackupStream, type StreamHost } from './backup-stream.js';
import { isAfter } from './call-ledger.js';
import type { LogReader } from './log-format.js';
import type { Ticket } from './log-window.js';
import type { Result, SentSignals } from './protocol.js';

const DIVERGED = endingOfSignal(SIGKILL, 'its recovery failed: it did not repeat what its log says');
const NO_MEMORY = endingOfSignal(SIGKILL, 'its recovery failed: the node has no memory for it');
/** What any call needs of a new backup: its first checkpoint. */
const FIRST_CHECKPOINT: Ticket = { gaps: 1, chunk: -1 };

export interface ReplicatedHost extends StreamHost {
  readonly kernel: Kernel;
  /** Its calls wait until the primary has chosen another backup, or none. */
  backupFailed(process: ReplicatedProcess): void;
}

/** What a recovered process has to repeat, and what has happened to it since its checkpoint. */
export interface Replay {
  readonly log: LogReader;
  /** The sequence number of the latest call that the servers have seen. */
  readonly latest: number;
  readonly signals: SentSignals;
  readonly terms: ProcessTerms;
  readonly cpuMs: number;
  /** The size of its memory at the end of the log. */
  readonly memoryBytes: number;
}

interface Request {
  readonly to: Endpoint;
  readonly message: Uint8Array;
  readonly data: Uint8Array;
  isSent: boolean;
}

interface Waiter {
  ticket: Ticket;
  /** It waits only for the backup, not for the primary's commit too. */
  readonly isCopy: boolean;
  resolve(): void;
  reject(error: DrvsError): void;
}

/**
 * One replicated process on its node: records its inputs for its backup, holds its calls back until the backup has what led to
 * them, and replays the log when the process has been recovered here.
 *
 *     held ──copy, commit──▶ protected ──copy, or its backup fails──▶ held
 *       └──commit of none──▶ unprotected ◀──caught up── replaying
 *
 * A process that has just started or arrived is held. The backup that the primary knows of therefore stays valid until the
 * primary has committed another one.
 */
export class ReplicatedProcess implements InputLog {
  /** A system call of the process is running: clocks that are read now are read for it. */
  isInCall = false;
  #stream: BackupStream | null = null;
  #isHeld = true;
  #isClosed = false;
  #sequence: number;
  #signalSerial: number;
  #request: Request | null;
  /** Of a request that is not sent yet. */
  #ticket = FIRST_CHECKPOINT;
  #waiters: Waiter[] = [];
  #replay: (Replay & { readonly done: PromiseWithResolvers<void> }) | null = null;
  #attempts = 0;
  /** Reserved for the growth that a replay has yet to repeat. */
  #growthBytes = 0;

  constructor(
    readonly process: GuestProcess,
    private readonly host: ReplicatedHost,
    packed?: PackedLog,
  ) {
    const request = packed?.request;
    this.#sequence = packed?.sequence ?? 0;
    this.#signalSerial = packed?.signalSerial ?? 0;
    this.#request = request
      ? {
          ...request,
          to: request.to as Endpoint,
          message: bytesOf(request.message),
          data: bytesOf(request.data),
        }
      : null;
  }

  pack(): PackedLog {
    const request = this.#request;
    return {
      sequence: this.#sequence,
      signalSerial: this.#signalSerial,
      request: request && { ...request, message: textOf(request.message), data: textOf(request.data) },
    };
  }

  close(): void {
    this.#isClosed = true;
    this.#stream?.close();
    this.#reserveGrowth(0);
    this.#replay?.done.resolve();
    for (const { reject } of this.#waiters.splice(0)) reject(gone(this.process));
  }

  clock(ms: number): number {
    if (!this.isInCall) return ms;
    if (this.#replay !== null) return this.#replayed(this.#replay.log.number()) ?? ms;
    this.#stream?.number(ms);
    return ms;
  }

  grow(grow: () => number): number {
    if (this.#replay === null) {
      const pages = grow();
      this.#stream?.number(pages);
      return pages;
    }
    const logged = this.#replay.log.number();
    this.#reserveGrowth(0);
    const hasFailed = logged !== null && logged >= 0 && grow() < 0;
    this.#reserveGrowth(this.#replay.memoryBytes);
    if (hasFailed) this.host.kernel.end(this.process.endpoint, NO_MEMORY);
    return hasFailed ? -1 : (this.#replayed(logged) ?? -1);
  }

  yieldMemory(lackingBytes: number): void {
    this.#stream?.yieldMemory(lackingBytes);
  }

  /** A call whose result, and what it writes to `written`, depends on the node or on chance. */
  answer(call: () => number, written: Uint8Array): number {
    if (this.#replay === null) {
      const result = call();
      this.#stream?.bytes(result, written);
      return result;
    }
    const logged = this.#replay.log.bytes();
    const fitting = logged?.bytes.length === written.length ? logged : null;
    if (fitting !== null) written.set(fitting.bytes);
    return this.#replayed(fitting)?.result ?? EIO;
  }

  disturbed(): void {
    this.#stream?.window.gap();
  }

  replaced(): void {
    this.#stream?.replaced();
  }

  sendrec(to: Endpoint, data: Uint8Array): number {
    const { process } = this;
    if (process.ending !== null) return process.settle(SUSPENDED);
    if (this.hasLogLeft) return this.#replayReply();
    const response = this.#replay === null ? process.host.serveLocally(process, to, data) : null;
    if (response !== null) {
      process.outcome = OK;
      process.reply = response;
      this.#record(false);
      return OK;
    }
    const message = process.message.bytes.slice();
    // While it is held, the former deposit may belong to the backup that the primary knows of.
    if (to === VFS && !this.#isHeld) this.#stream?.deposit();
    this.#ticket = this.#stream?.window.ticket() ?? FIRST_CHECKPOINT;
    const isSent = this.#allows(this.#ticket);
    const { ipc } = process.host;
    const status = process.settle(
      isSent ? ipc.sendrec(process.endpoint, to, process.message, data) : SUSPENDED,
    );
    if (status === SUSPENDED) this.#request = { to, message, data: new Uint8Array(data), isSent };
    else this.#ended(to);
    if (!isSent) this.#stream?.request(this.#ticket);
    else if (this.#replay !== null) this.#sent();
    return status;
  }

  completed(): void {
    const request = this.#request;
    this.#request = null;
    if (request !== null) this.#ended(request.to);
  }

  #ended(to: Endpoint): void {
    const { outcome, message } = this.process;
    this.#sequence = this.#latestSent;
    // RS replies for itself, and with EIO for a server that has failed: neither passes the ledger.
    this.#record(outcome === OK && to !== RS && message.type !== EIO);
  }

  get #latestSent(): number {
    return this.process.host.ipc.usageOf(this.process.endpoint).calls;
  }

  #record(isKept: boolean): void {
    const { process } = this;
    const { outcome, message } = process;
    const data = outcome === OK ? process.replyData() : NO_BYTES;
    this.#stream?.reply({ outcome, sequence: this.#sequence, message: message.bytes, data }, isKept);
  }

  #allows(ticket: Ticket): boolean {
    return !this.#isHeld && (this.#stream?.window.allows(ticket) ?? true);
  }

  #send(request: Request): void {
    const { process } = this;
    const { ipc, scheduler } = this.host.kernel;
    request.isSent = true;
    process.message.bytes.set(request.message);
    const status = ipc.sendrec(process.endpoint, request.to, process.message, request.data);
    if (status !== SUSPENDED)
      process.onComplete(process.endpoint, status, process.message, ipc.lastReplyData(process.endpoint));
    // Its timeout may have passed while there was no call to cancel.
    else if (process.wait === Wait.ipcOrClock) scheduler.admit(process);
    this.#sent();
  }

  /** Signals that have come before the call was sent interrupt it now. */
  #sent(): void {
    this.#checkCaughtUp();
    const { wait, signals, endpoint, host } = this.process;
    if (wait === Wait.ipc && signals.due !== 0) host.ipc.interrupt(endpoint);
  }

  /** Does what has become possible or necessary: checkpoints, the call that waits, and responses to the primary. */
  atRest(): void {
    const { process } = this;
    if (this.#isClosed || process.ending !== null || process.isFrozen || process.thread !== null) return;
    const stream = this.#stream;
    if (this.#waiters.length > 0) this.#waiters = this.#waiters.filter((waiter) => !this.#settles(waiter));
    const request = this.#request?.isSent === false ? this.#request : null;
    if (request !== null && this.#allows(this.#ticket)) this.#send(request);
    if (stream === null || this.#isClosed) return;
    const isNeeded =
      (request?.isSent === false && stream.window.needsCapture(this.#ticket)) ||
      this.#waiters.some(({ ticket }) => stream.window.needsCapture(ticket));
    stream.checkpoint(isNeeded);
  }

  #settles({ ticket, isCopy, resolve }: Waiter): boolean {
    const isSettled = isCopy ? this.#stream!.window.allows(ticket) : this.#allows(ticket);
    if (isSettled) resolve();
    return isSettled;
  }

  get isHeld(): boolean {
    return this.#isHeld && !this.#isClosed;
  }

  /** @throws DrvsError when node `to` has not got a full copy */
  async copy(to: number, isNew: boolean): Promise<void> {
    const attempt = ++this.#attempts;
    if (isNew || this.#stream?.to !== to || this.#stream.failure !== null) {
      const stream: BackupStream = new BackupStream(to, this.process, this.host, {
        sequence: () => this.#sequence,
        acknowledged: () => this.atRest(),
        failed: (error) => this.#failed(error),
      });
      const { module } = this.process;
      await stream.open();
      if (module !== this.process.module) stream.replaced();
      if (this.#isClosed) throw gone(this.process);
      if (attempt !== this.#attempts) throw superseded();
      this.#isHeld = true;
      this.#setStream(stream);
    }
    await this.#wait(FIRST_CHECKPOINT, true);
  }

  commit(backup: number | null): void {
    this.#attempts++;
    if (backup === null) this.#setStream(null);
    else if (this.#stream?.to !== backup || this.#stream.failure !== null)
      throw this.#stream?.failure ?? superseded();
    this.#isHeld = false;
    this.atRest();
  }

  sync(): Promise<void> {
    const ticket = this.#stream?.window.ticket() ?? FIRST_CHECKPOINT;
    this.#stream?.request(ticket);
    return this.#wait(ticket, false);
  }

  /** Delivers those that it has not had. */
  takeSignals(signals: SentSignals): Result<'replication.signals'> {
    return signals.flatMap(([serial, signal]) => {
      if (serial <= this.#signalSerial) return [];
      this.#signalSerial = serial;
      const { change } = this.host.kernel.signal(this.process.endpoint, signal);
      return change === null ? [] : [{ signal, change }];
    });
  }

  /** There is no session with that node any more. */
  peerLost(peer: number): void {
    if (this.#stream?.to === peer)
      this.#stream.fail(new DrvsError('ContainerUnreachable', 'the node of its backup is not responding'));
  }

  #wait(ticket: Ticket, isCopy: boolean): Promise<void> {
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    this.#waiters.push({ ticket, isCopy, resolve, reject });
    this.atRest();
    return promise;
  }

  #setStream(stream: BackupStream | null): void {
    this.#stream?.close();
    this.#stream = stream;
    this.#rejectCopies(superseded());
    // The first checkpoint of a new backup has everything.
    this.#ticket = FIRST_CHECKPOINT;
    for (const waiter of this.#waiters) waiter.ticket = FIRST_CHECKPOINT;
  }

  #failed(error: DrvsError): void {
    this.#isHeld = true;
    if (!this.#rejectCopies(error)) this.host.backupFailed(this);
  }

  /** @returns whether there were any */
  #rejectCopies(error: DrvsError): boolean {
    const copies = this.#waiters.filter(({ isCopy }) => isCopy);
    this.#waiters = this.#waiters.filter(({ isCopy }) => !isCopy);
    for (const { reject } of copies) reject(error);
    return copies.length > 0;
  }

  get isReplaying(): boolean {
    return this.#replay !== null;
  }

  /** Behind the log come the calls that only the servers have replies to. */
  get hasLogLeft(): boolean {
    return this.#replay !== null && !this.#replay.log.isAtEnd;
  }

  /** Resolves when the process has caught up with its lost copy, or has ended. */
  get caughtUp(): Promise<void> {
    return this.#replay?.done.promise ?? Promise.resolve();
  }

  /** The process has just been restored from a checkpoint. */
  replay(replay: Replay): void {
    const { process } = this;
    this.#replay = { ...replay, done: Promise.withResolvers() };
    this.#isHeld = false;
    this.#reserveGrowth(replay.memoryBytes);
    process.cpuAlertMs = Number.POSITIVE_INFINITY;
    process.host.ipc.resumeSequence(process.endpoint, this.#sequence);
    const request = this.#request;
    if (!this.hasLogLeft) {
      if (request !== null) this.#send(request);
      else this.#checkCaughtUp();
    } else if (request !== null || process.wait === Wait.clock) {
      this.#request = null;
      process.host.wake(process);
      if (request !== null) this.#replayReply();
    }
  }

  /** The backup had that room. Other processes, and their checkpoints, must not take it during the replay. */
  #reserveGrowth(upToBytes: number): void {
    const { host, memoryBytes } = this.process;
    host.memory.release(this.#growthBytes);
    const bytes = upToBytes - memoryBytes;
    this.#growthBytes = bytes > 0 && host.memory.reserve(bytes) ? bytes : 0;
  }

  #replayReply(): number {
    const { process } = this;
    const reply = this.#replay!.log.reply();
    if (reply !== null) {
      process.message.bytes.set(reply.message);
      process.outcome = reply.outcome;
      process.reply = reply.data;
      this.#sequence = reply.sequence;
      process.host.ipc.resumeSequence(process.endpoint, reply.sequence);
    }
    return this.#replayed(reply)?.outcome ?? process.settle(SUSPENDED);
  }

  /** @param entry null: the log has no such entry here */
  #replayed<Entry>(entry: Entry | null): Entry | null {
    if (entry === null) this.host.kernel.end(this.process.endpoint, DIVERGED);
    else this.#checkCaughtUp();
    return entry;
  }

  #checkCaughtUp(): void {
    const replay = this.#replay;
    if (replay === null || !replay.log.isAtEnd || isAfter(replay.latest, this.#latestSent)) return;
    const { process } = this;
    const { kernel } = this.host;
    this.#replay = null;
    this.#reserveGrowth(0);
    process.cpuMsUsed = Math.max(process.cpuMsUsed, replay.cpuMs);
    kernel.setTerms(process.endpoint, replay.terms);
    kernel.checkAlarm(process);
    this.takeSignals(replay.signals);
    replay.done.resolve();
  }
}

const NO_BYTES = new Uint8Array(0);
const textOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString('base64');
const bytesOf = (text: string): Uint8Array => new Uint8Array(Buffer.from(text, 'base64'));
const gone = ({ pid }: GuestProcess): DrvsError =>
  new DrvsError('NotFound', msg`process ${pid} has ended or moved`);
const superseded = (): DrvsError => new DrvsError('Cancelled', 'another backup was chosen in the meantime');
