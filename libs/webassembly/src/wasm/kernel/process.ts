import {
  EINTR,
  type Endpoint,
  ETIMEDOUT,
  type GrantMemory,
  type IpcKernel,
  Message,
  OK,
  type Owner,
  PM,
  SUSPENDED,
} from '@drvs/drvmm-core';
import { type Ending, endingOfExit, endingOfSignal, SIGKILL, SIGXCPU } from '@drvs/dvos/processes';
import { SHORT_BYTES } from '../../abi/first-bytes.js';
import { PM_KILL } from '../../abi/pm-calls.js';
import { noIo } from '../../abi/process-io.js';
import { DEFAULT_TERMS, type ProcessTerms, softLimitOf } from '../../abi/process-terms.js';
import type { GuestStreams } from '../../sockets/guest-streams.js';
import type { CachedDescriptors } from './cached-descriptors.js';
import type { Caller } from './caller.js';
import { fixedBytesOf, footprintOf, savedBytesOf } from './footprint.js';
import { GuestMachine, type MachineHost, NO_BYTES } from './guest-machine.js';
import type { HeapEntry } from './heap.js';
import type { InputLog } from './input-log.js';
import { copyOfInterrupted, type Interrupted } from './interrupted.js';
import type { Account } from './memory-ledger.js';
import type { MemoryWaits } from './memory-waits.js';
import type { CompiledModule } from './modules.js';
import { SignalState } from './signal-state.js';
import { endingOfTrap } from './traps.js';
import { CallProfile } from './vcpu/call-profile.js';
import type { VcpuThread } from './vcpu/thread.js';
import { WriteTracker, type WriteWatch } from './write-tracker.js';

/** What a process that does not run waits for. */
export const Wait = {
  /** Nothing: it may run. */
  turn: 0,
  /** The end of an IPC call. */
  ipc: 1,
  /** Its monotonic clock. */
  clock: 2,
  /** Whichever of the two comes first. */
  ipcOrClock: 3,
} as const;
export type Wait = (typeof Wait)[keyof typeof Wait];

/** What a process keeps across migrations. */
export interface ProcessIdentity {
  readonly endpoint: Endpoint;
  readonly pid: number;
  readonly args: readonly string[];
  readonly env: readonly string[];
  /** SHA-256 of the program as it is in the file system, hex. */
  readonly programHash: string;
  readonly terms?: ProcessTerms;
}

export interface ProcessHost extends MachineHost {
  readonly ipc: IpcKernel;
  readonly memoryWaits: MemoryWaits;
  readonly streams: GuestStreams;
  /**
   * Asks the server's local replica, if this container has one. The reply replaces the process's message.
   * @returns the reply's data, valid until the next call; null if the primary must be asked
   */
  serveLocally(process: GuestProcess, server: Endpoint, data: Uint8Array): Uint8Array | null;
  wake(process: GuestProcess): void;
  /** Notifies the user that `process` has reached a limit; it continues. */
  limited(process: GuestProcess, text: string): void;
  applyDefaultAction(process: GuestProcess, signal: number): void;
  /** Schedules SIGALRM; 0 cancels it. @returns the ms that were left of the former alarm */
  setAlarm(process: GuestProcess, ms: number): number;
}

/** The factor in CPU share for each step of nice: 14 times more or less at the ends. */
const TURNS_PER_NICE = 1.15;
/** A stack exists before it can be refused, so all stacks together may exceed a limit by this much. */
const OVERDRAFT_BYTES = 4 * 1024 * 1024;

/**
 * A guest process as the kernel sees it: identity, scheduling state, accounting, and the system call in progress. Between
 * turns its stack is unwound, so this record and its machine are all of it. It runs in parallel with the kernel only
 * while `thread` is set.
 */
export class GuestProcess extends GuestMachine implements Caller, Owner, HeapEntry, Account {
  readonly endpoint: Endpoint;
  readonly pid: number;
  args: readonly string[];
  env: readonly string[];
  programHash: string;

  cached: CachedDescriptors | null = null;
  /** Of a replicated process. */
  log: InputLog | null = null;
  readonly message = new Message();
  readonly scratch = new Float64Array(4);
  step = 0;
  outcome: number = OK;
  /** Bytes of the reply that ended a suspended call; null: the call ended at once and IPC still holds them. */
  reply: Uint8Array | null = NO_BYTES;
  #shortReply: Uint8Array = NO_BYTES;

  /** Incremented by each migration. */
  epoch = 1;
  wait: Wait = Wait.turn;
  /** In its own monotonic clock. */
  wakeAt = 0;
  /** An event may end its sleep early. */
  isLightSleeper = false;
  /** `wakeAt` in the container's clock. */
  heapKey = 0;
  heapIndex = -1;
  /** For the kernel's thread, or for a vCPU. */
  isQueued = false;
  thread: VcpuThread | null = null;
  readonly profile = new CallProfile();
  isStopped = false;
  isFrozen = false;
  /** The call in which it was suspended has its result already. */
  hasResult = false;
  result = 0;
  /** Set once it has ended, or will end when its current call has unwound. */
  ending: Ending | null = null;
  /** Runs when a system call has unwound the stack; the process then continues at once. */
  whenUnwound: (() => void) | null = null;

