/** The parts of a creation that concern guests. For them, `replicas` counts the copies of remote memory. */

import {
  capabilitiesOf,
  DrvsError,
  layOutGuests,
  PlanView,
  requireFeature,
  VmSpec,
  vmRoomMiB,
} from '@drvs/contracts';
import { PlacementPlan } from '@drvs/policy';

interface Asked {
  dvos: string;
  replicas: number;
  guests?: number;
  shutdownSeconds?: number;
}

/** @returns undefined for a kind without guests. @throws DrvsError InvalidInput */
export function vmSpecAsked({ dvos, replicas, guests, shutdownSeconds }: Asked): VmSpec | undefined {
  if (guests !== undefined) requireFeature(dvos, 'guests', 'guests');
  if (shutdownSeconds !== undefined) requireFeature(dvos, 'guests', 'shutdownSeconds');
  if (!capabilitiesOf(dvos).guests) return undefined;
  if (replicas > ((guests ?? 1) > 1 ? 1 : 2)) {
    throw new DrvsError(
      'InvalidInput',
      'only the remote memory of a single guest has replicas, and at most 2',
      { field: 'replicas' },
    );
  }
  return { guests: guests ?? 1, memoryReplicas: replicas, shutdownSeconds };
}

/** Of all guests together. @throws DrvsError if the slices are too small for them */
export function plannedGuestMemory(
  asked: Asked,
  { slices }: PlacementPlan,
): Pick<PlanView, 'localMemoryMiB' | 'remoteMemoryMiB'> {
  const spec = vmSpecAsked(asked);
  if (spec === undefined) return {};
  const rooms = slices.map(({ index, amounts }) => ({
    index,
    cpuMilli: amounts.cpuMilli,
    freeMiB: vmRoomMiB(amounts.memoryMiB),
  }));
  const guests = layOutGuests(rooms, spec);
  return {
    localMemoryMiB: guests.reduce((sum, { memoryMiB }) => sum + memoryMiB, 0),
    remoteMemoryMiB: guests.flatMap(({ shares }) => shares).reduce((sum, { sizeMiB }) => sum + sizeMiB, 0),
  };
}
