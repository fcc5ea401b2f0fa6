/** The parts of a creation that concern guests. For them, `replicas` counts the copies of remote memory. */

import {
  capabilitiesOf,
  DrvsError,
  GuestOptions,
  layOutGuests,
  PlanView,
  requireFeature,
  VmSpec,
  vmRoomMiB,
} from '@drvs/contracts';
import { PlacementPlan } from '@drvs/policy';
import { checkedUserData } from './user-data.js';

interface Asked extends GuestOptions {
  dvos: string;
  replicas: number;
  guests?: number;
}

/** @returns undefined for a kind without guests. @throws DrvsError InvalidInput */
export function vmSpecAsked(asked: Asked): VmSpec | undefined {
  const { dvos, replicas, guests } = asked;
  for (const field of ['guests', ...GuestOptions.keyof().options] as const)
    if (asked[field] !== undefined) requireFeature(dvos, 'guests', field);
  if (!capabilitiesOf(dvos).guests) return undefined;
  if (replicas > ((guests ?? 1) > 1 ? 1 : 2)) {
    throw new DrvsError(
      'InvalidInput',
      'only the remote memory of a single guest has replicas, and at most 2',
      { field: 'replicas' },
    );
  }
  return {
    guests: guests ?? 1,
    memoryReplicas: replicas,
    ...GuestOptions.parse(asked),
    userData: checkedUserData(asked.userData),
  };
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
