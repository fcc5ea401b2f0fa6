/**
 * The supervisor of a `vm` DRVM on one node (docs/internals/vm.md). It is that of `linux`, with guests as the places of tasks.
 *
 *     VmPrimary ──▶ Guests ──QMP, agent and serial line, through Tunnels──▶ QEMU ──NBD, through Tunnels──▶ lenders
 *                      └──────▶ VmSlice (every node) ──▶ agent: jails, taps
 */

import { guestStopMs } from '@drvs/contracts';
import { poll } from '@drvs/drvmm-core/async';
import type { ContainerOptions, ContainerStatus } from '../driver/container.js';
import { LinuxContainer } from '../linux/container.js';
import type { CreatePrimary } from '../linux/role.js';
import type { StateFolder } from '../processes/state-folder.js';
import { VmPrimary } from './primary/primary.js';
import { readGuestRecords } from './record.js';
import { VmSlice } from './slice.js';

export class VmContainer extends LinuxContainer {
  readonly #local: VmSlice;

  constructor(options: ContainerOptions) {
    super(options);
    this.#local = new VmSlice(this.peers, this.slice, options.agent!, this.role);
  }

  override status(): ContainerStatus {
    const status = { ...super.status(), processes: this.#local.jails.size, jobs: undefined };
    const { primary } = this.role;
    if (!(primary instanceof VmPrimary) || status.state === 'stopping') return status;
    const { troubles, isReady, refusal, counters } = primary.guests;
    return {
      ...status,
      state: status.state === 'running' && troubles.length > 0 ? 'degraded' : status.state,
      detail: [status.detail, ...troubles].filter(Boolean).join('; '),
      isReady: status.isReady && isReady,
      resumeRefusal: refusal,
      disk: counters,
    };
  }

  protected override async preparePrimary(state: StateFolder): Promise<CreatePrimary> {
    const records = await readGuestRecords(state);
    return (options, table, jobs) => new VmPrimary(options, table, jobs, records, this.#local.tunnels);
  }

  /** The primary shuts down the guests that use this slice. */
  protected override async stopSlice(graceMs: number): Promise<void> {
    await super.stopSlice(0);
    if (graceMs === 0) return;
    const isDone = (): boolean => this.#local.jails.size === 0 || !this.peers.isUp(this.role.place.index);
    await poll(isDone, { timeoutMs: graceMs + guestStopMs(this.spec.vm), intervalMs: 50 });
  }

  protected override receive(from: number, frame: Uint8Array): void {
    this.#local.tunnels.receive(from, frame);
  }

  protected override peerLost(index: number, reason: string): void {
    this.#local.tunnels.peerLost(index);
    super.peerLost(index, reason);
  }
}
