import { type ContainerSpec, DrvsError, hostUidOf, TASK_UID } from '@drvs/contracts';
import { usableCpus } from '../limits/affinity.js';
import type { Cgroup } from '../limits/cgroup-tree.js';
import type { LinuxSlice } from '../linux/slice.js';
import type { SupervisorSettings } from './container-supervisor.js';
import type { Place } from './drvm-store.js';
import { describeIsolation, launchOf } from './launch.js';

/** The control group and the host user that confine the container of one DRVM. */
export class Confinement {
  constructor(
    private readonly drvmId: string,
    private readonly settings: Pick<SupervisorSettings, 'tree' | 'privileges' | 'linux'>,
    private readonly spec: () => ContainerSpec | null,
  ) {}

  group(): Cgroup | null {
    return this.settings.tree.isEmpty ? null : this.settings.tree.group('drvms', this.drvmId);
  }

  /** The tasks of a `linux` DRVM; null for other kinds. */
  slice(): LinuxSlice | null {
    return this.spec()?.linux ? this.settings.linux.slice(this.drvmId) : null;
  }

  /** The group of the container's own process. */
  processGroup(): Cgroup | null {
    return this.spec()?.linux ? this.settings.tree.group('drvms', this.drvmId, 'supervisor') : this.group();
  }

  /** Kills what is left of the container, and removes its groups. */
  async remove(): Promise<void> {
    const { linux } = this.settings;
    if (this.spec()?.linux || linux.list().includes(this.drvmId)) await linux.remove(this.drvmId);
    await this.group()?.remove();
  }

  limit(spec: ContainerSpec): void {
    const { cpuMilli, memoryMiB } = spec.limits;
    const cpuWeight = spec.tuning?.cpuWeight ?? Math.min(10_000, Math.ceil(cpuMilli / 10) || 1);
    try {
      this.slice()?.limit(spec);
      this.group()?.set({ cpuMilli, memoryMiB, cpuWeight });
      this.processGroup()?.set({ pids: launchOf(spec).maxPids });
    } catch (error) {
      if (error instanceof DrvsError) throw error;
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
    return this.settings.privileges.hasOwnUsers ? (this.#taskUid() ?? place.uid) : null;
  }

  /** The host user that opens the DRVM's devices. */
  deviceUid(place: Place): number | null {
    return this.#taskUid() ?? this.uid(place);
  }

  #taskUid(): number | undefined {
    const linux = this.spec()?.linux;
    return linux && hostUidOf(linux, TASK_UID);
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
