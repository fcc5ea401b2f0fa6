import { isDeepStrictEqual } from 'node:util';
import { type ContainerSpec, DrvsError, msg } from '@drvs/contracts';
import { pin, usableCpus } from '@drvs/dvos/host';
import type { Confinement } from './confinement.js';
import type { ContainerLink } from './container-link.js';
import type { ContainerProcess, Running } from './container-process.js';
import type { DeviceAccess } from './device-access.js';
import type { DrvmStore, Place } from './drvm-store.js';

const MIB = 1_048_576;

/** Applies a newer spec to a running container and to its control group. */
export class SpecUpdates {
  constructor(
    private readonly store: DrvmStore,
    private readonly devices: DeviceAccess,
    private readonly confinement: Confinement,
    private readonly process: ContainerProcess,
  ) {}

  async apply(running: Running, spec: ContainerSpec, place: Place): Promise<void> {
    if (!running.link || isDeepStrictEqual(running.applied, spec)) return;
    await this.confinement.slice()?.reclaim?.(spec);
    this.confinement.limit(spec);
    await this.#give(running.link, spec, place);
    await this.#applied(running, spec, place);
  }

  /** The container has taken the spec. Should pinning fail, the watch hands over the kept spec again. */
  async #applied(running: Running, spec: ContainerSpec, place: Place): Promise<void> {
    running.applied = null;
    await pin(running.process.pid, usableCpus(spec.tuning?.cpus));
    running.applied = spec;
    running.isolation = this.confinement.describe(spec, place);
    this.process.writeRuntime(running);
  }

  /** Room is given before it is used and taken after it is free: the limits of the host last when memory shrinks. */
  async change(running: Running, before: ContainerSpec, spec: ContainerSpec, place: Place): Promise<void> {
    const { link } = running;
    if (!link || link.peer.isClosed) {
      throw new DrvsError(
        'ContainerUnreachable',
        msg`the container of DRVM ${this.store.drvmId} is not responding`,
        {
          hint: 'The agent is supervising it; try again in a few seconds.',
        },
      );
    }
    const give = (to: ContainerSpec) => this.#give(link, to, place);
    if (spec.limits.memoryMiB < before.limits.memoryMiB) {
      await give(spec);
      try {
        await this.#checkResident(link, spec);
        this.confinement.limit(spec);
      } catch (error) {
        this.confinement.limit(before);
        await give({ ...before, generation: spec.generation });
        throw error;
      }
    } else {
      this.confinement.limit(spec);
      try {
        await give(spec);
      } catch (error) {
        this.confinement.limit(before);
        throw error;
      }
    }
    await this.#applied(running, spec, place);
  }

  /** With the devices that it can open; what it has no longer, it has closed when this returns. */
  async #give(link: ContainerLink, spec: ContainerSpec, place: Place): Promise<void> {
    const access = this.devices;
    const devices = access.grant(this.store.drvmId, spec.devices ?? [], this.confinement.deviceUid(place));
    await link.peer.call('container.update', { ...spec, devices });
    await this.confinement.slice()?.update(spec, devices);
    access.withdraw(this.store.drvmId, devices);
  }

  /** Control groups of version 2 would kill the container for what version 1 refuses; so this is asked first. */
  async #checkResident(link: ContainerLink, { limits }: ContainerSpec): Promise<void> {
    const residentBytes =
      (await link.status()).residentBytes + (this.confinement.slice()?.guestMemoryBytes ?? 0);
    if (residentBytes <= limits.memoryMiB * MIB) return;
    throw new DrvsError(
      'StateConflict',
      msg`the container of DRVM ${this.store.drvmId} uses ${Math.ceil(residentBytes / MIB)} MiB, more than the requested ${limits.memoryMiB} MiB`,
      {
        hint: 'Stop some of its processes or move them to another node, then shrink it.',
        details: { class: 'memoryMiB', used: Math.ceil(residentBytes / MIB), wanted: limits.memoryMiB },
      },
    );
  }
}
