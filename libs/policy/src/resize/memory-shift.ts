import { MIN_SLICE_MEMORY_MIB } from '@drvs/contracts';
import { distribute } from './distribute.js';

export interface SliceMemory {
  nodeId: string;
  guaranteed: number;
  /** With the system's share; null: not known, so the slice gives nothing. */
  used: number | null;
}

/** A slice that gives keeps so much of the DRVM's average slice, and so much more than it uses. */
const KEPT_OF_AVERAGE = 1 / 4;
const KEPT_ABOVE_USE = 1 / 4;
/** A slice that grows gets so much more than it needs, if it can: a program seldom grows only once. */
const HEADROOM = 1 / 4;
/** Half of what the smallest slice has for programs. */
const ROOM_AFTER_RETURN_MIB = 16;

/**
 * Shifts memory between the slices of a DRVM so that the one on `nodeId` has `neededMiB`; their sum stays the same. The others
 * give in proportion to what they can spare.
 *
 * @param freeMiB what that node has not given to anybody
 * @returns the change of each slice that changes, by its node; null when the need cannot be met
 */
export function planMemoryShift(
  slices: readonly SliceMemory[],
  nodeId: string,
  neededMiB: number,
  freeMiB: number,
): Map<string, number> | null {
  const own = slices.find((slice) => slice.nodeId === nodeId);
  if (own === undefined) return null;
  const lacking = neededMiB - own.guaranteed;
  if (lacking <= 0) return new Map();
  const average = slices.reduce((sum, { guaranteed }) => sum + guaranteed, 0) / slices.length;
  const spareOf = ({ guaranteed, used }: SliceMemory): number => {
    if (used === null) return 0;
    const kept = Math.max(MIN_SLICE_MEMORY_MIB, average * KEPT_OF_AVERAGE, used * (1 + KEPT_ABOVE_USE));
    return Math.max(0, guaranteed - Math.ceil(kept));
  };
  const donors = slices.filter((slice) => slice !== own && spareOf(slice) > 0);
  const spare = donors.reduce((sum, slice) => sum + spareOf(slice), 0);
  const amount = Math.min(lacking + Math.ceil(neededMiB * HEADROOM), spare, Math.floor(freeMiB));
  if (amount < lacking) return null;
  const given = distribute(
    amount,
    donors.map((slice) => ({ min: 0, max: spareOf(slice), weight: spareOf(slice) })),
  )!;
  const changes = donors.map((slice, index) => [slice.nodeId, -given[index]!] as const);
  return new Map([...changes.filter(([, change]) => change < 0), [nodeId, amount]]);
}

/**
 * Brings all slices back to their `original` memory, or none: each must fit in it with room to spare, and its node must have it `free`.
 * @returns as `planMemoryShift`; null also when nothing is shifted
 */
export function planMemoryReturn(
  slices: readonly (SliceMemory & { original: number; free: number })[],
): Map<string, number> | null {
  const shifted = slices.filter(({ guaranteed, original }) => guaranteed !== original);
  const fits = shifted.every(
    ({ guaranteed, used, original, free }) =>
      used !== null &&
      (original > guaranteed ? original - guaranteed <= free : used + ROOM_AFTER_RETURN_MIB <= original),
  );
  if (shifted.length === 0 || !fits) return null;
  return new Map(shifted.map(({ nodeId, guaranteed, original }) => [nodeId, original - guaranteed]));
}