  readonly signals = new SignalState();
  /** The running signal handler, as an index in the program's table, and its signal; 0: the program itself runs. */
  handler = 0;
  signal = 0;
  /** Innermost last. */
  interrupted: Interrupted[] = [];
  readonly alarm = new Alarm(this);

  #terms: ProcessTerms = DEFAULT_TERMS;
  /** Time slices in each round of the scheduler. */
  weight = 1;
  /** What is left of them; negative if it has used more. */
  creditMs = 0;
  /** The CPU time at which its limit is checked next. */
  cpuAlertMs = Number.POSITIVE_INFINITY;
  cpuMsUsed = 0;
  readonly io = noIo();
  /** The process's monotonic clock is the container's plus this. */
  clockOffsetMs: number;
  /** See footprint.ts. */
  fixedBytes: number;
  #savedBytes = 0;
  chargedBytes = 0;
  chargedUid: number | undefined;
  /** Its last `memory.grow` failed. */
  lacksMemory = false;

  constructor(
    readonly host: ProcessHost,
    identity: ProcessIdentity,
    module: CompiledModule,
  ) {
    super(module);
    this.endpoint = identity.endpoint;
    this.pid = identity.pid;
    this.args = identity.args;
    this.env = identity.env;
    this.programHash = identity.programHash;
    this.fixedBytes = fixedBytesOf(identity, module);
    this.clockOffsetMs = -performance.now();
    this.terms = identity.terms ?? DEFAULT_TERMS;
  }

  get terms(): ProcessTerms {
    return this.#terms;
  }

  set terms(terms: ProcessTerms) {
    this.#terms = terms;
    this.weight = TURNS_PER_NICE ** -terms.nice;
    this.cpuAlertMs = softLimitOf(terms, 'cpu') * 1000;
  }

  get canRun(): boolean {
    return this.wait === Wait.turn && !this.isStopped && !this.isFrozen && this.ending === null;
  }

  /** After each turn. */
  charge(cpuMs: number): void {
    this.cpuMsUsed += cpuMs;
    if (this.cpuMsUsed >= this.cpuAlertMs) this.#enforceCpuLimit();
    this.#chargeStack();
    this.log?.atRest();
  }

