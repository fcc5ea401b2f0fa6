import type { ContainerLoad } from '@drvs/contracts';
import { DecayingAverage } from '@drvs/drvmm-core/membership';
import type { ContainerStatus } from '../supervisor/container-link.js';

const TIME_CONSTANT_MS = 4_000;
/** The DVOS holds programs back just before the host would: so much of the quota counts as all of it. */
const FULL_QUOTA = 0.9;
const RATES = ['cpuMilli', 'diskKiBps', 'networkKiBps', 'ipcPerSecond'] as const;

type Rates = Record<(typeof RATES)[number], number>;
export type Reading = Pick<ContainerStatus, 'cpuMs' | 'disk' | 'diskHeldMs' | 'network' | 'ipc'>;

/** Turns the counters of one process of a container into rates. */
export class LoadMeter {
  readonly #averages = RATES.map((name) => [name, new DecayingAverage(TIME_CONSTANT_MS)] as const);
  #last: { totals: Rates; atMs: number } | null = null;
  #cpuLimitedMs = 0;

  /** The first reading only says from where to count. */
  measure(
    { cpuMs, disk, diskHeldMs = 0, network, ipc }: Reading,
    quotaMilli: number,
    nowMs: number,
  ): ContainerLoad {
    const totals: Rates = {
      cpuMilli: cpuMs,
      diskKiBps: (disk.readBytes + disk.writtenBytes) / 1_024,
      networkKiBps: (network.receivedBytes + network.sentBytes) / 1_024,
      ipcPerSecond: ipc?.messages ?? 0,
    };
    const last = this.#last;
    this.#last = { totals, atMs: nowMs };
    if (last !== null && nowMs > last.atMs) {
      const elapsedMs = nowMs - last.atMs;
      const rateOf = (name: keyof Rates) => ((totals[name] - last.totals[name]) * 1_000) / elapsedMs;
      for (const [name, average] of this.#averages) average.add(rateOf(name), nowMs);
      if (rateOf('cpuMilli') >= quotaMilli * FULL_QUOTA) this.#cpuLimitedMs += elapsedMs;
    }
    return {
      ...(Object.fromEntries(this.#averages.map(([name, { value }]) => [name, whole(value)])) as Rates),
      ipcLatencyUs: whole(ipc?.latencyUs ?? 0),
      limitedMs: { cpu: whole(this.#cpuLimitedMs), disk: whole(diskHeldMs), network: whole(network.heldMs) },
    };
  }
}

/** Whatever a container claims, the heartbeat of its node stays valid. */
const whole = (value: number): number => (Number.isFinite(value) ? Math.max(0, Math.round(value)) : 0);
