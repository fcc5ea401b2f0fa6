import { endingOfSignal, SIGKILL } from '@drvs/dvos/processes';
import { AlarmClock } from './alarm-clock.js';
import { CpuAllowance, threadCpuMs } from './cpu-allowance.js';
import { type GuestProcess, type ProcessHost, Wait } from './process.js';
import { type Processor, SLICE_MS } from './processor.js';
import { VcpuPool } from './vcpu/pool.js';

/** Where so many want to run that a round would take longer than this, their turns are shorter, but not below the least. */
const ROUND_MS = 250;
const MIN_SLICE_MS = SLICE_MS / 8;
/**
 * Machines (WebAssembly instances) alive at most: V8 reserves about 10 GiB of address space for each one's memory and
 * fails near 16,000. Beyond this, waiting processes are evicted.
 */
export const MAX_LIVE_MACHINES = 8192;
/** Part of the difference by which the measured share of the CPU follows the last burst. */
const CPU_SHARE_WEIGHT = 0.2;

/**
 * Who runs next on the kernel's thread: round robin over those that may run, in bursts between which I/O is served. In a round each
 * has as many slices as its weight says (1 without `nice`), and what it has used less or more counts in the next: deficit round
 * robin (Shreedhar and Varghese, 1995). Nothing is scheduled while nobody may run.
 *
 * In a container with several vCPUs, processes that compute are handed to `vcpus`, and come back for their system calls.
 */
