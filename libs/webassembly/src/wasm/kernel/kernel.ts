import { crc32 } from 'node:zlib';
import { DrvsError, msg } from '@drvs/contracts';
import {
  EINTR,
  type Endpoint,
  formatEndpoint,
  type IpcKernel,
  OK,
  PEER_PRIVILEGES,
  statusName,
} from '@drvs/drvmm-core';
import { type Ending, endingOfSignal, SIGALRM, SIGCONT } from '@drvs/dvos/processes';
import type { ProcessIo } from '../../abi/process-io.js';
import { DEFAULT_TERMS, type ProcessTerms } from '../../abi/process-terms.js';
import { PAGE_BYTES } from '../../loader/shared-memory.js';
import type { GuestStreams } from '../../sockets/guest-streams.js';
import { AlarmClock } from './alarm-clock.js';
import { fixedBytesOf, footprintOf } from './footprint.js';
import { packRecord, unpackRecord } from './image.js';
import type { InputLog, PackedLog } from './input-log.js';
import {
  applyPart,
  BLOCK_BYTES,
  changedBlocks,
  changedParts,
  copyBlocks,
  damaged,
  memoryParts,
  NO_PART,
  nonZeroBlocks,
  PART_BYTES,
  STRETCH_BYTES,
} from './machine-state.js';
import { Machines } from './machines.js';
import { MemoryLedger } from './memory-ledger.js';
import { type FindMemory, MemoryWaits } from './memory-waits.js';
import { type CompiledModule, isCheapToCompile, type Modules } from './modules.js';
import { packProcess, unpackProcess } from './pack-process.js';
import { PostCopy } from './post-copy.js';
import { type Alarm, GuestProcess, type ProcessHost, type ProcessIdentity, Wait } from './process.js';
import type { Processor } from './processor.js';
import { Scheduler } from './scheduler.js';
import { TrackedCopy } from './tracked-copy.js';
import { THREAD_BYTES } from './vcpu/thread.js';

/** What one container knows of a process of its own. */
export interface ProcessCounters {
  readonly endpoint: number;
  readonly pid: number;
  readonly state: 'running' | 'waiting' | 'stopped' | 'migrating';
  readonly cpuMs: number;
  readonly memoryBytes: number;
  readonly ipc: { calls: number; latencyUs: number };
  readonly io: ProcessIo;
}

/** Whether there is such a process here, and what a signal has done to it. */
export interface SignalEffect {
  readonly found: boolean;
  readonly change: 'stopped' | 'continued' | null;
}

/** A process before its record has come. */
export interface ProcessOutline extends ProcessIdentity {
  readonly memoryPages: number;
}

/** The largest value that `alarm` can return. */
const MAX_ALARM_MS = 0x7fff_ffff;
/** Migrations remembered as called off: more than can be under way in a DRVM. */
const MAX_CALLED_OFF = 4096;

export interface KernelOptions {
  readonly ipc: IpcKernel;
  readonly processor: Processor;
  readonly modules: Modules;
  readonly streams: GuestStreams;
  /** As in ProcessHost. Default: servers have no instance here besides themselves. */
  readonly serveLocally?: ProcessHost['serveLocally'];
  /** Memory that all guests of this container may have together. */
  readonly memoryLimitBytes: number;
  /** WebAssembly instances alive at a time; more processes are evicted in turn. */
  readonly maxLiveMachines?: number;
  /** A process of this container has ended and is gone from it. */
  onEnded(identity: ProcessIdentity, ending: Ending, cpuMs: number): void;
  /** For a process that outgrows the limit. Default: it is refused at once. */
  readonly findMemory?: FindMemory;
  /** A process has come up against a limit, and goes on. */
  onLimited?(identity: ProcessIdentity, text: string): void;
  /** For a replicated process that starts here, or arrives with `packed`. */
  logOf?(process: GuestProcess, packed?: PackedLog): InputLog;
}

/**
 * The guest processes of one container: starting, signals, freezing and moving. Everything here is synchronous and is
 * called between the turns of guests, never from within one, but for `signal` and the parts of ProcessHost.
 */
