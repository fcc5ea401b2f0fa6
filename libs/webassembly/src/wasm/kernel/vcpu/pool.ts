import { type MemoryLedger } from '../memory-ledger.js';
import type { GuestProcess } from '../process.js';
import { MAX_GLOBALS } from './mailbox.js';
import { type Queued, RunQueues } from './run-queues.js';
import { THREAD_BYTES, VcpuThread } from './thread.js';

/** A turn on a vCPU: long against the 0.05 ms between two turns, short against the host's period of 20 ms. */
const TURN_MS = 8;
/** With Node's own threads, within the 256 that a container may have. */
const MAX_THREADS = 192;
/** Of the guests' memory: in a small DRVM with many vCPUs, threads must not crowd out the programs. */
const MAX_THREADS_SHARE = 0.35;
/** Processes on vCPUs. Their machines are never evicted, so they must be few among those that may be live. */
const MAX_MEMBERS = 2048;
/** Sharing a memory copies it once. A process is worth that when it has computed for so long, or before it grows larger than this. */
const SHARE_AFTER_MS = 10;
const SHARE_ABOVE_BYTES = 16 * 1024 * 1024;
/** After there was no room for that copy: ms of the process's CPU time. */
const SHARE_AGAIN_MS = 10_000;
/** Threads that had no turn for so long end, and one that has failed is replaced. */
const REST_MS = 5_000;

interface Member extends Queued {
  readonly process: GuestProcess;
}

export interface PoolEvents {
  /** The process may run, and is to have a turn on the kernel's thread at once: for a call, while its vCPU waits. */
  called(process: GuestProcess): void;
  /** It wants no vCPU any more: it has got a signal, was stopped or frozen, or has ended. */
  returned(process: GuestProcess): void;
  used(cpuMs: number): void;
}

/**
 * The vCPU threads of a container, and the processes that compute on them.
 *
 *     kernel's thread: servers, system calls ──offer──▶ run queues ──▶ vCPU 0, vCPU 1, …
 *                 ▲                                         ▲            │ the turn is over
 *                 └─────── a call, a signal, the end ───────┴────────────┘
 *
 * Threads are started when processes want them, take THREAD_BYTES of the guests' memory each, and end when they idle.
 */
export class VcpuPool {
  /** Processes that run on a vCPU now. */
  running = 0;
  turns = 0;
  readonly #queues = new RunQueues<Member>();
  readonly #members = new Map<GuestProcess, Member>();
  readonly #shareAtMs = new WeakMap<GuestProcess, number>();
  /** By vCPU. */
  readonly #threads = new Map<number, VcpuThread>();
  /** Of them, those that have yet to say that they are there, and those that had a turn since the last sweep. */
  readonly #starting = new Set<number>();
  readonly #used = new Set<number>();
  #sweeper: NodeJS.Timeout | null = null;
  #limit = 0;
  #isHeld = false;
  #hasFailed = false;

  constructor(
    private readonly memory: MemoryLedger,
    private readonly events: PoolEvents,
  ) {}

  /** vCPUs of the container. With one, the kernel's thread is that one. */
  set count(count: number) {
    this.#limit = count > 1 ? Math.min(count, MAX_THREADS) : 0;
    this.#dispatch();
  }

  get isOn(): boolean {
    return this.#limit > 0;
  }

  /** Processes that run on a vCPU or wait for one. */
  get size(): number {
    return this.running + this.#queues.size;
  }

  get threads(): number {
    return this.#threads.size;
  }

  /** While it is held, no turn begins. */
  set isHeld(isHeld: boolean) {
    this.#isHeld = isHeld;
    this.#dispatch();
  }

  has(process: GuestProcess): boolean {
    return this.#members.has(process);
  }

  /** Whether the process would be taken back after one call. */
  awaits(process: GuestProcess): boolean {
    return this.isOn && process.profile.isComputing && this.#isUp && this.has(process);
  }

  /** Whether a memory of that size is better shared from the first than copied later. */
  shares(bytes: number): boolean {
    return this.isOn && bytes > SHARE_ABOVE_BYTES;
  }

  /**
   * After a turn on the kernel's thread. @param isContended others want to run, too
   * @returns whether the process has its next turn on a vCPU
   */
  offer(process: GuestProcess, isContended: boolean): boolean {
    // (What it waited for may have ended within its turn.)
    if (!this.isOn || process.isQueued) return false;
    const wantsVcpu = isContended && wantsOnlyCpu(process) && process.cpuMsUsed >= SHARE_AFTER_MS;
    if (!process.isShared && (wantsVcpu || this.shares(process.memoryBytes))) this.#share(process);
    if (!wantsVcpu || !process.isShared) return false;
    this.#grow(this.size + 1);
    const member = this.#isUp ? this.#memberOf(process) : null;
    if (member === null) return false;
    this.#enqueue(member);
    // One that was here for a call finds its own vCPU free in a moment.
    const own = this.#threads.get(member.vcpu);
    if (own?.isIdle) this.#feed(member.vcpu, own);
    else if (own?.process !== null) this.#dispatch();
    return true;
  }

