/** How many nodes a DRVM can span, and the sets of each size. Both the choice by taste and the search for candidates use them. */
import { RESOURCE_CLASSES, type ResourceAmounts } from '@drvs/contracts';
import { MAX_SLICES, MIN_SLICE, type NodeSnapshot, type PlacementRequest } from './placement-request.js';

/** Left to itself, `spread` makes slices of at least this, so that the DVOS's own part does not eat them up. */
const SPREAD_SLICE = { cpuMilli: 250, memoryMiB: 256 };

/** How many slices of this size `total` gives. */
export const slicesIn = (
  total: ResourceAmounts,
  slice: Pick<ResourceAmounts, 'cpuMilli' | 'memoryMiB'>,
): number => Math.floor(Math.min(total.cpuMilli / slice.cpuMilli, total.memoryMiB / slice.memoryMiB));

/** For a request that leaves the number of nodes to its policy. `first` is the size to try first; no size is possible if `max` is 0. */
export function sizeRange(
  { total, policy }: PlacementRequest,
  eligible: readonly NodeSnapshot[],
): { min: number; first: number; max: number } {
  const min = fewestNodes(eligible, total);
  const max = Math.min(eligible.length, MAX_SLICES, slicesIn(total, MIN_SLICE));
  const liked = policy === 'pack' ? 1 : slicesIn(total, SPREAD_SLICE);
  return { min, first: Math.min(max, Math.max(liked, min)), max };
}

/** No set smaller than this can do: in each class even the nodes with the most free would not add up. */
function fewestNodes(eligible: readonly NodeSnapshot[], total: ResourceAmounts): number {
  let fewest = 1;
  for (const name of RESOURCE_CLASSES) {
    // Mostly one node is enough; then there is nothing to sort.
    if (eligible.some((node) => node.free[name] >= total[name])) continue;
    const free = Float64Array.from(eligible, (node) => Math.max(0, node.free[name])).sort();
    let sum = 0;
    let count = 0;
    while (count < free.length && sum < total[name]) sum += free[free.length - 1 - count++];
    fewest = Math.max(fewest, count);
  }
  return fewest;
}

/** Whether there are more than `limit` ways to choose `count` of `size` nodes. */
export function hasMoreSets(size: number, count: number, limit: number): boolean {
  let sets = 1;
  for (let factor = 0; factor < Math.min(count, size - count) && sets <= limit; factor++)
    sets = (sets * (size - factor)) / (factor + 1);
  return sets > limit;
}

/** Every choice of `count` of `size` positions, in lexicographic order. Each is yielded in the same array. */
export function* setsOf(size: number, count: number): Generator<Int32Array> {
  const places = Int32Array.from({ length: count }, (_, place) => place);
  for (;;) {
    yield places;
    let moved = count - 1;
    while (moved >= 0 && places[moved] === size - count + moved) moved--;
    if (moved < 0) return;
    places[moved]++;
    for (let later = moved + 1; later < count; later++) places[later] = places[later - 1] + 1;
  }
}
