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
import { type Ending, endingOfExit, endingOfSignal, endingOfTrap } from '../../abi/ending.js';
import { SHORT_BYTES } from '../../abi/first-bytes.js';
import { PM_KILL } from '../../abi/pm-calls.js';
import { noIo } from '../../abi/process-io.js';
import { DEFAULT_TERMS, mostOf, type ProcessTerms } from '../../abi/process-terms.js';
import { SIGKILL, SIGSEGV, SIGXCPU } from '../../abi/signals.js';
import { PAGE_BYTES, PAGES_MOST } from '../../loader/shared-memory.js';
import type { GuestStreams } from '../../sockets/guest-streams.js';
import type { CachedDescriptors } from './cached-descriptors.js';
import type { Caller } from './caller.js';
import { MarkingBytes, MarkingView } from './card-table.js';
import { fixedBytesOf, footprintOf, savedBytesOf } from './footprint.js';
import { type Controls, controlsOf, enterGuest, type GuestExports } from './guest-exports.js';
import type { HeapEntry } from './heap.js';
import type { InputLog } from './input-log.js';
import { copyOfInterrupted, type Interrupted, interruptedOf, mayNest, resume } from './interrupted.js';
import {
  applyPart,
  BLOCK_BYTES,
  COPY_BYTES_FREE,
  captureGlobals,
  captureTables,
  copyBlocks,
  type FunctionNames,
  type GlobalValues,
  memoryParts,
  nameFunctions,
  nonZeroBlocks,
  restoreGlobals,
  restoreTables,
  type TableValues,
} from './machine-state.js';
import type { Machines } from './machines.js';
import type { Account, MemoryLedger } from './memory-ledger.js';
import type { MemoryWaits } from './memory-waits.js';
import type { CompiledModule } from './modules.js';
import type { Processor } from './processor.js';
import { DEFAULT, IGNORE, SignalState } from './signal-state.js';
import { STACK_HEADER } from './stack-slot.js';
import { Habit } from './vcpu/habit.js';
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

/** Who and what a process is; it goes with it wherever it goes. */
export interface ProcessIdentity {
  readonly endpoint: Endpoint;
  readonly pid: number;
  readonly args: readonly string[];
  readonly env: readonly string[];
  /** SHA-256 of the program as it is in the file system, hex. */
  readonly programHash: string;
  /** Without them: the default ones. */
  readonly terms?: ProcessTerms;
}

/** What the kernel does for its processes. */
export interface ProcessHost {
  readonly ipc: IpcKernel;
  readonly processor: Processor;
  readonly machines: Machines;
  readonly memory: MemoryLedger;
  readonly memoryWaits: MemoryWaits;
  readonly streams: GuestStreams;
  /**
   * Asks the instance that a server may have in this container, beside home. The answer takes the place of the process's message.
   * @returns what rides with it, valid until the next call; null: home is to be asked
   */
  answerHere(process: GuestProcess, server: Endpoint, data: Uint8Array): Uint8Array | null;
  /** What the container may give to guests. */
  readonly memoryLimitBytes: number;
  /** Takes memory out of what the container may give to guests. @returns false when there is not so much. */
  reserve(bytes: number): boolean;
  release(bytes: number): void;
  /** `process` may run again. */
  wake(process: GuestProcess): void;
  /** `process` has come up against a limit: its user is told, though the process goes on. */
  limited(process: GuestProcess, text: string): void;
  /** Does to `process`, which runs, what a signal does that it neither catches nor ignores. */
  punish(process: GuestProcess, signal: number): void;
  /** SIGALRM after so many milliseconds; 0: none. @returns what was left of the former time */
  setAlarm(process: GuestProcess, ms: number): number;
}

/** Globals, tables and the memory's size, of a process that has begun. */
export interface MachineState {
  readonly globals: GlobalValues;
  readonly tables: TableValues;
  readonly memoryPages: number;
}

