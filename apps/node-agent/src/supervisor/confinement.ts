import { type ContainerSpec, DrvsError } from '@drvs/contracts';
import { usableCpus } from '../limits/affinity.js';
import type { Cgroup } from '../limits/cgroup-tree.js';
import type { SupervisorSettings } from './container-supervisor.js';
import type { Place } from './drvm-store.js';
import { describeIsolation, launchOf } from './launch.js';

/** The control group and the host user that confine the container of one DRVM. */
export class Confinement {
  constructor(
    private readonly drvmId: string,
    private readonly settings: Pick<SupervisorSettings, 'tree' | 'privileges'>,
  ) {}

  group(): Cgroup | null {
    return this.settings.tree.isEmpty ? null : this.settings.tree.group('drvms', this.drvmId);
  }

  limit(spec: ContainerSpec): void {
    const { cpuMilli, memoryMiB } = spec.limits;
    const cpuWeight = spec.tuning?.cpuWeight ?? Math.min(10_000, Math.ceil(cpuMilli / 10) || 1);
    try {
      this.group()?.set({ cpuMilli, memoryMiB, cpuWeight, pids: launchOf(spec).maxPids });
    } catch (error) {
      const { code, message } = error as NodeJS.ErrnoException;
      throw new DrvsError(
        code === 'EBUSY' ? 'StateConflict' : 'Internal',
        `the limits ${cpuMilli}m CPU, ${memoryMiB} MiB cannot be set for DRVM ${this.drvmId}: ${message}`,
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
    return this.settings.privileges.hasOwnUsers ? place.uid : null;
  }

  describe(spec: ContainerSpec, place: Place): string {
    const { tree, privileges } = this.settings;
    return describeIsolation(
      { privileges, uid: this.uid(place), spec },
      { cpu: tree.versionOf('cpu'), memory: tree.versionOf('memory'), pids: tree.versionOf('pids') },
      usableCpus(spec.tuning?.cpus),
    );
  }
}
