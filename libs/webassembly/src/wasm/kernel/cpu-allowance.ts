/** Guests run at most so long before the event loop serves I/O. */
const BURST_MS = 4;
const MIN_BURST_MS = 0.25;
/** The host gives a container its CPU over periods of 20 ms. Guests save up no more than one gives, and take it in so many parts. */
const HOST_PERIOD_MS = 20;
const PARTS = 4;
/**
 * What servers use counts so often against what guests earn. Once would leave nothing over: servers would have used the last of it
 * each time, and wait for the host's next period before they reply again.
 */
const SERVERS_WEIGHT = 2;
/** Part of the limit that guests earn however much the servers do. */
const MIN_GUEST_SHARE = 0.5;

/**
 * How much of a container's CPU its guests may use. The host holds the whole container when it has used its share, servers included, and then
 * every call to them waits, from other nodes, too. So guests are held before that: what servers need comes first.
 *
 * All times in ms; CPU is that of the kernel's thread and the vCPU threads together.
 */
export class CpuAllowance {
  /** CPU per time for the container; 1 is all of its only thread, and nobody is held. */
  #limit = 1;
  /** Below 0, guests wait until it has grown again. */
  #creditMs = 0;
  burstMs = BURST_MS;

  constructor(
    private now: number,
    private cpuMs: number,
  ) {}

  set limit(limit: number) {
    this.#limit = limit;
    const part = (HOST_PERIOD_MS * limit) / PARTS;
    this.burstMs = limit >= 1 ? BURST_MS : Math.min(BURST_MS, Math.max(MIN_BURST_MS, part));
  }

  /**
   * After a burst in which guests have used `guestMs`; `cpuMs` is all that the threads have used so far.
   * @returns how long guests must wait, 0 for not at all
   */
  charge(guestMs: number, now: number, cpuMs: number): number {
    const serversMs = Math.max(0, cpuMs - this.cpuMs - guestMs);
    const earned = (now - this.now) * this.#limit;
    this.now = now;
    this.cpuMs = cpuMs;
    if (this.#limit === 1) return 0;
    const left = Math.max(MIN_GUEST_SHARE * earned, earned - SERVERS_WEIGHT * serversMs);
    this.#creditMs = Math.min(HOST_PERIOD_MS * this.#limit, this.#creditMs + left) - guestMs;
    return Math.max(0, -this.#creditMs / this.#limit);
  }
}

/** What the calling thread has used. */
export function threadCpuMs(): number {
  const { user, system } = process.threadCpuUsage();
  return (user + system) / 1000;
}