const NO_BYTES = new Uint8Array(0);
const NO_VIEW = new DataView(NO_BYTES.buffer);
/** LLVM's leaf functions use so much below the stack pointer without moving it. */
const RED_ZONE_BYTES = 128;
/** Each step of nice is worth so much of the CPU: 14 times more or less at the ends. */
const TURNS_PER_NICE = 1.15;
/** First guess of fuel units per millisecond, before the first measurement. */
const FUEL_PER_MS_AT_FIRST = 200_000;
/** Fuel that lasts so many times as long as expected has rather waited for the host than been used more slowly. */
const STALL = 2;
/** A stack is there before it can be refused: all together may exceed a limit by so much before their processes are ended. */
const OVERDRAFT_BYTES = 4 * 1024 * 1024;
const FUEL_LEAST = 1_000;
const FUEL_MOST = 0x7fff_ffff;

/**
 * A guest process: a portable image and the machine that it runs on at present.
 *
 * Between its turns its stack is unwound into `savedStack`, so the rest (linear memory, globals, tables, this record) is all
 * there is of it. It runs beside the kernel only while `thread` is set.
 */
export class GuestProcess implements Caller, Owner, HeapEntry, Account {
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

  /** Of its place: one more with each migration. */
  epoch = 1;
  wait: Wait = Wait.turn;
  /** In its own monotonic clock. */
  wakeAt = 0;
  /** It sleeps for something besides the time, which may wake it. */
  isLightSleeper = false;
  /** The same in the container's. */
  heapKey = 0;
  heapIndex = -1;
  /** For the kernel's thread, or for a vCPU. */
  isQueued = false;
  /** The vCPU thread on which it runs now. */
  thread: VcpuThread | null = null;
  /** vCPU threads can see its memory. */
  isShared = false;
  /** Set while its writes are watched. */
  tracker: WriteTracker | null = null;
  readonly habit = new Habit();
  isStopped = false;
  isFrozen = false;
  /** It has begun, and its stack is in `savedStack`. */
  isSuspended = false;
  /** The call or safe point at which it was set aside is to be entered again. */
  isRewinding = false;
  isUnwinding = false;
  /** The call at which it was set aside had already its result. */
  hasResult = false;
  result = 0;
  /** Set: it is over (or will be when the call that it is in has unwound). */
  ending: Ending | null = null;

  /** Done with the stack when a system call has unwound it, before the process goes on at once. */
  whenUnwound: (() => void) | null = null;

  readonly signals = new SignalState();
  /** The handler that runs now, by its index in the program's table, and its signal; 0: the program itself runs. */
  handler = 0;
  signal = 0;
  /** What handlers have interrupted, the latest last. */
  interrupted: Interrupted[] = [];
  readonly alarm = new Alarm(this);

  savedStack: Uint8Array = NO_BYTES;
  savedStackBytes = 0;

  #terms: ProcessTerms = DEFAULT_TERMS;
  /** Slices that it has in each round of the scheduler. */
  weight = 1;
  /** What is left of them, in ms; below 0: it has had more. */
  creditMs = 0;
  /** When it has used so much CPU, it is overdue. */
  cpuAlertMs = Number.POSITIVE_INFINITY;

  cpuMsUsed = 0;
  readonly io = noIo();
  /** The process's monotonic clock is the container's plus this. */
  clockOffsetMs: number;
  memoryBytes: number;
  /** See footprint.ts. */
  fixedBytes: number;
  #savedBytes = 0;
  chargedBytes = 0;
  chargedUid: number | undefined;

  fuelPerMs = FUEL_PER_MS_AT_FIRST;
  #fuelGiven = 0;
  /** Time run since the fuel was given, without the present turn. */
  fuelMs = 0;

  #exports: GuestExports | null = null;
  /** The machine was another process's, and is still as that one left it. */
  #isUsed = false;
  /** It was refused the memory that it asked for last. */
  #lacksMemory = false;
  #functionNames: FunctionNames = null;
  /** The machine's state while the process is put away. */
  #away: (MachineState & { parts: Uint8Array[] }) | null = null;
  #controls: Controls | null = null;
  #bytes!: Uint8Array;
  /** The same as system calls see it. */
  #callBytes!: Uint8Array;
  #view!: DataView;