  /** The process has ended, left, or become another program. */
  forget(process: GuestProcess): void {
    const member = this.#members.get(process);
    if (member === undefined) return;
    this.#members.delete(process);
    this.#queues.remove(member);
    if (process.thread !== null) this.running--;
    for (const thread of this.#threads.values()) thread.forget(process);
  }

  close(): void {
    this.#limit = 0;
    for (const vcpu of this.#threads.keys()) this.#retire(vcpu);
    if (this.#sweeper !== null) clearInterval(this.#sweeper);
  }

  get #isUp(): boolean {
    return this.#threads.size > this.#starting.size;
  }

  #share(process: GuestProcess): void {
    if (!process.isSuspended || process.cpuMsUsed < (this.#shareAtMs.get(process) ?? 0)) return;
    if (!process.share()) this.#shareAtMs.set(process, process.cpuMsUsed + SHARE_AGAIN_MS);
  }

  #memberOf(process: GuestProcess): Member | null {
    const known = this.#members.get(process);
    if (known !== undefined) return known;
    if (this.#members.size >= MAX_MEMBERS || process.module.meta.globals.length > MAX_GLOBALS) return null;
    const member = { process, vcpu: this.#members.size % this.#limit, heapKey: 0, heapIndex: -1 };
    this.#members.set(process, member);
    return member;
  }

  #enqueue(member: Member): void {
    member.process.isQueued = true;
    this.#queues.add(member);
  }

  #dequeue(vcpu: number): GuestProcess | undefined {
    const process = this.#queues.take(vcpu)?.process;
    if (process !== undefined) process.isQueued = false;
    return process;
  }

  #dispatch(): void {
    for (const [vcpu, thread] of this.#threads) this.#feed(vcpu, thread);
    this.#grow(this.size);
    while (!this.#isUp && this.#queues.size > 0) this.events.returned(this.#dequeue(0)!);
  }

  #feed(vcpu: number, thread: VcpuThread): void {
    if (thread.isIdle && vcpu >= this.#limit) this.#retire(vcpu);
    while (thread.isIdle && !this.#isHeld && this.#queues.size > 0) {
      const process = this.#dequeue(vcpu)!;
      if (!wantsOnlyCpu(process)) {
        this.events.returned(process);
        continue;
      }
      this.running++;
      this.turns++;
      this.#used.add(vcpu);
      thread.run(process, TURN_MS);
    }
  }

  /** Starts a thread if there are fewer than `wanted`, and may be more. */
  #grow(wanted: number): void {
    if (this.#hasFailed || this.#threads.size >= Math.min(wanted, this.#limit)) return;
    const fits = (this.#threads.size + 1) * THREAD_BYTES <= MAX_THREADS_SHARE * this.memory.limitBytes;
    if (!fits || !this.memory.reserve(THREAD_BYTES)) return;
    let vcpu = 0;
    while (this.#threads.has(vcpu)) vcpu++;
    this.#sweeper ??= setInterval(() => this.#sweep(), REST_MS).unref();
    this.#starting.add(vcpu);
    try {
      this.#threads.set(vcpu, this.#startThread(vcpu));
    } catch (error) {
      this.#failed(vcpu, error);
    }
  }

  #startThread(vcpu: number): VcpuThread {
    let reportedMs = 0;
    const thread: VcpuThread = new VcpuThread({
      idle: () => {
        this.#starting.delete(vcpu);
        this.events.used(thread.cpuMs - reportedMs);
        reportedMs = thread.cpuMs;
        this.#feed(vcpu, thread);
        this.#dispatch();
      },
      called: (process) => {
        process.profile.note(0, 1);
        if (!process.profile.isComputing) thread.recall();
        thread.reply();
      },
      returned: (process, isPreempted, ranMs) => {
        const member = this.#members.get(process)!;
        this.running--;
        member.heapKey += ranMs / process.weight;
        if (process.profile.isComputing) process.profile.note(ranMs, 0);
        if (!wantsOnlyCpu(process)) this.events.returned(process);
        else if (isPreempted) this.#enqueue(member);
        else this.events.called(process);
      },
      failed: (error) => {
        this.#failed(vcpu, error);
        this.#dispatch();
      },
    });
    return thread;
  }

  #failed(vcpu: number, error: unknown): void {
    console.error(`vCPU ${vcpu} has failed; programs continue on the other threads:`, error);
    this.#hasFailed = true;
    this.#retire(vcpu);
  }

  #retire(vcpu: number): void {
    this.#threads.get(vcpu)?.close();
    this.#threads.delete(vcpu);
    this.#starting.delete(vcpu);
    this.memory.release(THREAD_BYTES);
  }

  #sweep(): void {
    for (const [vcpu, thread] of this.#threads)
      if (thread.isIdle && !this.#used.has(vcpu)) this.#retire(vcpu);
    this.#used.clear();
    this.#hasFailed = false;
    this.#dispatch();
  }
}

const wantsOnlyCpu = (process: GuestProcess): boolean =>
  process.profile.isComputing && process.canRun && process.signals.due === 0;
