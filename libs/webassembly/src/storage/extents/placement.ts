/** Which slices get the copies of an extent. No I/O and no state. */

export interface Slice {
  readonly index: number;
  /** Its disk, less what it has and what is on its way there. Negative: it has too much. */
  readonly roomBytes: number;
  /** It has, or is about to get, the primary's store: it gains room whenever an extent is evicted. */
  readonly hasStore: boolean;
  /** It responds, and is not leaving the DRVM. */
  readonly isOpen: boolean;
}

const byRoom = (a: Slice, b: Slice): number => b.roomBytes - a.roomBytes || a.index - b.index;

/** The slice with the store that is furthest beyond its disk, if any is. */
export function fullestStore(slices: readonly Slice[]): Slice | undefined {
  return slices
    .filter(({ hasStore, roomBytes }) => hasStore && roomBytes < 0)
    .sort(byRoom)
    .at(-1);
}

/**
 * Where an extent goes so that `full` gains room. A slice may exceed its disk by its last extent, so that no room is lost to
 * rounding. A slice with the store can always take a copy, since it gives up the same bytes.
 * @returns `copies` different nodes; null: there are not so many
 */
export function placeEvicted(slices: readonly Slice[], full: Slice, copies: number): number[] | null {
  const open = slices.filter(({ index, isOpen }) => isOpen && index !== full.index).sort(byRoom);
  const chosen = [
    ...open.filter(({ hasStore, roomBytes }) => !hasStore && roomBytes > 0),
    ...open.filter(({ hasStore }) => hasStore),
  ].slice(0, copies);
  return chosen.length === copies ? chosen.map(({ index }) => index) : null;
}

/**
 * Where one more copy of an extent goes.
 * @param taken nodes that have a copy, or are to lose one
 * @param storeDebtBytes by how much a slice with the store may exceed its disk for it; evictions then make up for that
 */
export function placeCopy(
  slices: readonly Slice[],
  taken: readonly number[],
  storeDebtBytes: number,
): number | null {
  const fits = ({ roomBytes, hasStore }: Slice): boolean => roomBytes + (hasStore ? storeDebtBytes : 0) > 0;
  const open = slices.filter((slice) => slice.isOpen && !taken.includes(slice.index) && fits(slice));
  return open.sort(byRoom)[0]?.index ?? null;
}