  constructor(
    readonly host: ProcessHost,
    identity: ProcessIdentity,
    public module: CompiledModule,
  ) {
    this.endpoint = identity.endpoint;
    this.pid = identity.pid;
    this.args = identity.args;
    this.env = identity.env;
    this.programHash = identity.programHash;
    this.memoryBytes = module.meta.memory.initialPages * PAGE_BYTES;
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
    this.cpuAlertMs = mostOf(terms, 'cpu') * 1000;
  }

  /** After each turn. */
  charge(cpuMs: number): void {
    this.cpuMsUsed += cpuMs;
    if (this.cpuMsUsed >= this.cpuAlertMs) this.#overdue();
    this.#chargeStack();
    this.log?.atRest();
  }

  /** It has used the CPU that it may have: SIGXCPU each second from then on, and the end at the hard limit. */
  #overdue(): void {
    this.log?.disturbed();
    const { soft, hard } = this.terms.limits.cpu;
    this.cpuAlertMs = Math.min(this.cpuMsUsed + 1000, hard === null ? Number.POSITIVE_INFINITY : hard * 1000);
    const reason = `it has used ${(this.cpuMsUsed / 1000).toFixed(1)} s of CPU; its limit is ${soft} s`;
    if (hard !== null && this.cpuMsUsed >= hard * 1000) this.ending ??= endingOfSignal(SIGKILL, reason);
    else if (this.signals.take(SIGXCPU) === 'terminate') this.ending ??= endingOfSignal(SIGXCPU, reason);
  }

  /** Has it charged with what it holds now. @returns false when that is more than it may have */
  recharge(overdraftBytes = 0): boolean {
    return this.host.memory.charge(this, footprintOf(this), overdraftBytes);
  }

  /** What was set aside is charged, or the process ended. */
  #chargeStack(): void {
    const bytes = savedBytesOf(this);
    if (bytes === this.#savedBytes) return;
    this.#savedBytes = bytes;
    if (this.recharge(OVERDRAFT_BYTES)) return;
    const why = this.host.memory.shortage(this.terms);
    this.ending ??= endingOfSignal(SIGKILL, `out of memory: its stack has ${bytes / 1024} KiB, and ${why}`);
  }

  // ---- Caller

  get isReplicated(): boolean {
    return this.log !== null;
  }

  get streams(): GuestStreams {
    return this.host.streams;
  }

  bytes(): Uint8Array {
    return this.#callBytes;
  }

  wrote(address: number, length: number): void {
    this.tracker?.cards.mark(address, length);
  }

  view(): DataView {
    return this.#view;
  }

  replyData(): Uint8Array {
    return this.reply ?? this.host.ipc.lastReplyData(this.endpoint);
  }

  sendrec(to: Endpoint, data: Uint8Array = NO_BYTES): number {
    if (this.log !== null) return this.log.sendrec(to, data);
    const answer = this.host.answerHere(this, to, data);
    if (answer !== null) {
      this.outcome = OK;
      this.reply = answer;
      return OK;
    }
    return this.settle(this.host.ipc.sendrec(this.endpoint, to, this.message, data));
  }

  /** Takes the answer of an IPC call of this process: ended at once, or to be waited for. */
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

  /** Gives up the call of `cancelAt`; of a frozen process, when it is admitted again. */
  cancelCall(): void {
    this.wakeAt = 0;
    // Never within the call of a server, which may be the one that is told of it.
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
        // By PM, which has to tell its parent.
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

  // ---- Owner

  onComplete(_self: Endpoint, status: number, message: Message, data: Uint8Array): void {
    this.outcome = status;
    if (message !== this.message) this.message.copyFrom(message);
    this.reply = data.length > 0 ? this.#keep(data) : NO_BYTES;
    this.log?.completed();
    this.host.wake(this);
  }

  /** A copy; the one before it, of an earlier request, is given up. */
  #keep(data: Uint8Array): Uint8Array {
    const { length } = data;
    if (length > SHORT_BYTES) return data.slice();
    if (this.#shortReply.length !== length) this.#shortReply = new Uint8Array(length);
    for (let i = 0; i < length; i++) this.#shortReply[i] = data[i]!;
    return this.#shortReply;
  }

  grantMemory(_self: Endpoint, offset: number, length: number): GrantMemory {
    // A process that was put away is made live again by whoever copies from it.
    return {
      offset,
      length,
      bytes: () => {
        this.materialize();
        return this.#callBytes;
      },
    };
  }

  // ---- the machine

  get isLive(): boolean {
    return this.#exports !== null;
  }

  /** Of a process that is live. */
  get exports(): GuestExports {
    return this.#exports!;
  }

  /** Its memory, for the kernel's own copies: write tracking does not see them. */
  get memory(): Uint8Array {
    return this.#bytes;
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

  /** Begins to note which blocks it writes; until the watch is closed, it runs more slowly. */
  watchWrites(): WriteWatch {
    this.tracker ??= new WriteTracker(this);
    return this.tracker.watch();
  }

  /** Goes on, between two turns, with another machine over the same memory. */
  changeBuild(exports: WebAssembly.Exports): void {
    const state = this.captureMachine();
    this.#mount(exports);
    this.restoreMachine(state);
  }

  get canRun(): boolean {
    return this.wait === Wait.turn && !this.isStopped && !this.isFrozen && this.ending === null;
  }

  /** Makes the machine if there is none: about 0.1 ms. @throws when V8 has no address space for another memory. */
  materialize(): void {
    if (this.#exports !== null) return;
    this.#mount(this.host.machines.make(this.module));
    if (this.#away === null) return;
    const { parts, ...state } = this.#away;
    this.#away = null;
    this.prepareMachine(state.memoryPages);
    this.restoreMachine(state);
    for (const part of parts) applyPart(this.#bytes, part);
  }

  #mount(exports: WebAssembly.Exports): void {
    this.#exports = exports as GuestExports;
    this.#controls = controlsOf(this.#exports);
    this.#fuelGiven = 0;
    this.#functionNames = nameFunctions(exports, this.module.meta);
    this.#refreshMemory();
  }

  /** Takes a machine with shared memory, all zero. @returns false when V8 has no address space for another memory */
  mountShared(memoryPages: number): boolean {
    try {
      const exports = this.host.machines.makeShared(this.module, memoryPages);
      this.tracker?.machineLost();
      this.#mount(exports);
    } catch (error) {
      if (error instanceof RangeError) return false;
      throw error;
    }
    this.isShared = true;
    return true;
  }

  /** Moves a suspended process into shared memory. @returns false when there is no room for two copies of it */
  share(): boolean {
    const state = this.captureMachine();
    const former = this.#bytes;
    const blocks = [...nonZeroBlocks(former)];
    const bytes = blocks.length * BLOCK_BYTES;
    if (bytes > COPY_BYTES_FREE) {
      // For the moment only, until the former one is collected.
      if (!this.host.reserve(bytes)) return false;
      this.host.release(bytes);
    }
    if (!this.mountShared(state.memoryPages)) return false;
    this.restoreMachine(state);
    copyBlocks(former, this.#bytes, blocks);
    this.host.machines.dropped(bytes);
    return true;
  }

  /** Gives the machine up and keeps only its bytes, until the next turn. */
  putAway(): void {
    if (this.#exports === null) return;
    if (this.isSuspended)
      this.#away = {
        ...this.captureMachine(),
        parts: Array.from(memoryParts(this.#bytes), (part) => part.slice()),
      };
    this.demolish();
  }

  /** The state of the machine, without the memory's contents: `memoryParts(bytes())` are those. */
  captureMachine(): MachineState {
    this.materialize();
    const exports = this.exports;
    return {
      globals: captureGlobals(exports, this.module.meta),
      tables: captureTables(exports, this.module.meta, this.#functionNames),
      memoryPages: this.#bytes.length / PAGE_BYTES,
    };
  }

  /** Makes a machine whose memory is so large and all zero, for `applyPart` to fill. */
  prepareMachine(memoryPages: number): void {
    this.materialize();
    // What instantiation has written: the same blocks in each machine of the module.
    this.module.dataBlocks ??= [...nonZeroBlocks(this.#bytes)];
    for (const block of this.module.dataBlocks) {
      this.#bytes.fill(0, block * BLOCK_BYTES, (block + 1) * BLOCK_BYTES);
    }
    this.growTo(memoryPages);
  }

  /** Takes on globals and tables, and the memory's size if it has grown since it was prepared. */
  restoreMachine({ globals, tables, memoryPages }: MachineState): void {
    const exports = this.exports;
    this.growTo(memoryPages);
    restoreGlobals(exports, this.module.meta, globals);
    restoreTables(exports, this.module.meta, tables, this.#functionNames);
  }

  growTo(memoryPages: number): void {
    const pages = this.#bytes.length / PAGE_BYTES;
    if (memoryPages <= pages) return;
    this.#exports!.memory.grow(memoryPages - pages);
    this.#refreshMemory();
  }

  /** Takes a used machine, if there is one, for `copyFrom` to overwrite. */
  mountUsed(pagesMost: number): void {
    const used = this.host.machines.reuse(this.module, pagesMost);
    if (used !== null) this.#mount(used);
    this.#isUsed = used !== null;
  }

  /** Becomes what `parent` is, in the middle of the call that makes this process its child; both have their machines. */
  copyFrom(parent: GuestProcess): void {
    const pages = parent.#bytes.length / PAGE_BYTES;
    if (this.#isUsed || this.isShared) this.growTo(pages);
    else this.prepareMachine(pages);
    for (const { export: name } of this.module.meta.globals) {
      const exports = (process: GuestProcess) =>
        process.#exports as unknown as Record<string, WebAssembly.Global>;
      exports(this)[name]!.value = exports(parent)[name]!.value;
    }
    // A page of a new memory that nobody writes to is never made; in a used one there is something everywhere.
    if (this.#isUsed) this.#bytes.set(parent.#bytes);
    else copyBlocks(parent.#bytes, this.#bytes, nonZeroBlocks(parent.#bytes));
    this.terms = parent.terms;
    this.signals.copyFrom(parent.signals);
    this.handler = parent.handler;
    this.signal = parent.signal;
    this.interrupted = parent.interrupted.map(copyOfInterrupted);
    // (A stack that came with a migration is a Buffer, whose slice would be the same bytes.)
    this.savedStack = new Uint8Array(parent.savedStack.subarray(0, parent.savedStackBytes));
    this.savedStackBytes = parent.savedStackBytes;
    this.#savedBytes = parent.#savedBytes;
    this.clockOffsetMs = parent.clockOffsetMs;
    this.fuelPerMs = parent.fuelPerMs;
    this.isSuspended = true;
    this.hasResult = true;
    this.result = 0;
  }

  /** Forgets all but who it is: what ends its present call lets it begin as another program. */
  become({ args, env, programHash }: ProcessIdentity, module: CompiledModule): void {
    this.log?.replaced();
    this.leaveMachine();
    this.#away = null;
    this.args = args;
    this.env = env;
    this.programHash = programHash;
    this.module = module;
    this.memoryBytes = module.meta.memory.initialPages * PAGE_BYTES;
    this.savedStack = NO_BYTES;
    this.savedStackBytes = 0;
    this.isSuspended = false;
    this.fixedBytes = fixedBytesOf(this, module);
    this.#savedBytes = 0;
    this.signals.forgetHandlers();
    this.handler = 0;
    this.interrupted = [];
    this.step = 0;
    this.scratch.fill(0);
  }

  /** The process is over: another one of its program may have the machine. */
  leaveMachine(): void {
    const isAtRest = !this.isUnwinding && !this.isRewinding;
    if (this.#exports !== null && isAtRest && !this.isShared && this.tracker === null)
      this.host.machines.keep(this.module, this.exports);
    this.demolish();
  }

  /** Forgets the machine; the memory goes with it. */
  demolish(): void {
    if (this.isShared) this.host.machines.dropped(this.#bytes.length);
    this.isShared = false;
    this.#exports = null;
    this.#functionNames = null;
    this.tracker?.machineLost();
    this.#bytes = NO_BYTES;
    this.#callBytes = NO_BYTES;
    this.#view = NO_VIEW;
    this.#controls = null;
  }

  #refreshMemory(): void {
    const { buffer } = this.#exports!.memory;
    this.#bytes = new Uint8Array(buffer);
    const cards = this.tracker?.marking ? this.tracker.cards : null;
    this.#callBytes = cards === null ? this.#bytes : new MarkingBytes(buffer, cards);
    this.#view = cards === null ? new DataView(buffer) : new MarkingView(buffer, cards);
    this.memoryBytes = buffer.byteLength;
  }

  /** Whether `memory.grow` is to wait while room is sought: only the slice is too small for it. */
  mustWaitToGrow(pages: number): boolean {
    const bytes = (pages >>> 0) * PAGE_BYTES;
    // A replay gets what its log says, and the primary moves no process that is being recovered.
    if (this.log?.isReplaying) return false;
    if (bytes === 0 || !this.host.memory.lacksOnNodeOnly(this.terms, bytes)) return false;
    const maximumBytes = (this.module.meta.memory.maximumPages ?? PAGES_MOST) * PAGE_BYTES;
    if (this.memoryBytes + bytes > Math.min(maximumBytes, mostOf(this.terms, 'memory'))) return false;
    return this.host.memoryWaits.mayWait(this, bytes);
  }

  /** `memory.grow` of the guest. @returns the former size in pages, or -1. */
  grow(pages: number): number {
    const before = this.log === null ? this.#grow(pages) : this.log.grow(() => this.#grow(pages));
    this.#lacksMemory = before < 0;
    if (before >= 0) this.host.memoryWaits.granted(this);
    return before;
  }

  #grow(pages: number): number {
    const { memory } = this.#exports!;
    const before = memory.buffer.byteLength / PAGE_BYTES;
    const more = pages >>> 0;
    if (more === 0) return before;
    if (before + more > PAGES_MOST) return -1;
    if ((before + more) * PAGE_BYTES > mostOf(this.terms, 'memory')) return -1;
    if (this.host.memory.lacksOnNodeOnly(this.terms, more * PAGE_BYTES))
      this.log?.yieldMemory(more * PAGE_BYTES - this.host.memory.freeBytes);
    if (!this.host.memory.charge(this, this.chargedBytes + more * PAGE_BYTES)) {
      const mib = Math.ceil(((before + more) * PAGE_BYTES) / 1_048_576);
      this.host.limited(this, `asks for ${mib} MiB of memory, and ${this.host.memory.shortage(this.terms)}`);
      return -1;
    }
    try {
      memory.grow(more);
    } catch {
      // The module's own maximum, or the host has no more: both are an ordinary -1 to the guest.
      this.host.memory.enter(this, this.chargedBytes - more * PAGE_BYTES);
      return -1;
    }
    this.#refreshMemory();
    return before;
  }

  /** Runs until the guest is set aside or over. Only the processor calls this. */
  enter(): void {
    try {
      do {
        while (this.signals.due !== 0 && this.isSuspended && this.canRun) this.#interrupt();
        if (!this.canRun) return;
        this.#activate();
      } while (this.isSuspended ? this.#changeStack() : this.goOn());
    } catch (error) {
      this.trap(error, this.isUnwinding);
      // (A handler may have parameters that no signal's number can be.)
      const isOfGuest =
        error instanceof Error &&
        (error.name === 'RuntimeError' || error.name === 'RangeError' || this.handler !== 0);
      if (!isOfGuest) console.error(`a system call of process ${this.pid} failed:`, error);
    }
  }

  /** `error` has come out of its code. */
  trap(error: unknown, isUnwinding: boolean): void {
    this.ending ??= endingOfTrap(error, isUnwinding, this.#lacksMemory);
  }

  /** Runs the program, or a handler, from its beginning or from where it was set aside. */
  #activate(): void {
    const { stack } = this.host.processor;
    const guest = this.#controls!;
    if (this.isSuspended) {
      stack.load(this);
      this.isSuspended = false;
      this.isRewinding = true;
      guest.asyncify_start_rewind(STACK_HEADER);
    }
    enterGuest(guest, this.handler, this.signal);
    if (!this.isUnwinding) return;
    guest.asyncify_stop_unwind();
    this.isUnwinding = false;
    this.isSuspended = true;
    if (this.ending === null) stack.store(this);
  }

  /** A signal is due: its handler is what runs next, over what was set aside. */
  #interrupt(): void {
    this.log?.disturbed();
    const signal = this.signals.next();
    const handler = this.signals.dispositionOf(signal);
    if (handler <= IGNORE) {
      if (handler === DEFAULT) this.host.punish(this, signal);
      return;
    }
    if (!mayNest(this)) {
      this.ending = endingOfSignal(SIGSEGV, 'stack overflow: its signal handlers are nested too deeply');
      return;
    }
    // What its leaf functions keep below the pointer must outlive the handler.
    this.stackPointer -= RED_ZONE_BYTES;
    this.interrupted.push(interruptedOf(this));
    this.signals.block(signal);
    this.handler = handler;
    this.signal = signal;
    this.savedStack = NO_BYTES;
    this.savedStackBytes = 0;
    this.isSuspended = false;
    this.hasResult = false;
    this.step = 0;
    this.scratch.fill(0);
  }

  /** @returns whether the process goes on at once */
  #changeStack(): boolean {
    const change = this.whenUnwound;
    this.whenUnwound = null;
    change?.();
    return change !== null;
  }

  /** The program, or a handler, has returned. @returns whether there is something that it had interrupted */
  goOn(): boolean {
    const interrupted = this.interrupted.pop();
    if (interrupted === undefined) {
      this.ending ??= endingOfExit(0);
      return false;
    }
    this.stackPointer += RED_ZONE_BYTES;
    resume(this, interrupted);
    return true;
  }

  /** Of a C program's own stack, in its memory; 0: it has none. */
  get stackPointer(): number {
    return (this.#stackPointer?.value as number | undefined) ?? 0;
  }

  set stackPointer(address: number) {
    if (this.#stackPointer !== undefined) this.#stackPointer.value = address;
  }

  get #stackPointer(): WebAssembly.Global | undefined {
    const { stackPointer } = this.module.meta;
    if (stackPointer === undefined) return undefined;
    return (this.#exports as unknown as Record<string, WebAssembly.Global>)[stackPointer];
  }

  /** Whether the program's table has a function there. */
  hasHandler(index: number): boolean {
    const table = this.#exports!['drvs.table'];
    return table !== undefined && index < table.length && table.get(index) !== null;
  }

  /** The guest has come back to the import where it was set aside. */
  arrive(): void {
    this.isRewinding = false;
    this.#controls!.asyncify_stop_rewind();
  }

  /** From within an import: the stack is unwound as soon as the import returns. */
  leave(): void {
    this.isUnwinding = true;
    this.host.processor.stack.clear();
    this.#controls!.asyncify_start_unwind(STACK_HEADER);
  }

  /** Sets the process aside at a call whose result is known already. */
  leaveWith(result: number): void {
    this.hasResult = true;
    this.result = result;
    this.leave();
  }

  // ---- fuel

  /** Gives fuel for about so many milliseconds. */
  refuel(ms: number): void {
    this.fuelMs = 0;
    this.#fuelGiven = Math.min(FUEL_MOST, Math.max(FUEL_LEAST, Math.round(this.fuelPerMs * ms)));
    this.#controls!['drvs.fuel'].value = this.#fuelGiven;
  }

  /**
   * The fuel given has lasted `ms`: corrects the estimate, faster upwards, so that one stall does not starve it.
   * @returns by how much it was too long, if it was far too long
   */
  measureFuel(ms: number): number {
    if (this.#fuelGiven === 0 || ms <= 0) return 0;
    const rate = this.#fuelGiven / ms;
    const expectedMs = this.#fuelGiven / this.fuelPerMs;
    const isStall = ms > STALL * expectedMs;
    this.fuelPerMs += (rate - this.fuelPerMs) * (ms < expectedMs ? 0.5 : isStall ? 1 / 16 : 0.25);
    return isStall ? ms - expectedMs : 0;
  }

  get hasFuel(): boolean {
    return this.#fuelGiven !== 0;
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
