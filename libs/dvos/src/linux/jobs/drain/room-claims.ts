/** Keeps room free for tasks that are about to move, while other jobs go on starting. Claims are not stored. */
import type { RoomClaim } from '@drvs/contracts';
import { inPlacingOrder, occupy, placeGroup, type RunningJob } from '@drvs/policy';
import type { JobDeps } from '../job-deps.js';
import type { CapacityDeps } from '../scheduling/capacity.js';
import { freeRooms, groupsOn } from '../scheduling/task-groups.js';

export class RoomClaims {
  readonly #byKey = new Map<string, RoomClaim & { endsAtMs: number }>();

  constructor(private readonly deps: CapacityDeps & JobDeps) {}

  /** A duration of 0 ends it. */
  set(key: string, claim: RoomClaim, durationMs: number): void {
    this.#byKey.set(key, { ...claim, endsAtMs: performance.now() + durationMs });
    this.deps.jobs.wake();
  }

  get #current(): RoomClaim[] {
    for (const [key, { endsAtMs }] of this.#byKey) if (endsAtMs <= performance.now()) this.#byKey.delete(key);
    return [...this.#byKey.values()];
  }

  get isAnyHeld(): boolean {
    return this.#current.length > 0;
  }

  isClosed(node: string): boolean {
    return this.#current.some(({ closed }) => closed.includes(node));
  }

  /**
   * The room that the expected tasks take on their targets, as jobs of nobody. Each task counts once.
   * @param except a node whose tasks are left out
   */
  arrivals(running: readonly RunningJob[], except?: string): RunningJob[] {
    const { deps } = this;
    const expected = this.#current
      .flatMap(({ arrivals }) => arrivals)
      .filter(({ from, to }) => from !== except && from !== to)
      .sort((a, b) => Number(a.to === undefined) - Number(b.to === undefined));
    if (expected.length === 0) return [];
    const rooms = freeRooms(deps, running);
    const leftMs = new Map(running.map((job) => [job.id, job.leftMs]));
    const sources = new Set(expected.map(({ from }) => from));
    const uncounted = new Map(
      [...sources].map((from) => [from, new Set(inPlacingOrder(groupsOn(deps, from)))]),
    );
    const arrivals: RunningJob[] = [];
    for (const { from, to, pids } of expected) {
      const others = rooms.filter(({ node }) => node !== from);
      for (const group of uncounted.get(from)!) {
        if (pids && !group.pids.some((pid) => pids.includes(pid))) continue;
        uncounted.get(from)!.delete(group);
        // A job's task that has begun to move is in `running` on both nodes.
        const { record, destination } = deps.table.known(group.pids[0]!);
        if (record.job !== undefined && destination !== undefined) continue;
        const node = to ?? placeGroup(group, others);
        if (node === undefined) continue;
        const parts = [{ ...group.need, node }];
        if (to !== undefined) occupy(rooms, parts);
        arrivals.push({
          id: 0,
          user: '',
          parts,
          leftMs: leftMs.get(group.job ?? 0) ?? Number.POSITIVE_INFINITY,
        });
      }
    }
    return arrivals;
  }
}