export class Scheduler {
  readonly #queue = new RunQueue();
  readonly #sleepers = new AlarmClock<GuestProcess>((process) =>
    process.wait === Wait.ipcOrClock ? process.cancelCall() : this.wake(process),
  );
  #immediate: NodeJS.Immediate | null = null;
  #holdTimer: NodeJS.Timeout | null = null;
  #isClosed = false;
  /** CPU time per time used by guests: below 1 where the host gives this container only a share. */
  #cpuShare = 1;
  /** In the order in which their machines were made. */
  readonly #live = new Set<GuestProcess>();
  turns = 0;
  readonly #allowance = new CpuAllowance(performance.now(), threadCpuMs());
  readonly processor: Processor;
  readonly vcpus: VcpuPool;
  #vcpuMs = 0;

  constructor(
    host: Pick<ProcessHost, 'processor' | 'memory'>,
    /** The process's turn has ended it. */
    private readonly onEnded: (process: GuestProcess) => void,
    private readonly maxLive = MAX_LIVE_MACHINES,
  ) {
    this.processor = host.processor;
    this.vcpus = new VcpuPool(host.memory, {
      called: (process) => this.#turn(process, performance.now()),
      returned: (process) => this.adopt(process),
      used: (cpuMs) => {
        this.#vcpuMs += cpuMs;
        this.#charge(cpuMs, performance.now(), threadCpuMs());
      },
    });
  }

  /** Thousandths of a CPU for the container: guests may use what its servers leave of it. */
  set cpuMilli(milli: number) {
    this.#allowance.limit = Math.max(1, milli) / 1000;
    this.vcpus.count = Math.ceil(milli / 1000);
  }

  get runnable(): number {
    return this.#queue.length + this.vcpus.size;
  }

  /** The process may run again, whatever it waited for. */
  wake(process: GuestProcess): void {
    this.#sleepers.clear(process);
    process.wait = Wait.turn;
    this.admit(process);
  }

  /** Queues the process if it may run, or sets its alarm if it sleeps. */
  admit(process: GuestProcess): void {
    if (process.ending !== null || process.isFrozen) return;
    if (process.wait === Wait.clock || process.wait === Wait.ipcOrClock) {
      this.#sleepers.set(process, process.wakeAt - process.clockOffsetMs);
      return;
    }
    if (process.isQueued || process.thread !== null || !process.canRun) return;
    process.isQueued = true;
    this.#queue.push(process);
    this.#dispatch();
  }

  /** A process that comes with its machine, from another node or thread, where it may have ended. */
  adopt(process: GuestProcess): void {
    this.#live.add(process);
    if (process.ending === null) this.admit(process);
    else this.onEnded(process);
  }

  #dispatch(): void {
    if (this.#immediate !== null || this.#queue.length === 0 || this.#isClosed) return;
    if (this.#holdTimer !== null) return;
    this.#immediate = setImmediate(this.#burst);
  }

  /** No guest has a turn on this thread for so long, or until `resume`: something short is more urgent. */
  hold(ms: number): void {
    if (this.#isClosed) return;
    if (this.#holdTimer !== null) clearTimeout(this.#holdTimer);
    if (this.#immediate !== null) clearImmediate(this.#immediate);
    this.#immediate = null;
    this.#holdTimer = setTimeout(() => this.resume(), ms);
  }

  resume(): void {
    if (this.#holdTimer === null) return;
    clearTimeout(this.#holdTimer);
    this.#holdTimer = null;
    this.vcpus.isHeld = false;
    this.#dispatch();
  }

  /** The process runs no more until it is admitted again. Its place in the queue is skipped when its turn comes. */
  withdraw(process: GuestProcess): void {
    this.#sleepers.clear(process);
  }

  /** The process has ended or moved away: nothing of it is kept. */
  forget(process: GuestProcess): void {
    this.withdraw(process);
    this.vcpus.forget(process);
    this.#live.delete(process);
  }

  close(): void {
    this.#isClosed = true;
    if (this.#immediate !== null) clearImmediate(this.#immediate);
    this.#sleepers.close();
    this.vcpus.close();
    if (this.#holdTimer !== null) clearTimeout(this.#holdTimer);
    this.#immediate = null;
    this.#holdTimer = null;
  }

  readonly #burst = (): void => {
    this.#immediate = null;
    const cpuBegan = threadCpuMs();
    const began = performance.now();
    let used = 0;
    let now = began;
    for (;;) {
      // Processes on vCPUs wait for the event loop with each of their calls.
      const burstMs = this.vcpus.size > 0 ? MIN_SLICE_MS : this.#allowance.burstMs;
      // (In one turn a thousand may have been woken.)
      const sliceMs = Math.min(SLICE_MS, burstMs, Math.max(MIN_SLICE_MS, ROUND_MS / this.#queue.length));
      this.processor.sliceMs = sliceMs;
      const process = this.#queue.shift();
      if (process === undefined) break;
      process.isQueued = false;
      if (!process.canRun) continue;
      if (process.creditMs <= 0) process.creditMs += process.weight * sliceMs;
      if (process.creditMs <= 0) {
        this.#queue.push(process);
        process.isQueued = true;
        continue;
      }
      used += this.#turn(process, now);
      now = Math.max(now, this.processor.endedAt);
      if (now - began >= burstMs) break;
    }
    const cpuEnded = threadCpuMs();
    const cpuMs = cpuEnded - cpuBegan;
    this.processor.taken(now - began - cpuMs);
    if (used > SLICE_MS / 2) {
      const share = Math.min(1, Math.max(0.01, cpuMs / used));
      this.#cpuShare += (share - this.#cpuShare) * CPU_SHARE_WEIGHT;
    }
    if (this.#sleepers.size > 0) this.#sleepers.check();
    this.#charge(cpuMs, now, cpuEnded);
    this.#dispatch();
  };

  #charge(guestMs: number, now: number, threadMs: number): void {
    const waitMs = this.#allowance.charge(guestMs, now, threadMs + this.#vcpuMs);
    if (waitMs === 0) return;
    this.hold(Math.ceil(waitMs));
    this.vcpus.isHeld = true;
  }

  #turn(process: GuestProcess, now: number): number {
    this.turns++;
    let ms = 0;
    if (!this.makeLive(process)) {
      process.ending = endingOfSignal(SIGKILL, 'out of memory: the node has no room for the process');
    } else {
      ms = this.processor.run(process, now, this.vcpus.awaits(process) && this.runnable > 0);
      if (this.vcpus.isOn) process.profile.note(ms, this.processor.calls);
      // Who waits begins anew. So does who had far too much: it was held up, and has not had it.
      const leftMs = process.creditMs - ms;
      process.creditMs = process.canRun && leftMs >= -this.processor.sliceMs ? leftMs : 0;
      process.charge(ms * this.#cpuShare);
    }
    const half = this.processor.sliceMs / 2;
    if (process.ending !== null) this.onEnded(process);
    else if (this.vcpus.offer(process, this.runnable > 0)) process.creditMs = 0;
    else if (process.creditMs >= half && ms > half && process.canRun) {
      process.isQueued = true;
      this.#queue.unshift(process);
      this.#dispatch();
    } else this.admit(process);
    return ms;
  }

  /** Gives the process a machine if it has none. @returns false when the node has no room for another */
  makeLive(process: GuestProcess): boolean {
    if (process.isLive) return true;
    if (this.#live.size >= this.maxLive) this.#evictSome();
    try {
      process.materialize();
    } catch {
      this.#evictSome();
      try {
        process.materialize();
      } catch {
        return false;
      }
    }
    this.#live.add(process);
    return true;
  }

  /** An eighth of the live machines, the oldest first. */
  #evictSome(): void {
    let wanted = Math.ceil(this.#live.size / 8);
    for (const process of this.#live) {
      if (this.vcpus.has(process)) continue;
      if (wanted-- === 0) return;
      process.evict();
      this.#live.delete(process);
    }
  }
}

/** A ring buffer that doubles: no garbage per turn. */
class RunQueue {
  #slots: (GuestProcess | undefined)[] = new Array<GuestProcess | undefined>(64);
  #head = 0;
  length = 0;

  push(process: GuestProcess): void {
    if (this.length === this.#slots.length) this.#double();
    this.#slots[(this.#head + this.length) & (this.#slots.length - 1)] = process;
    this.length++;
  }

  unshift(process: GuestProcess): void {
    if (this.length === this.#slots.length) this.#double();
    this.#head = (this.#head + this.#slots.length - 1) & (this.#slots.length - 1);
    this.#slots[this.#head] = process;
    this.length++;
  }

  shift(): GuestProcess | undefined {
    if (this.length === 0) return undefined;
    const process = this.#slots[this.#head];
    this.#slots[this.#head] = undefined;
    this.#head = (this.#head + 1) & (this.#slots.length - 1);
    this.length--;
    return process;
  }

  #double(): void {
    const slots = new Array<GuestProcess | undefined>(2 * this.#slots.length);
    for (let index = 0; index < this.length; index++) {
      slots[index] = this.#slots[(this.#head + index) & (this.#slots.length - 1)];
    }
    this.#slots = slots;
    this.#head = 0;
  }
}