export class Kernel implements ProcessHost {
  readonly ipc: IpcKernel;
  readonly processor: Processor;
  readonly machines: Machines;
  readonly streams: GuestStreams;
  readonly serveLocally: ProcessHost['serveLocally'];
  readonly modules: Modules;
  readonly memory: MemoryLedger;
  readonly memoryWaits: MemoryWaits;
  readonly scheduler: Scheduler;
  readonly #processes = new Map<Endpoint, GuestProcess>();
  /** By the migration's id. */
  readonly #arrivals = new Map<number, Arrival>();
  /** Of arrivals by post-copy, until just after their activation. */
  readonly #headStarts = new Map<GuestProcess, PostCopy>();
  readonly #calledOff = new Set<number>();
  readonly #alarms = new AlarmClock<Alarm>((alarm) => this.#ringAlarm(alarm));
  readonly #onEnded: KernelOptions['onEnded'];
  readonly #onLimited: KernelOptions['onLimited'];
  readonly #logOf: KernelOptions['logOf'];
  /** Restored processes arrive under negative ids, which no migration has. */
  #restored = 0;

  constructor(options: KernelOptions) {
    this.ipc = options.ipc;
    this.processor = options.processor;
    this.machines = new Machines(options.processor.imports);
    this.modules = options.modules;
    this.streams = options.streams;
    this.serveLocally = options.serveLocally ?? (() => null);
    this.memory = new MemoryLedger(options.memoryLimitBytes, this.modules);
    this.memoryWaits = new MemoryWaits(options.findMemory, ({ endpoint }) => this.rouse(endpoint));
    this.modules.memory = this.memory;
    this.modules.onForgotten = (module) => this.machines.forget(module);
    this.#onEnded = options.onEnded;
    this.#onLimited = options.onLimited;
    this.#logOf = options.logOf;
    this.scheduler = new Scheduler(this, (process) => this.#bury(process), options.maxLiveMachines);
  }

  get size(): number {
    return this.#processes.size;
  }

  wake(process: GuestProcess): void {
    this.scheduler.wake(process);
  }

  /** Wakes a light sleeper, so that it checks its condition again. */
  rouse(endpoint: Endpoint): void {
    const process = this.#processes.get(endpoint);
    if (process?.wait === Wait.ipcOrClock) process.cancelCall();
    else if (process?.wait === Wait.clock && process.isLightSleeper) this.scheduler.wake(process);
  }

  has(endpoint: Endpoint): boolean {
    return this.#processes.has(endpoint);
  }

  /** It is here, and is not about to be buried. */
  isAlive(endpoint: Endpoint): boolean {
    return this.#processes.get(endpoint)?.ending === null;
  }

  find(endpoint: Endpoint): GuestProcess | undefined {
    return this.#processes.get(endpoint);
  }

  all(): GuestProcess[] {
    return [...this.#processes.values()];
  }

  counters(isRunningOnly = false): ProcessCounters[] {
    const wanted = [...this.#processes.values()].filter(
      (process) => !isRunningOnly || stateOf(process) === 'running',
    );
    return wanted.map((process) => ({
      endpoint: process.endpoint,
      pid: process.pid,
      state: stateOf(process),
      cpuMs: process.cpuMsUsed,
      memoryBytes: process.memoryBytes,
      ipc: this.ipc.usageOf(process.endpoint),
      io: { ...process.io },
    }));
  }

  /** @throws DrvsError ProgramTooLarge (never fits here), InsufficientResources (not now). */
  start(identity: ProcessIdentity, module: CompiledModule): void {
    if (this.#processes.has(identity.endpoint)) return;
    const process = new GuestProcess(this, identity, module);
    this.#makeRoom(process, module, footprintOf(process), identity.args[0] ?? 'the program');
    this.#enter(process);
  }

  #enter(process: GuestProcess): void {
    this.#attachLog(process);
    this.#processes.set(process.endpoint, process);
    this.ipc.bind(process.endpoint, 'process', process, PEER_PRIVILEGES);
    this.scheduler.admit(process);
  }

  #attachLog(process: GuestProcess, packed?: PackedLog): void {
    if (process.terms.isReplicated) process.log = this.#logOf?.(process, packed) ?? null;
  }

  /**
   * A child that is all that its parent is now, in the middle of the parent's call: there the child gets 0.
   * @param isLeaving it sleeps until it has been moved to another node
   * @throws DrvsError as `start`, and StateConflict when the parent is not in a call.
   */
  fork(parentEndpoint: Endpoint, child: Pick<ProcessIdentity, 'endpoint' | 'pid'>, isLeaving = false): void {
    if (this.#processes.has(child.endpoint)) return;
    const parent = this.#waiting(parentEndpoint);
    const what = `the child of process ${parent.pid}`;
    const { args, env, programHash, module, memoryBytes, terms } = parent;
    const process = new GuestProcess(this, { ...child, args, env, programHash, terms }, module);
    this.#makeRoom(process, module, parent.chargedBytes, what);
    if (this.scheduler.vcpus.shares(memoryBytes)) process.mountShared(memoryBytes / PAGE_BYTES);
    else process.mountUsed(memoryBytes / PAGE_BYTES);
    process.memoryBytes = memoryBytes;
    if (!this.scheduler.makeLive(process) || !this.scheduler.makeLive(parent)) {
      this.scheduler.forget(process);
      this.#giveBack(process);
      throw new DrvsError(
        'InsufficientResources',
        msg`${what} does not fit in the process table of the node`,
      );
    }
    process.copyFrom(parent);
    if (isLeaving) process.sleepUntil(Number.POSITIVE_INFINITY, true);
    this.#enter(process);
  }

  /** The process goes on as another program, from its beginning, when its present call ends. @throws DrvsError as `fork` */
  exec(identity: ProcessIdentity, module: CompiledModule): void {
    const known = this.#processes.get(identity.endpoint);
    // It was recovered from a checkpoint that was taken after this very call.
    if (known?.log && !known.isSuspended && known.wait === Wait.ipc) return;
    const process = this.#waiting(identity.endpoint);
    const bytes = module.meta.memory.initialPages * PAGE_BYTES + fixedBytesOf(identity, module);
    this.#makeRoom(process, module, bytes, identity.args[0] ?? 'the program');
    this.modules.release(process.module);
    this.scheduler.forget(process);
    this.ipc.grants.revokeAll(process.endpoint);
    process.become(identity, module);
    this.streams.forget(process.endpoint);
  }

  /** A process that waits for the end of a call to a server. */
  #waiting(endpoint: Endpoint): GuestProcess {
    const process = this.#resident(endpoint);
    if (process.isSuspended && process.wait === Wait.ipc && !process.isFrozen) return process;
    throw new DrvsError('StateConflict', msg`process ${process.pid} is not in a call`);
  }

  /** `reason` is reported with its exit status. */
  signal(endpoint: Endpoint, number: number, reason: string | null = null): SignalEffect {
    const process = this.#processes.get(endpoint);
    if (process === undefined) return { found: false, change: null };
    process.log?.disturbed();
    const wasStopped = process.isStopped;
    const action = process.signals.take(number);
    if (action === 'terminate') this.end(endpoint, endingOfSignal(number, reason));
    if (action === 'stop') {
      process.isStopped = true;
      if (process === this.processor.current) this.processor.attend();
    }
    // It goes on whether it catches the signal, blocks or ignores it.
    if (number === SIGCONT && wasStopped) {
      process.isStopped = false;
      this.scheduler.admit(process);
    }
    if (action === 'catch') this.#interrupt(process);
    const change = process.isStopped === wasStopped ? null : wasStopped ? 'continued' : 'stopped';
    return { found: true, change };
  }

  limited(process: GuestProcess, text: string): void {
    this.#onLimited?.(process, text);
  }

  /** The process, if it is here, goes on under these terms. */
  setTerms(endpoint: Endpoint, terms: ProcessTerms): void {
    const process = this.#processes.get(endpoint);
    if (process === undefined) return;
    process.terms = terms;
    this.memory.enter(process, process.chargedBytes);
  }

  applyDefaultAction(process: GuestProcess, signal: number): void {
    this.signal(process.endpoint, signal);
  }

  /** A handler waits to be run: the process must come to its next turn soon. */
  #interrupt(process: GuestProcess): void {
    if (process === this.processor.current) this.processor.attend();
    else if (process.wait === Wait.ipc) this.ipc.interrupt(process.endpoint);
    else if (process.wait === Wait.ipcOrClock) process.cancelCall();
    else if (process.wait === Wait.clock) {
      process.outcome = EINTR;
      this.scheduler.wake(process);
    }
  }

