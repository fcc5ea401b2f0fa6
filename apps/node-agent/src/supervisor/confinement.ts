import { type ContainerSpec, DrvsError, msg } from '@drvs/contracts';
import type { HostSlice } from '@drvs/dvos';
import type { Cgroup } from '@drvs/dvos/host';
import { usableCpus } from '@drvs/dvos/host';
import type { Place } from './drvm-store.js';
import { launchOf } from './launch.js';
import type { SupervisorSettings } from './settings.js';

/** The control group and the host user that confine the container of one DRVM. */
export class Confinement {
  constructor(
    private readonly drvmId: string,
    private readonly settings: Pick<SupervisorSettings, 'tree' | 'privileges' | 'drivers'>,
    private readonly spec: () => ContainerSpec | null,
  ) {}

  group(): Cgroup | null {
    return this.settings.tree.isEmpty ? null : this.settings.tree.group('drvms', this.drvmId);
  }

  /** Null for a kind whose driver has no host half. */
  slice(): HostSlice | null {
    return this.settings.drivers.sliceOf(this.spec());
  }

  /** The group of the container's own process. */
  processGroup(): Cgroup | null {
    return this.slice()?.processGroup ?? this.group();
  }

  /** Kills what is left of the container, and removes its groups. */
  async remove(): Promise<void> {
    await this.settings.drivers.remove(this.drvmId, this.spec());
    await this.group()?.remove();
  }

  shutdownMs(): number {
    const spec = this.spec();
    return (spec && launchOf(spec).shutdownMs) ?? 0;
  }

  limit(spec: ContainerSpec): void {
    const { cpuMilli } = spec.limits;
    // A lender can take its memory back at any time, at the cost of its borrowers.
    const memoryMiB = spec.limits.memoryMiB + (spec.linux?.loans?.lent.memoryMiB ?? 0);
    const cpuWeight = spec.tuning?.cpuWeight ?? Math.min(10_000, Math.ceil(cpuMilli / 10) || 1);
    try {
      this.slice()?.limit(spec);
      this.group()?.set({ cpuMilli: cpuMilli + (this.slice()?.extraCpuMilli ?? 0), memoryMiB, cpuWeight });
      this.processGroup()?.set({ pids: launchOf(spec).maxPids });
    } catch (error) {
      if (error instanceof DrvsError) throw error;
      const { code, message } = error as NodeJS.ErrnoException;
      throw new DrvsError(
        code === 'EBUSY' ? 'StateConflict' : 'Internal',
        msg`the limits ${cpuMilli}m CPU, ${memoryMiB} MiB cannot be set for DRVM ${this.drvmId}: ${message}`,
        {
          hint:
            code === 'EBUSY'
              ? 'It uses more memory than that now: stop some of its processes first.'
              : undefined,
        },
      );
    }
  }

  uid(place: Place): number | null {
    return this.settings.privileges.hasOwnUsers ? (this.#sliceUid() ?? place.uid) : null;
  }

  /** The host user that opens the DRVM's devices. */
  deviceUid(place: Place): number | null {
    return this.#sliceUid() ?? this.uid(place);
  }

  #sliceUid(): number | undefined {
    return this.slice()?.uidOf(this.spec() as ContainerSpec);
  }

  /** What ContainerState.isolation says. */
  describe(spec: ContainerSpec, place: Place): string {
    const { tree, privileges } = this.settings;
    const [cpu, memory, pids] = (['cpu', 'memory', 'pids'] as const).map((name) => tree.versionOf(name));
    const cpus = usableCpus(spec.tuning?.cpus);
    const uid = this.uid(place);
    const parts = [
      `cpu: ${cpu ? `cgroup-v${cpu}` : 'fuel only'} (${spec.limits.cpuMilli}m)`,
      `memory: ${memory ? `cgroup-v${memory}` : 'kernel of the DVOS only'} (${spec.limits.memoryMiB} MiB)`,
    ];
    if (cpus.length > 0) parts.push(`pinned to CPUs ${cpus.join('+')}`);
    if (pids) parts.push(`pids: cgroup-v${pids} (${launchOf(spec).maxPids})`);
    parts.push(`${privileges.namespaces.join('+') || "host's"} namespaces`);
    parts.push(uid === null ? "agent's user" : `own user ${uid}`);
    if (privileges.canGiveUpPrivileges) parts.push('no new privileges');
    return parts.concat(this.slice()?.isolation ?? []).join(', ');
  }
}
