type Parkable = { parking: string | null };

/** The slices that have a container while their DRVM runs, as a Prisma condition and as a predicate. */
export const PRESENT = { OR: [{ parking: null }, { parking: { not: 'empty' } }] };
export const isPresent = ({ parking }: Parkable): boolean => parking !== 'empty';

export const blocksStart = (slice: Parkable & { node: { wantedState: string } }): boolean =>
  slice.parking !== null && isPresent(slice) && slice.node.wantedState !== 'active';
