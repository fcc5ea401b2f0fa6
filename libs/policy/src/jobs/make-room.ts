import type { RunningJob } from './job-state.js';
import {
  copyOf,
  type NodeAmounts,
  occupy,
  type PlaceRequest,
  placeJob,
  type Room,
  ranksIn,
  scratchIn,
} from './place-job.js';

export interface JobMove {
  id: number;
  /** Its position among the job's parts. */
  part: number;
  to: string;
  pauseMs: number;
}

/** The wait that moves save must be this many times their pauses. */
const PAYBACK = 10;
const MAX_MOVES = 16;

interface MovablePart extends Omit<JobMove, 'to'> {
  held: NodeAmounts;
  excludedNodes: RunningJob['excludedNodes'];
}

/**
 * Moves that gather scattered free resources, so that a job fits; none if that is impossible or does not pay.
 * @param waitMs how long the job would wait without them
 */
export function movesToFit(
  request: PlaceRequest,
  allFree: readonly Room[],
  running: readonly RunningJob[],
  waitMs: number,
): JobMove[] {
  const free = allFree.filter(({ node }) => !request.suspectNodes?.includes(node));
  const byMostFree = (a: Room, b: Room): number => b.cpus - a.cpus || b.memoryMiB - a.memoryMiB;
  if (free.reduce((sum, { cpus }) => sum + cpus, 0) < request.ranks * request.cpusPerRank) return [];
  // No move frees a GPU or lifts an exclusion, so the other nodes can only receive jobs.
  const ample = {
    cpus: request.cpusPerRank,
    memoryMiB: Number.POSITIVE_INFINITY,
    scratchMiB: undefined,
    parts: 0,
  };
  const { sources = [], others = [] } = Object.groupBy(free.toSorted(byMostFree), (room) =>
    ranksIn({ ...room, ...ample }, request) > 0 ? 'sources' : 'others',
  );
  const movable = Map.groupBy(movablePartsOf(running), ({ held }) => held.node);
  // The emptiest node may be too small, or hold a job that cannot move.
  for (let first = 0; first < Math.min(sources.length, MAX_MOVES); first++) {
    const rooms = copyOf([...sources.slice(first), ...sources.slice(0, first), ...others]);
    const moves = vacate(request, rooms, Math.min(sources.length, request.maxParts), movable);
    if (moves.length > 0 && PAYBACK * moves.reduce((sum, { pauseMs }) => sum + pauseMs, 0) < waitMs)
      return moves;
  }
  return [];
}

const movablePartsOf = (running: readonly RunningJob[]): MovablePart[] =>
  running.flatMap(({ id, parts, excludedNodes }) =>
    parts.flatMap((held, part) =>
      held.pauseMs === undefined ? [] : { id, part, pauseMs: held.pauseMs, held, excludedNodes },
    ),
  );

/** Empties up to `sourceCount` of the first rooms into the last, the cheapest parts first, until the job fits. */
function vacate(
  request: PlaceRequest,
  rooms: Room[],
  sourceCount: number,
  movable: ReadonlyMap<string, MovablePart[]>,
): JobMove[] {
  const moves: JobMove[] = [];
  for (const [position, source] of rooms.slice(0, sourceCount).entries()) {
    const cheapestFirst = (movable.get(source.node) ?? []).toSorted((a, b) => a.pauseMs - b.pauseMs);
    for (const { held, excludedNodes, ...move } of cheapestFirst) {
      const target = rooms
        .slice(position + 1)
        .findLast(
          (room) =>
            room.cpus >= held.cpus &&
            room.memoryMiB >= held.memoryMiB &&
            !excludedNodes?.includes(room.node) &&
            (!held.scratchMiB || scratchIn(room) >= held.scratchMiB),
        );
      if (target === undefined) continue;
      occupy([source], [held], -1);
      occupy([target], [{ ...held, node: target.node }]);
      moves.push({ ...move, to: target.node });
      if (placeJob(request, rooms)) return moves;
      if (moves.length === MAX_MOVES) return [];
    }
  }
  return [];
}