  /**
   * Notifies servers again of signals for their waiting callers; to be called every second or so. The call is resent when the primary
   * moves, is lost or restarts its servers, but an interrupt that came meanwhile is not.
   */
  repeatInterrupts(): void {
    for (const { wait, signals, isFrozen, endpoint } of this.#processes.values())
      if (wait === Wait.ipc && signals.due !== 0 && !isFrozen) this.ipc.interrupt(endpoint);
  }

  setAlarm(process: GuestProcess, ms: number): number {
    const { alarm } = process;
    const now = process.monotonicMs();
    const left = Number.isFinite(alarm.dueMs) ? Math.max(1, Math.ceil(alarm.dueMs - now)) : 0;
    alarm.dueMs = ms === 0 ? Number.POSITIVE_INFINITY : now + ms;
    this.#armAlarm(process);
    return Math.min(left, MAX_ALARM_MS);
  }

  #armAlarm({ alarm, clockOffsetMs }: GuestProcess): void {
    this.#alarms.set(alarm, alarm.dueMs - clockOffsetMs);
  }

  /** A recovered process has caught up: an alarm that has become due meanwhile rings now. */
  checkAlarm(process: GuestProcess): void {
    if (process.alarm.dueMs - process.clockOffsetMs <= performance.now()) {
      this.#alarms.clear(process.alarm);
      this.#ringAlarm(process.alarm);
    } else this.#armAlarm(process);
  }

