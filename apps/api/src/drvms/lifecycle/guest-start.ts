/** The parts of a DRVM's start that concern its guests. */

import type { AgentLinks } from '../../cluster/agents/agent-links.js';
import { cpuOf } from '../../cluster/nodes/node-cpu.js';
import type { Transaction } from '../../platform/database/database.js';
import type { DrvmRow } from '../model/drvm-view.js';
import { primarySliceOf } from '../model/primary-slice.js';
import { vmSpecOf } from '../model/vm-spec.js';
import { drvmRepository } from '../repositories/drvm.repository.js';

const BOOT_TIMEOUT_MS = 120_000;

type Placed = Pick<DrvmRow, 'id' | 'name' | 'dvos' | 'homeIndex'> & {
  slices: readonly { index: number; node: { id: string; name: string } }[];
};

/** @returns their names; none for another kind, or while the primary does not respond */
export async function listOffGuests(links: AgentLinks, drvm: Placed): Promise<string[]> {
  if (vmSpecOf(drvm) === undefined) return [];
  const reply = await links
    .callContainer(primarySliceOf(drvm).node, drvm.id, 'guest.list', {})
    .catch(() => undefined);
  return reply?.result.filter(({ state }) => state === 'off').map(({ name }) => name) ?? [];
}

export async function bootOffGuests(links: AgentLinks, drvm: Placed, signal: AbortSignal): Promise<void> {
  const { node } = primarySliceOf(drvm);
  const options = { signal, timeoutMs: BOOT_TIMEOUT_MS };
  for (const guest of await listOffGuests(links, drvm))
    await links.callContainer(node, drvm.id, 'guest.control', { guest, action: 'restart' }, options);
}

/** Records the CPU flags that all nodes with KVM offer, those that are off included. No guest of the DRVM may be running or saved. */
export async function recordSharedCpu(
  tx: Transaction,
  drvm: Pick<DrvmRow, 'id' | 'dvos' | 'request'>,
): Promise<void> {
  const vm = vmSpecOf(drvm);
  if (vm === undefined) return;
  const offers = (await tx.node.findMany({ select: { inventory: true } }))
    .map(({ inventory }) => cpuOf(inventory)?.guests)
    .flatMap((guests) => (guests?.hasKvm ? [guests.flags ?? []] : []));
  const shared = offers[0]?.filter((flag) => offers.every((flags) => flags.includes(flag))) ?? [];
  if (shared.join() !== (vm.cpuFlags ?? []).join())
    await drvmRepository.reviseRequest(tx, drvm.id, 'vm', {
      ...vm,
      cpuFlags: shared.length > 0 ? shared : undefined,
    });
}
