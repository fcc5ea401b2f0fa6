/**
 * Who: a place (what the caller maps to an address) and an incarnation there. A process that restarts is another member,
 * as it remembers nothing.
 */
export type GroupMemberId = number;

const MAX_INCARNATIONS = 2 ** 20;
const MAX_PLACES = 2 ** 32;
export const MAX_MEMBER_ID = MAX_PLACES * MAX_INCARNATIONS - 1;

/** `life`: larger with each start of the process at this place. */
export function groupMemberId(place: number, life: number): GroupMemberId {
  if (!Number.isInteger(place) || place < 0 || place >= MAX_PLACES)
    throw new RangeError(`the place ${place}`);
  if (!Number.isInteger(life) || life < 0 || life >= MAX_INCARNATIONS)
    throw new RangeError(`the life ${life}`);
  return place * MAX_INCARNATIONS + life;
}

export const placeOf = (id: GroupMemberId): number => Math.floor(id / MAX_INCARNATIONS);

/** Views are counted by whoever proposes them; no two have the same name. */
export interface ViewId {
  readonly counter: number;
  readonly coordinator: GroupMemberId;
}

/** Less than 0: a came before b at everyone who saw both. */
export const compareViews = (a: ViewId, b: ViewId): number =>
  a.counter - b.counter || a.coordinator - b.coordinator;

export const viewName = ({ counter, coordinator }: ViewId): string => `${counter}/${coordinator}`;