  #ringAlarm(alarm: Alarm): void {
    // One that is just leaving is rung where it is next.
    if (alarm.process.isFrozen || alarm.process.log?.isReplaying) return;
    alarm.dueMs = Number.POSITIVE_INFINITY;
    this.signal(alarm.process.endpoint, SIGALRM);
  }

  end(endpoint: Endpoint, ending: Ending): void {
    const process = this.#processes.get(endpoint);
    if (process === undefined || process.ending !== null) return;
    process.ending = ending;
    // The one that runs is buried by the scheduler when its turn is over.
    if (process === this.processor.current) this.processor.attend();
    else this.#bury(process);
  }

  endAll(ending: Ending): void {
    for (const id of [...this.#arrivals.keys()]) this.callOff(id);
    for (const endpoint of [...this.#processes.keys()]) this.end(endpoint, ending);
  }

  close(): void {
    this.scheduler.close();
    this.#alarms.close();
    for (const process of this.#headStarts.keys()) this.#endHeadStart(process);
  }

  // ---- migration: the side that the process leaves

  /** Stops the process where it is. @throws DrvsError StateConflict when IPC cannot let go of it now. */
  freeze(endpoint: Endpoint): void {
    const process = this.#resident(endpoint);
    if (process.isFrozen) return;
    const status = this.ipc.freeze(endpoint);
    if (status !== OK) {
      throw new DrvsError(
        'StateConflict',
        msg`process ${process.pid} cannot be frozen now (${statusName(status)})`,
        {
          hint: 'Try again in a moment.',
        },
      );
    }
    process.isFrozen = true;
    this.scheduler.withdraw(process);
  }

  /** A frozen process that was on a vCPU has come to its next safe point, or to its end. */
  async atRest(endpoint: Endpoint): Promise<void> {
    const { thread } = this.#resident(endpoint);
    if (thread !== null) await new Promise<void>((resolve) => thread.recall(resolve));
  }

  /** Goes on as if nothing had been. */
  thaw(endpoint: Endpoint): void {
    const process = this.#processes.get(endpoint);
    if (process === undefined || !process.isFrozen) return;
    this.ipc.rollback(endpoint);
    process.isFrozen = false;
    this.#armAlarm(process);
    this.scheduler.admit(process);
    process.log?.atRest();
  }

  /** What a target must know of a process to make ready for it; null when it has not begun. */
  outline(endpoint: Endpoint): ProcessOutline | null {
    const process = this.#resident(endpoint);
    if (!process.isSuspended) return null;
    const { pid, args, env, programHash, memoryBytes, terms } = process;
    return { endpoint, pid, args, env, programHash, terms, memoryPages: memoryBytes / PAGE_BYTES };
  }

  /**
   * What the memory of a process that goes on meanwhile has besides `shadow`, in parts; `shadow` becomes what they say. The
   * first copy is of all that is not zero, whatever the shadow held. Between two parts the process may run, grow, or end
   * (then there are no more).
   */
  *preCopy(endpoint: Endpoint, shadow: Uint8Array, isFirst: boolean): Generator<Uint8Array> {
    for (let at = 0; at < shadow.length; at += PART_BYTES) {
      const process = this.#processes.get(endpoint);
      if (process === undefined) return;
      process.materialize();
      const piece = shadow.subarray(at, at + PART_BYTES);
      const memory = process.memory.subarray(at, at + piece.length);
      // A vCPU may write meanwhile: what is sent is read from the shadow, and nothing else changes there.
      if (isFirst) piece.set(memory);
      const blocks = [...(isFirst ? nonZeroBlocks(piece) : changedBlocks(memory, piece))];
      if (!isFirst) copyBlocks(memory, piece, blocks);
      if (blocks.length > 0) yield* memoryParts(piece, blocks, at / BLOCK_BYTES);
      else if ((at + PART_BYTES) % STRETCH_BYTES === 0) yield NO_PART;
    }
  }

  /** The other way to pre-copy, which needs no shadow. Null: the process's writes cannot be tracked. */
  trackedCopy(endpoint: Endpoint): Promise<TrackedCopy | null> {
    return TrackedCopy.begin(this.#resident(endpoint));
  }

  /** Whether tracking needs no second copy of a large program. */
  isCheapToTrack(endpoint: Endpoint): boolean {
    return isCheapToCompile(this.#resident(endpoint).module);
  }

  /**
   * A frozen process as it travels: its record, and its memory in parts made one at a time, without what the target
   * has of it by `preCopy`.
   */
  depart(
    endpoint: Endpoint,
    shadow: Uint8Array | null = null,
  ): { record: Uint8Array; memory: Uint8Array; parts: Iterable<Uint8Array> } {
    const process = this.#resident(endpoint);
    if (!process.isFrozen || process.thread !== null)
      throw new DrvsError('Internal', `process ${process.pid} is not frozen`);
    const record = packRecord(packProcess(process, this.ipc.extract(endpoint)));
    if (!process.isSuspended) return { record, memory: NO_PART, parts: [] };
    const { memory } = process;
    return { record, memory, parts: shadow === null ? memoryParts(memory) : changedParts(memory, shadow) };
  }

  /** The process lives at `to` now: what is left of it here goes, and who still speaks to it here is sent there. */
  departed(endpoint: Endpoint, to: number, epoch: number): void {
    const process = this.#processes.get(endpoint);
    // Not frozen, or come back under a later epoch: this is the echo of an earlier departure.
    if (process === undefined || !process.isFrozen || process.epoch >= epoch) return;
    this.ipc.commitAway(endpoint, to, epoch);
    this.streams.departed(endpoint, to);
    this.#remove(process);
  }

  // ---- migration: the side that it comes to

  /**
   * A process will come by migration `id`: makes room and a machine for it.
   * @throws DrvsError when there is no room, or the migration was called off before.
   */
  expect(id: number, outline: ProcessOutline, { hasBegun = true, isShared = false } = {}): void {
    if (this.#calledOff.has(id)) throw new DrvsError('MigrationFailed', 'the migration was cancelled');
    if (this.#arrivals.has(id))
      throw new DrvsError('MigrationFailed', 'the process is already migrating to this node');
    const { pid, programHash, memoryPages } = outline;
    const module = this.modules.get(programHash);
    if (module === undefined) {
      throw new DrvsError('MigrationFailed', msg`the program of process ${pid} is not on the target yet`);
    }
    const bytes = memoryPages * PAGE_BYTES;
    const process = new GuestProcess(this, outline, module);
    this.#makeRoom(process, module, bytes + process.fixedBytes, `process ${pid}`);
    try {
      const isMounted =
        hasBegun && (isShared || this.scheduler.vcpus.shares(bytes)) && process.mountShared(memoryPages);
      if (hasBegun && !isMounted) process.prepareMachine(memoryPages);
    } catch (error) {
      this.#giveBack(process);
      throw new DrvsError('MigrationFailed', msg`the target cannot accept process ${pid}: ${String(error)}`, {
        cause: error,
      });
    }
    process.memoryBytes = bytes;
    process.isFrozen = true;
    this.#arrivals.set(id, { process, ipc: null, checksum: 0, isInstalled: false });
  }

  /** The same by post-copy: the process runs when its record has come. @throws DrvsError as `expect` */
  expectRecordFirst(id: number, outline: ProcessOutline): Promise<void> {
    const module = this.modules.get(outline.programHash);
    // Running early takes a second compilation, with page checks. A large program waits for its memory instead.
    const isShared = module !== undefined && isCheapToCompile(module);
    this.expect(id, outline, { isShared });
    if (!isShared) return Promise.resolve();
    const { process } = this.#arriving(id);
    if (!process.isShared)
      throw new DrvsError('MigrationFailed', 'the target has no room for a shared memory');
    if (!this.memory.reserve(THREAD_BYTES))
      throw this.memory.refusal('the thread for post-copy', THREAD_BYTES, DEFAULT_TERMS);
    try {
      const headStart = new PostCopy(process);
      this.#headStarts.set(process, headStart);
      return headStart.ready;
    } catch (error) {
      this.memory.release(THREAD_BYTES);
      throw error;
    }
  }

  /** Of a process that comes by post-copy. */
  postCopyOf(id: number): PostCopy | undefined {
    return this.#headStarts.get(this.#arriving(id).process);
  }

  #endHeadStart(process: GuestProcess): void {
    if (!this.#headStarts.has(process)) return;
    this.#headStarts.get(process)!.close();
    this.#headStarts.delete(process);
    this.memory.release(THREAD_BYTES);
  }

  /** The process that is expected has grown at its source. @throws DrvsError as `expect` */
  expectMore(id: number, memoryPages: number): void {
    const { process } = this.#arriving(id);
    const bytes = memoryPages * PAGE_BYTES + process.fixedBytes;
    if (bytes <= process.chargedBytes) return;
    if (!this.memory.charge(process, bytes))
      throw this.memory.refusal(`process ${process.pid}`, bytes, process.terms);
    process.growTo(memoryPages);
  }

  /**
   * The record of migration `id` has come. @throws DrvsError as `expect`, and when the record is not whole.
   * @param missingParts as in `PostCopy.begin`
   */
  arrive(id: number, recordBytes: Uint8Array, missingParts?: readonly number[]): void {
    const packed = unpackRecord(recordBytes);
    const { record } = packed;
    if (!this.#arrivals.has(id)) {
      const outline = { ...record, endpoint: record.endpoint as Endpoint };
      this.expect(id, outline, { hasBegun: record.isSuspended });
    }
    const arrival = this.#arriving(id);
    const { process } = arrival;
    unpackProcess(process, packed);
    this.#attachLog(process, record.log);
    this.#recharge(process);
    if (record.isSuspended) process.restoreMachine(record);
    arrival.ipc = packed.ipc;
    arrival.checksum = crc32(recordBytes, arrival.checksum);
    this.#headStarts.get(process)?.begin(missingParts);
  }

  addPart(id: number, part: Uint8Array): void {
    const arrival = this.#arriving(id);
    applyPart(arrival.process.memory, part);
    arrival.checksum = crc32(part, arrival.checksum);
  }

  /** All has arrived: compares it with the source's checksum (image.ts) and binds the process, frozen. */
  install(id: number, checksum: number): void {
    const arrival = this.#arriving(id);
    if (arrival.isInstalled) return;
    if (arrival.checksum !== checksum) {
      throw damaged(`checksum ${arrival.checksum.toString(16)}, sent as ${checksum.toString(16)}`);
    }
    if (arrival.ipc === null) throw damaged('its record is missing');
    const failure = this.postCopyOf(id)?.failure;
    if (failure) throw failure;
    this.ipc.install(arrival.process.endpoint, arrival.process, PEER_PRIVILEGES, arrival.ipc);
    arrival.isInstalled = true;
    // With its grants.
    this.#recharge(arrival.process);
  }

  isArriving(id: number): boolean {
    return this.#arrivals.has(id);
  }

  isInstalled(id: number): boolean {
    return this.#arrivals.get(id)?.isInstalled ?? false;
  }

  /** It lives here from now on. Asked again, it has done so. */
  activate(id: number, endpoint: Endpoint, epoch: number): void {
    if (!this.#arrivals.has(id) && (this.#processes.get(endpoint)?.epoch ?? 0) >= epoch) return;
    const { process, isInstalled } = this.#arriving(id);
    if (!isInstalled) throw new DrvsError('Internal', `the image of process ${process.pid} is incomplete`);
    this.#arrivals.delete(id);
    this.#processes.set(endpoint, process);
    process.epoch = epoch;
    this.ipc.activate(endpoint, epoch);
    process.isFrozen = false;
    this.#armAlarm(process);
    const adopt = () => {
      this.#endHeadStart(process);
      this.scheduler.adopt(process);
    };
    if (process.thread === null) adopt();
    else this.#headStarts.get(process)!.finish(adopt);
  }

  /** It does not come after all, whatever of it may still arrive. */
  callOff(id: number): void {
    this.#calledOff.add(id);
    for (const oldest of this.#calledOff) {
      if (this.#calledOff.size <= MAX_CALLED_OFF) break;
      this.#calledOff.delete(oldest);
    }
    const arrival = this.#arrivals.get(id);
    if (arrival === undefined) return;
    this.#arrivals.delete(id);
    this.#endHeadStart(arrival.process);
    if (arrival.isInstalled) this.ipc.rollback(arrival.process.endpoint);
    this.#giveBack(arrival.process);
    arrival.process.dropMachine();
  }

  // ---- recovery of replicated processes

  /** Makes a process from a checkpoint, which has no IPC state. @throws DrvsError as `arrive` */
  restore(record: Uint8Array, parts: Iterable<Uint8Array>, epoch: number, monotonicMs: number): GuestProcess {
    const id = --this.#restored;
    try {
      this.arrive(id, record);
      for (const part of parts) applyPart(this.#arriving(id).process.memory, part);
    } catch (error) {
      this.callOff(id);
      throw error;
    }
    const { process } = this.#arriving(id);
    this.#arrivals.delete(id);
    process.epoch = epoch;
    process.clockOffsetMs = monotonicMs - performance.now();
    process.isFrozen = false;
    this.#processes.set(process.endpoint, process);
    this.ipc.bind(process.endpoint, 'process', process, PEER_PRIVILEGES, epoch);
    this.scheduler.adopt(process);
    return process;
  }

  /** Removes a copy that has been replaced, between turns. Its end is not reported. */
  discard(endpoint: Endpoint, ending: Ending): void {
    const process = this.#processes.get(endpoint);
    if (process === undefined) return;
    process.ending = ending;
    this.ipc.unbind(endpoint);
    this.#remove(process);
  }

  #resident(endpoint: Endpoint): GuestProcess {
    const process = this.#processes.get(endpoint);
    if (process === undefined || process.ending !== null) {
      throw new DrvsError('NotFound', msg`there is no process at ${formatEndpoint(endpoint)} on this node`);
    }
    if (process === this.processor.current)
      throw new DrvsError('Internal', `process ${process.pid} is running`);
    return process;
  }

  #arriving(id: number): Arrival {
    const arrival = this.#arrivals.get(id);
    if (arrival === undefined)
      throw new DrvsError('MigrationFailed', msg`no process is arriving by migration ${id}`);
    return arrival;
  }

  /** Charges the process with `bytes` in all, and retains the module for it. @throws DrvsError as `start` */
  #makeRoom(process: GuestProcess, module: CompiledModule, bytes: number, what: string): void {
    const { memory, modules } = this;
    const { usedBytes } = memory;
    modules.retain(module);
    const codeBytes = memory.usedBytes - usedBytes;
    const fitsCode = codeBytes === 0 || memory.hasRoom(process.terms, bytes - process.chargedBytes);
    if (fitsCode && memory.charge(process, bytes)) return;
    modules.release(module);
    throw memory.refusal(what, bytes + codeBytes, process.terms);
  }

  #recharge(process: GuestProcess): void {
    if (!process.recharge())
      throw this.memory.refusal(`process ${process.pid}`, footprintOf(process), process.terms);
  }

  #giveBack(process: GuestProcess): void {
    process.log?.close();
    this.memory.enter(process, 0);
    this.modules.release(process.module);
  }

  #bury(process: GuestProcess): void {
    this.ipc.unbind(process.endpoint);
    this.#remove(process);
    this.#onEnded(process, process.ending!, process.cpuMsUsed);
  }

  #remove(process: GuestProcess): void {
    this.#endHeadStart(process);
    this.scheduler.forget(process);
    this.#alarms.clear(process.alarm);
    this.streams.forget(process.endpoint);
    this.#processes.delete(process.endpoint);
    this.#giveBack(process);
    process.recycleMachine();
  }
}

interface Arrival {
  readonly process: GuestProcess;
  /** Of the record; null before it has come. */
  ipc: Uint8Array | null;
  /** Of the record and the parts, in the order of their sending. */
  checksum: number;
  isInstalled: boolean;
}

function stateOf(process: GuestProcess): ProcessCounters['state'] {
  if (process.isFrozen) return 'migrating';
  if (process.isStopped) return 'stopped';
  return process.wait === Wait.turn ? 'running' : 'waiting';
}
