/**
 * A parked slice keeps its allocation on a drained node, and runs nothing until the node returns.
 * - `empty`: it has no container and is no peer. Its DRVM runs on the other slices.
 * - `stopped`: its DRVM is stopped, and needs this slice to start.
 * - `suspended`: as `stopped`, but the drain suspended the DRVM, so the node's return resumes it.
 */
export type Parking = 'empty' | 'stopped' | 'suspended';

type Parkable = { parking: string | null };

/** The slices that have a container while their DRVM runs, as a Prisma condition and as a predicate. */
export const PRESENT = { OR: [{ parking: null }, { parking: { not: 'empty' } }] };
export const isPresent = ({ parking }: Parkable): boolean => parking !== 'empty';

export const blocksStart = (slice: Parkable & { node: { wantedState: string } }): boolean =>
  slice.parking !== null && isPresent(slice) && slice.node.wantedState !== 'active';
