import { type ContainerState, textFields } from '@drvs/contracts';
import { readStat } from '@drvs/dvos/host';
import { LoadMeter } from '../inventory/load-meter.js';
import type { Confinement } from './confinement.js';
import type { ContainerStatus } from './container-link.js';
import type { Running } from './container-process.js';

type Counters = Required<Pick<ContainerState, 'incarnation' | 'countedAtMs' | 'io' | 'network' | 'refused'>>;

/** What a container uses, from its own status, its cgroup and its driver. */
export class ContainerUsage {
  /** Kept after the process has exited, so that its last bytes are still reported. */
  #counters: Counters | null = null;
  #meter = new LoadMeter();
  #load: ContainerState['load'];

  constructor(private readonly confinement: Confinement) {}

  /** @returns the status with what the container does not know of its guests */
  record(reported: ContainerStatus, cpuMilli: number): ContainerStatus {
    const status = this.#withGuests(reported);
    if (status.incarnation !== this.#counters?.incarnation) this.#meter = new LoadMeter();
    this.#load = this.#meter.measure(status, cpuMilli, performance.now());
    this.#count(status);
    return status;
  }

  /** @param index of this container */
  report(running: Running | null, index: number | undefined) {
    const stat = running ? readStat(running.process.pid) : null;
    const slice = running && this.confinement.slice();
    const guestBytes = slice?.guestMemoryBytes;
    return {
      osPid: running?.process.pid ?? null,
      // The group's figure goes on over restarts of the process.
      cpuMs: this.confinement.group()?.usage().cpuMs ?? stat?.cpuMs ?? 0,
      residentBytes: (stat?.residentBytes ?? 0) + (guestBytes ?? 0),
      guestMemoryBytes: guestBytes ?? running?.status?.guestMemoryBytes ?? 0,
      processes: running?.status?.processes ?? 0,
      ...this.#counters,
      ...(running && { load: this.#load }),
      pressure: running ? (this.confinement.group()?.pressure() ?? null) : null,
      isolation: running ? [running.isolation, ...(slice?.describeLimits() ?? [])].join(', ') : '',
      home: running?.status?.home ?? null,
      // The other containers only repeat what the primary has sent them.
      storage:
        running?.status?.home.index === index || running?.status?.storage?.isLost
          ? running?.status?.storage
          : undefined,
      inStep: running?.status?.followers?.indexes ?? null,
      quorum: running?.status?.followers?.quorum,
      replicaError: running?.status?.followers?.detail,
      failingCheckpoints: running?.status?.failingCheckpoints,
      jobs: running?.status?.jobs,
      poolUsedMiB: running?.status?.poolUsedMiB,
    };
  }

  /** The last status of a container that is stopping. */
  recordLast(reported: ContainerStatus): void {
    this.#count(this.#withGuests(reported));
  }

  #withGuests(status: ContainerStatus): ContainerStatus {
    const slice = this.confinement.slice();
    if (slice === null) return status;
    const { sentBytes, receivedBytes, failure } = slice.networkStatus();
    const { network } = status;
    return {
      ...status,
      ...(failure !== null &&
        status.state === 'running' && { state: 'degraded', ...textFields('detail', failure) }),
      cpuMs: this.confinement.group()?.usage().cpuMs ?? status.cpuMs,
      network: {
        ...network,
        sentBytes: network.sentBytes + sentBytes,
        receivedBytes: network.receivedBytes + receivedBytes,
      },
    };
  }

  #count({ incarnation, disk, network, refused }: ContainerStatus): void {
    const { receivedBytes, sentBytes } = network;
    this.#counters = {
      incarnation,
      countedAtMs: performance.now(),
      io: disk,
      network: { receivedBytes, sentBytes },
      refused,
    };
  }
}
