/**
 * The supervisor of a `vm` DRVM on one node (docs/internals/vm.md). Its tasks run in guests.
 *
 *     VmPrimary ──▶ Guests ──QMP, agent and serial line, through Tunnels──▶ QEMU ──NBD, through Tunnels──▶ lenders
 *                      └──────▶ VmSlice (every node) ──▶ agent: jails, taps
 */

import { guestStopMs, joinMessages, reviveMessage, textFields } from '@drvs/contracts';
import { poll } from '@drvs/drvmm-core/async';
import type { CallAgent, ContainerOptions } from '../driver/container.js';
import { Supervisor, type SupervisorKind, type SupervisorParts } from '../supervisor/supervisor.js';
import { VmPrimary } from './primary/primary.js';
import { troublesOf } from './primary/rows.js';
import { readGuestRecords } from './record.js';
import { VmSlice } from './slice.js';

export class VmContainer extends Supervisor<VmPrimary> {
  constructor(options: ContainerOptions) {
    super(options, (parts) => vmKind(parts, options.agent!));
  }
}

function vmKind(
  { peers, slice, role, spec }: SupervisorParts<VmPrimary>,
  agent: CallAgent,
): SupervisorKind<VmPrimary> {
  const { jails, tunnels } = new VmSlice(peers, slice, agent, role);
  return {
    async preparePrimary(state) {
      const records = await readGuestRecords(state);
      return (options, table) => new VmPrimary(options, table, records, tunnels);
    },
    status(shared) {
      const { primary } = role;
      const status = { ...shared, processes: jails.size, failingCheckpoints: primary ? 0 : undefined };
      if (primary === null || status.state === 'stopping') return status;
      const { isReady, refusal, counters } = primary.guests;
      const own = reviveMessage(status.detail, status.detailText);
      const troubles = troublesOf(primary.guests);
      return {
        ...status,
        state: status.state === 'running' && troubles.length > 0 ? 'degraded' : status.state,
        lacksOnlyLinks: status.lacksOnlyLinks && troubles.length === 0,
        ...textFields('detail', joinMessages([own, ...troubles].filter(Boolean), '; ')),
        isReady: status.isReady && isReady,
        resumeRefusal: refusal,
        disk: counters,
      };
    },
    receive: (from, frame) => tunnels.receive(from, frame),
    peerLost: (index) => tunnels.peerLost(index),
    // The primary shuts down the guests that use this slice.
    async stopSlice(graceMs) {
      await slice.stop(0);
      if (graceMs === 0) return;
      const isDone = (): boolean => jails.size === 0 || !peers.isUp(role.place.index);
      await poll(isDone, { timeoutMs: graceMs + guestStopMs(spec().vm), intervalMs: 50 });
    },
  };
}
