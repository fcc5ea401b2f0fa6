/**
 * One `linux` DRVM on this node, as the agent sees it.
 *
 *     closed ──open (a supervisor's first request)──▶ open ──close (its supervisor has ended)──▶ closed
 *
 * The state is in the kernel and in the slice's folder, so a restarted agent adopts it.
 */

import type { ContainerSpec, GivenDevice, RpcHandler } from '@drvs/contracts';
import type { HostSlice } from '../../driver/host.js';
import type { Cgroup } from '../../host/cgroups/cgroup-tree.js';
import type { NetworkStatus } from '../../host/network/slice-network.js';
import { hostUid, poolClaimOf, taskMemoryMiB } from '../../supervisor/host/spec.js';
import { CheckpointHost } from './checkpoint/checkpoint-host.js';
import { Checkpoints } from './checkpoint/checkpoints.js';
import type { LoanGuard, LoanParty } from './loan-guard.js';
import { fetchSources, type LinuxNode } from './node.js';
import { PersonalHomes } from './personal-homes.js';
import { RouteTable } from './route-table.js';
import { linuxServices } from './services.js';
import { SliceResources } from './slice-resources.js';
import { SliceTasks } from './slice-tasks.js';

export class LinuxSlice implements HostSlice {
  readonly isolation = 'tasks in runc containers with user namespaces and seccomp';
  readonly resources: SliceResources;
  readonly processGroup: Cgroup;
  readonly services: Record<string, RpcHandler>;
  readonly #tasks: SliceTasks;
  readonly #checkpointHost: CheckpointHost;
  readonly #checkpoints: Checkpoints;
  readonly #homes: PersonalHomes;

  constructor(
    drvmId: string,
    private readonly node: LinuxNode,
    private readonly loanGuard: LoanGuard,
  ) {
    const resources = new SliceResources(drvmId, node, () => this.#tasks.groups());
    this.resources = resources;
    this.processGroup = resources.group('supervisor');
    this.#tasks = new SliceTasks(resources, (task) => this.#checkpoints.killSteps(task));
    this.#checkpointHost = new CheckpointHost(resources, this.#tasks);
    this.#checkpoints = new Checkpoints(this.#checkpointHost);
    this.#homes = new PersonalHomes(resources);
    this.services = linuxServices({
      resources,
      tasks: this.#tasks,
      checkpoints: this.#checkpoints,
      homes: this.#homes,
      routes: new RouteTable(resources),
    });
  }

  async prepare(spec: ContainerSpec): Promise<void> {
    await fetchSources(this.node, spec);
  }

  async reset(spec: ContainerSpec): Promise<void> {
    await this.close();
    this.resources.reset(spec);
    await this.reclaim(spec);
  }

  async adopt(spec: ContainerSpec): Promise<void> {
    this.#tasks.limits.configure(spec);
    this.#tasks.limits.assume(taskMemoryMiB(spec), spec.linux?.loans);
    this.#tasks.boost.adopt(spec.limits.cpuMilli);
    await this.resources.adopt(spec, () => this.#tasks.adopt());
    this.reclaim(spec).catch(this.resources.warn('loan not reclaimed'));
  }

  uidOf(spec: ContainerSpec): number {
    return hostUid(spec);
  }

  limit(spec: ContainerSpec): void {
    this.#tasks.limits.configure(spec);
    this.#tasks.limits.set(taskMemoryMiB(spec), spec.linux?.loans);
    this.#tasks.boost.setQuota(spec.limits.cpuMilli);
  }

  /** Kills the preemptible jobs whose loans have ended. A job that was saved in time has no task left. */
  async reclaim({ linux }: ContainerSpec): Promise<void> {
    this.loanGuard.wake();
    await this.#tasks.borrowed.follow(linux?.loans);
  }

  get loanParty(): LoanParty {
    return this.#tasks;
  }

  get extraCpuMilli(): number {
    return this.#tasks.boost.extraCpuMilli;
  }

  async update(spec: ContainerSpec, devices: readonly GivenDevice[]): Promise<void> {
    this.#tasks.limits.configure(spec);
    const mustPin = this.resources.isPinned || Boolean(spec.tuning?.cpus);
    await this.resources.update(spec, devices, async () => {
      if (mustPin) for (const task of this.#tasks.all) await this.#tasks.pin(task);
    });
    void this.node.pool.setLimit(poolClaimOf(spec));
  }

  /** Tries CRIU in this slice, unless another slice has already. @throws DrvsError */
  async requireCriu(): Promise<void> {
    this.node.criu.forgetTryOut();
    await this.#checkpointHost.runtime();
  }

  describeLimits(): string[] {
    const { drvmId, network } = this.resources;
    return [...this.node.pool.describeLimit(drvmId), ...network.describeEncryption()];
  }

  get guestMemoryBytes(): number {
    return this.#tasks.limits.usedBytes;
  }

  networkStatus(): NetworkStatus {
    return this.resources.network.status();
  }

  close(): Promise<void> {
    this.#homes.close();
    return this.resources.close({
      interrupt: () => Promise.all([this.#tasks.interrupt(), this.#checkpoints.removeAll()]),
      removeAll: () => this.#tasks.removeAll(),
    });
  }
}