  /** SIGXCPU each second beyond the soft limit, SIGKILL at the hard limit. */
  #enforceCpuLimit(): void {
    this.log?.disturbed();
    const { soft, hard } = this.terms.limits.cpu;
    this.cpuAlertMs = Math.min(this.cpuMsUsed + 1000, hard === null ? Number.POSITIVE_INFINITY : hard * 1000);
    const reason = `it has used ${(this.cpuMsUsed / 1000).toFixed(1)} s of CPU; its limit is ${soft} s`;
    if (hard !== null && this.cpuMsUsed >= hard * 1000) this.ending ??= endingOfSignal(SIGKILL, reason);
    else if (this.signals.take(SIGXCPU) === 'terminate') this.ending ??= endingOfSignal(SIGXCPU, reason);
  }

  /** Charges its current footprint. @returns false if that exceeds a limit */
  recharge(overdraftBytes = 0): boolean {
    return this.host.memory.charge(this, footprintOf(this), overdraftBytes);
  }

  #chargeStack(): void {
    const bytes = savedBytesOf(this);
    if (bytes === this.#savedBytes) return;
    this.#savedBytes = bytes;
    if (this.recharge(OVERDRAFT_BYTES)) return;
    const why = this.host.memory.shortage(this.terms);
    this.ending ??= endingOfSignal(SIGKILL, `out of memory: its stack has ${bytes / 1024} KiB, and ${why}`);
  }

  get isReplicated(): boolean {
    return this.log !== null;
  }

  get streams(): GuestStreams {
    return this.host.streams;
  }

  replyData(): Uint8Array {
    return this.reply ?? this.host.ipc.lastReplyData(this.endpoint);
  }

  sendrec(to: Endpoint, data: Uint8Array = NO_BYTES): number {
    if (this.log !== null) return this.log.sendrec(to, data);
    const reply = this.host.serveLocally(this, to, data);
    if (reply !== null) {
      this.outcome = OK;
      this.reply = reply;
      return OK;
    }
    return this.settle(this.host.ipc.sendrec(this.endpoint, to, this.message, data));
  }

  /** Takes the status of an IPC call, which has either completed or must be waited for. */
  settle(status: number): number {
    if (status === SUSPENDED) {
      this.wait = Wait.ipc;
      return SUSPENDED;
    }
    this.outcome = status;
    this.reply = null;
    return status;
  }

  sleepUntil(monotonicMs: number, isLight = false): number {
    this.isLightSleeper = isLight;
    this.outcome = OK;
    this.wait = Wait.clock;
    this.wakeAt = monotonicMs;
    return SUSPENDED;
  }

  cancelAt(monotonicMs: number): number {
    this.isLightSleeper = true;
    this.wait = Wait.ipcOrClock;
    this.wakeAt = this.signals.due === 0 ? monotonicMs : 0;
    return SUSPENDED;
  }

  /** Cancels the call of `cancelAt`; for a frozen process, when it is admitted again. */
  cancelCall(): void {
    this.wakeAt = 0;
    // Deferred: the server that is notified may be the one that is running now.
    queueMicrotask(() => {
      if (this.wait !== Wait.ipcOrClock || this.wakeAt !== 0 || this.isFrozen) return;
      this.host.ipc.cancel(this.endpoint, this.signals.due === 0 ? ETIMEDOUT : EINTR);
    });
  }

  monotonicMs(): number {
    return this.#reading(performance.now() + this.clockOffsetMs);
  }

  realtimeMs(): number {
    return this.#reading(performance.timeOrigin + performance.now());
  }

  cpuMs(): number {
    return this.#reading(this.cpuMsUsed + this.host.processor.msOfTurn(this));
  }

  #reading(ms: number): number {
    return this.log === null ? ms : this.log.clock(ms);
  }

  yield(): number {
    this.outcome = OK;
    return SUSPENDED;
  }

  exit(code: number): number {
    this.ending = endingOfExit(code);
    return SUSPENDED;
  }

  raise(number: number): number {
    switch (this.signals.take(number)) {
      case 'terminate':
        this.ending = endingOfSignal(number);
        return SUSPENDED;
      case 'stop':
        // Through PM, which notifies the parent.
        this.message.clear();
        this.message.type = PM_KILL;
        this.message.words[2] = this.pid;
        this.message.words[3] = number;
        return this.sendrec(PM);
      case 'catch':
        return this.yield();
      default:
        return OK;
    }
  }

  onComplete(_self: Endpoint, status: number, message: Message, data: Uint8Array): void {
    this.outcome = status;
    if (message !== this.message) this.message.copyFrom(message);
    this.reply = data.length > 0 ? this.#keep(data) : NO_BYTES;
    this.log?.completed();
    this.host.wake(this);
  }

  /** Copies a reply; a short one overwrites the previous reply's buffer. */
  #keep(data: Uint8Array): Uint8Array {
    const { length } = data;
    if (length > SHORT_BYTES) return data.slice();
    if (this.#shortReply.length !== length) this.#shortReply = new Uint8Array(length);
    for (let i = 0; i < length; i++) this.#shortReply[i] = data[i]!;
    return this.#shortReply;
  }

  grantMemory(_self: Endpoint, offset: number, length: number): GrantMemory {
    // A copy from an evicted process makes it live again.
    return {
      offset,
      length,
      bytes: () => {
        this.materialize();
        return this.bytes();
      },
    };
  }

  /** Calls `work` between two of its turns: at once, unless it is running. */
  whenAtRest(work: () => void): void {
    if (this.thread !== null) this.thread.recall(work);
    else if (this === this.host.processor.current) queueMicrotask(() => this.whenAtRest(work));
    else work();
  }

  atRest<T>(work: () => T): Promise<T> {
    // An async function turns what `work` throws into a rejection, and still calls it at once.
    return new Promise((resolve) => this.whenAtRest(() => resolve((async () => work())())));
  }

  /** Starts tracking its writes, which slows it until the watch is closed. */
  watchWrites(): WriteWatch {
    this.tracker ??= new WriteTracker(this);
    return this.tracker.watch();
  }

  /** For `fork`: copies `parent`, which is in the middle of that call. */
  copyFrom(parent: GuestProcess): void {
    this.copyMachine(parent);
    this.terms = parent.terms;
    this.signals.copyFrom(parent.signals);
    this.handler = parent.handler;
    this.signal = parent.signal;
    this.interrupted = parent.interrupted.map(copyOfInterrupted);
    this.#savedBytes = parent.#savedBytes;
    this.clockOffsetMs = parent.clockOffsetMs;
    this.hasResult = true;
    this.result = 0;
  }

  /** For `exec`: it starts as the new program when its current call ends. */
  become({ args, env, programHash }: ProcessIdentity, module: CompiledModule): void {
    this.log?.replaced();
    this.replaceModule(module);
    this.args = args;
    this.env = env;
    this.programHash = programHash;
    this.fixedBytes = fixedBytesOf(this, module);
    this.#savedBytes = 0;
    this.signals.forgetHandlers();
    this.handler = 0;
    this.interrupted = [];
    this.step = 0;
    this.scratch.fill(0);
  }

  trap(error: unknown, isUnwinding: boolean): void {
    this.ending ??= endingOfTrap(error, isUnwinding, this.lacksMemory);
  }

  /** Suspends the process at a call whose result is known already. */
  leaveWith(result: number): void {
    this.hasResult = true;
    this.result = result;
    this.leave();
  }
}

/** When the process is to get SIGALRM. */
export class Alarm implements HeapEntry {
  heapKey = 0;
  heapIndex = -1;
  /** In the process's monotonic clock. */
  dueMs = Number.POSITIVE_INFINITY;

  constructor(readonly process: GuestProcess) {}
}
