import { type ContainerSpec, type ParkedSlice } from '@drvs/contracts';
import { ceilingOf, guaranteedOf, type SpecifiedDrvm } from '../specs/container-spec.js';
import type { AdoptionPlan } from './adoption-plan.js';

/**
 * The slices of an adopted DRVM that are no peers, because they are parked or their nodes are fenced.
 * `unknownGiB` is the disk of those that neither the latest spec nor the database identifies.
 */
export function parkedSlicesIn(
  { latest, members }: AdoptionPlan,
  recorded: SpecifiedDrvm | null,
): { slices: ParkedSlice[]; unknownGiB: number } {
  const parked = latest?.definition?.parked;
  if (parked || !latest?.linux) return { slices: parked ?? [], unknownGiB: 0 };
  // A spec that 0.5.0 has stored names only the parked slices of a `linux` DRVM. Its `homeGiB` counts the others too.
  const drained = drainedSlicesIn(latest, recorded);
  const named = [...latest.peers, ...drained].map(({ nodeName }) => nodeName);
  const diskOn = (name: string): number =>
    members.find(({ node }) => node === name)?.spec.limits.diskGiB ??
    recorded?.slices.find(({ node }) => node.name === name)?.heldDiskGiB ??
    // The disks of a DRVM's slices differ by rounding.
    latest.limits.diskGiB + 1;
  const unnamedGiB = latest.linux.homeGiB - sum(named.map(diskOn));
  if (unnamedGiB <= 0) return { slices: drained, unknownGiB: 0 };
  const unnamed = recorded?.slices.filter(({ node }) => !named.includes(node.name)) ?? [];
  if (!recorded || sum(unnamed.map(({ heldDiskGiB }) => heldDiskGiB)) !== unnamedGiB)
    return { slices: drained, unknownGiB: unnamedGiB };
  return { slices: [...drained, ...unnamed.map((slice) => asParked(recorded, slice))], unknownGiB: 0 };
}

/** `drained` has only their nodes, and the ceilings of their CPU and memory. */
function drainedSlicesIn(
  { definition, linux, limits }: ContainerSpec,
  recorded: SpecifiedDrvm | null,
): ParkedSlice[] {
  const drained = linux?.drained?.filter(({ nowOn }) => nowOn === '') ?? [];
  const { guaranteed = limits, nextSliceIndex = 0 } = definition ?? {};
  return drained.map(({ node: nodeName, cpuMilli, memoryMiB }, place) => {
    const slice = recorded?.slices.find(({ node }) => node.name === nodeName);
    if (recorded && slice) return asParked(recorded, slice);
    const size = { ...guaranteed, cpuMilli, memoryMiB };
    return { index: nextSliceIndex + place, nodeName, guaranteed: size, ceiling: size, deviceKeys: [] };
  });
}

const asParked = ({ devices }: SpecifiedDrvm, slice: SpecifiedDrvm['slices'][number]): ParkedSlice => ({
  index: slice.index,
  nodeName: slice.node.name,
  guaranteed: guaranteedOf(slice),
  ceiling: ceilingOf(slice),
  deviceKeys: devices.flatMap(({ nodeId, device }) => (nodeId === slice.nodeId ? device.key : [])),
});

const sum = (amounts: number[]): number => amounts.reduce((total, amount) => total + amount, 0);
