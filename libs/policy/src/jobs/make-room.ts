import type { JobRequest } from '@drvs/contracts';
import type { RunningJob } from './job-state.js';
import { copyOf, occupy, placeJob, type Room, scratchIn } from './place-job.js';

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

/**
 * Moves that gather scattered free resources, so that a job fits; none if that is impossible or does not pay.
 * @param waitMs how long the job would wait without them
 */
export function movesToFit(
  request: JobRequest,
  free: readonly Room[],
  running: readonly RunningJob[],
  waitMs: number,
): JobMove[] {
  const byMostFree = (a: Room, b: Room): number => b.cpus - a.cpus || b.memoryMiB - a.memoryMiB;
  if (free.reduce((sum, { cpus }) => sum + cpus, 0) < request.ranks * request.cpusPerRank) return [];
  const order = free.toSorted(byMostFree);
  // The emptiest node may be too small, or hold a job that cannot move.
  for (let first = 0; first < Math.min(order.length, MAX_MOVES); first++) {
    const moves = vacate(request, copyOf([...order.slice(first), ...order.slice(0, first)]), running);
    if (moves.length > 0 && PAYBACK * moves.reduce((sum, { pauseMs }) => sum + pauseMs, 0) < waitMs)
      return moves;
  }
  return [];
}

/** Empties the first rooms into the last, the cheapest parts first, until the job fits. */
function vacate(request: JobRequest, rooms: Room[], running: readonly RunningJob[]): JobMove[] {
  const movable = running
    .flatMap(({ id, parts }) =>
      parts.flatMap(({ pauseMs, ...held }, part) =>
        pauseMs === undefined ? [] : { id, part, pauseMs, held },
      ),
    )
    .sort((a, b) => a.pauseMs - b.pauseMs);
  const moves: JobMove[] = [];
  for (const [position, source] of rooms.slice(0, request.maxParts).entries()) {
    for (const { held, ...move } of movable.filter((each) => each.held.node === source.node)) {
      const target = rooms
        .slice(position + 1)
        .findLast(
          (room) =>
            room.cpus >= held.cpus &&
            room.memoryMiB >= held.memoryMiB &&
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
