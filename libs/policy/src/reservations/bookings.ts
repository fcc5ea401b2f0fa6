/**
 * The occurrences of advance reservations, as one pass of the scheduler sees them. They are called bookings here, since
 * `scheduleJobs` calls the room that it keeps for a blocked job a reservation.
 *
 *     open ──────────────────────▶ closing ──────────────────▶ active
 *     jobs that can be saved may   only jobs that end in time   only its own jobs start
 *     start and run into it        start; the others leave
 *
 * Nothing is stored between passes. Each pass works back from the start to when each job in the way must begin to leave.
 */
import { POOL_MIB_PER_SECOND } from '@drvs/contracts';
import type { RunningJob } from '../jobs/job-state.js';
import { type NodeAmounts, type NodeOffer, occupyRoom, type Room } from '../jobs/place-job.js';

/** The last save should end this long before the start. */
export const SAVE_MARGIN_MS = 120_000;
/** A job is not started to be saved sooner than this. */
export const MIN_RUN_MS = 600_000;
/** No job leaves earlier than this before a start, which also bounds the work of a pass. */
const MAX_LEAD_MS = 86_400_000;
/** What a save takes of the pool's time besides writing memory. */
const SAVE_FIXED_MS = 250;

export interface Booking {
  readonly name: string;
  /** Its room, with one part for each node. */
  readonly parts: readonly NodeAmounts[];
  /** What the slices have given up of that room, and no longer offer. */
  readonly lent?: readonly NodeAmounts[];
  /** Zero while it is active. */
  readonly startsInMs: number;
  readonly endsInMs: number;
}

export interface JobTerms {
  /** The advance reservation that it has asked for. */
  readonly reservation?: string;
  /** It may be requeued, and is expected to be savable. */
  readonly canYield: boolean;
  /** What a save would write. */
  readonly saveMiB: number;
  /** Of a running job. Where only some jobs must leave, those with a lower value go first. */
  readonly reluctance: number;
}

/** A running job that is in the way of a booking. */
export interface Leaver {
  readonly id: number;
  readonly booking: Booking;
  /** It must begin to leave now. */
  readonly isDue: boolean;
}

interface Held {
  readonly job: RunningJob;
  readonly part: NodeAmounts;
}

/** One booking on one node. */
interface Site {
  readonly booking: Booking;
  /** The bookings that hold room there at its start. Their jobs are not in its way. */
  readonly owners: ReadonlySet<string | undefined>;
  /** What those bookings leave of the node. */
  readonly beside: Room;
  /** `beside`, less the jobs that will still be there. It is computed on demand. */
  spare?: Room;
}

export class Bookings {
  /** Those in the way of the bookings of the next day. */
  readonly leavers: Leaver[] = [];
  readonly #closing = new Set<Booking>();
  /** When the first job must begin to leave. */
  readonly #beginsInMs = new Map<Booking, number>();
  /** Both are by node. */
  readonly #sites = new Map<string, Site[]>();
  readonly #held = new Map<string, Held[]>();

  /** @param nodes what each has for jobs and bookings together */
  constructor(
    readonly all: readonly Booking[],
    nodes: readonly NodeOffer[],
    running: readonly RunningJob[],
    readonly termsOf: (id: number) => JobTerms,
  ) {
    const parts = all.flatMap((booking) => booking.parts.map((part) => ({ booking, part })));
    const byNode = Map.groupBy(parts, ({ part }) => part.node);
    for (const node of nodes.filter((each) => byNode.has(each.node))) {
      this.#sites.set(node.node, sitesOn(node, byNode.get(node.node)!));
      this.#held.set(node.node, []);
    }
    for (const job of running) for (const part of job.parts) this.#held.get(part.node)?.push({ job, part });
    this.#planDepartures();
  }

  /** The bookings that are active or about to be. */
  get closing(): Booking[] {
    return [...this.#closing];
  }

  /**
   * Whether a job that runs for so long must stay out of the booking's room, unless that is its own.
   * Its save would bring the departures forward, so a large job is kept out before the booking closes.
   */
  keepsOut(booking: Booking, { canYield, saveMiB }: JobTerms, lengthMs: number): boolean {
    const beginsInMs = this.#beginsInMs.get(booking) ?? Number.POSITIVE_INFINITY;
    return lengthMs > booking.startsInMs && (!canYield || beginsInMs - writeMsOf(saveMiB) <= MIN_RUN_MS);
  }

  /** What a booking's own jobs do not use of its room. */
  unusedOf({ name, parts, lent = [] }: Booking): NodeAmounts[] {
    return parts.map(({ node, cpus, memoryMiB }) => {
      const left = { node, cpus, memoryMiB, gpus: 0, parts: 0 };
      for (const { job, part } of this.#held.get(node) ?? [])
        if (this.termsOf(job.id).reservation === name) occupyRoom(left, part, 1);
      for (const part of lent) if (part.node === node) occupyRoom(left, part, 1);
      return { node, cpus: Math.max(0, left.cpus), memoryMiB: Math.max(0, left.memoryMiB), gpus: 0 };
    });
  }

  /** What a job could have of a room if no other job ran. */
  besideBookings(room: Room, terms: JobTerms, lengthMs: number): Room {
    return this.#sitesAgainst(room.node, terms, lengthMs).reduce(
      (least, { beside }) => within(least, beside),
      room,
    );
  }

  /** What a job may take of a free room now. */
  limit(room: Room, terms: JobTerms, lengthMs: number): Room {
    return this.#sitesAgainst(room.node, terms, lengthMs).reduce(
      (least, site) => within(least, this.#spareOf(site)),
      room,
    );
  }

  /** Counts a job that starts in this pass. */
  take(parts: readonly NodeAmounts[], terms: JobTerms, lengthMs: number): void {
    for (const part of parts)
      for (const site of this.#sitesAgainst(part.node, terms, lengthMs))
        occupyRoom(this.#spareOf(site), part, 1);
  }

  /** The closing booking whose room a running job would take, if this part of it moved to the part's node. */
  barring(id: number, part: NodeAmounts, leftMs: number): Booking | undefined {
    if (this.#closing.size === 0) return undefined;
    const site = this.#sitesAgainst(part.node, { ...this.#plannedTermsOf(id), canYield: true }, leftMs).find(
      (each) => this.#spareOf(each).cpus < part.cpus || this.#spareOf(each).memoryMiB < part.memoryMiB,
    );
    // A move that has begun is counted on its target already.
    return site && !this.#held.get(part.node)!.some(({ job }) => job.id === id) ? site.booking : undefined;
  }

  #sitesAgainst(node: string, terms: JobTerms, lengthMs: number): Site[] {
    return (this.#sites.get(node) ?? []).filter(
      ({ booking, owners }) => this.keepsOut(booking, terms, lengthMs) && !owners.has(terms.reservation),
    );
  }

  /** The parts of other jobs that may still be on the site's node at the start. */
  #overstaying({ booking, owners, beside }: Site): Held[] {
    return this.#held
      .get(beside.node)!
      .filter(({ job }) => job.leftMs > booking.startsInMs && !owners.has(this.termsOf(job.id).reservation));
  }

  #spareOf(site: Site): Room {
    if (site.spare) return site.spare;
    site.spare = { ...site.beside };
    for (const { job, part } of this.#overstaying(site))
      if (this.keepsOut(site.booking, this.#plannedTermsOf(job.id), job.leftMs))
        occupyRoom(site.spare, part, 1);
    return site.spare;
  }

  /** Of a running job, whose save the departures include already. */
  #plannedTermsOf(id: number): JobTerms {
    return { ...this.termsOf(id), saveMiB: 0 };
  }

  /** All saves share the pool, so they are scheduled backwards from the latest start, one after another. */
  #planDepartures(): void {
    const near = this.all
      .filter(({ startsInMs }) => startsInMs <= MAX_LEAD_MS)
      .sort((a, b) => a.startsInMs - b.startsInMs);
    const gone = new Set<RunningJob>();
    const inTheWay = near.map((booking) => ({ booking, jobs: this.#inTheWayOf(booking, gone) }));
    let beginsInMs = Number.POSITIVE_INFINITY;
    for (const { booking, jobs } of inTheWay.reverse()) {
      beginsInMs = Math.min(beginsInMs, booking.startsInMs - SAVE_MARGIN_MS);
      // The jobs that are quickest to save for their CPUs leave last, which keeps the most CPUs busy.
      const costOf = (job: RunningJob): number =>
        this.#saveMsOf(job) / job.parts.reduce((sum, { cpus }) => sum + cpus, 0);
      for (const job of jobs.sort((a, b) => costOf(a) - costOf(b))) {
        beginsInMs -= this.#saveMsOf(job);
        this.leavers.push({ id: job.id, booking, isDue: beginsInMs <= 0 });
      }
      this.#beginsInMs.set(booking, beginsInMs);
      if (beginsInMs <= MIN_RUN_MS) this.#closing.add(booking);
    }
  }

  #saveMsOf({ id }: RunningJob): number {
    return SAVE_FIXED_MS + writeMsOf(this.termsOf(id).saveMiB);
  }

  /** @param gone the jobs that leave for an earlier booking. It gets those that must leave for this one. */
  #inTheWayOf(booking: Booking, gone: Set<RunningJob>): RunningJob[] {
    const leaving: RunningJob[] = [];
    for (const site of booking.parts.flatMap(({ node }) => this.#sites.get(node) ?? [])) {
      if (site.booking !== booking) continue;
      const left = { ...site.beside };
      const stayersFirst = this.#overstaying(site).sort(
        ({ job: a }, { job: b }) =>
          this.termsOf(b.id).reluctance - this.termsOf(a.id).reluctance || a.id - b.id,
      );
      for (const { job, part } of stayersFirst) {
        if (gone.has(job)) continue;
        if (part.cpus <= Math.max(0, left.cpus) && part.memoryMiB <= Math.max(0, left.memoryMiB))
          occupyRoom(left, part, 1);
        else {
          gone.add(job);
          leaving.push(job);
        }
      }
    }
    return leaving;
  }
}

const writeMsOf = (saveMiB: number): number => (1_000 * saveMiB) / POOL_MIB_PER_SECOND;

function sitesOn(node: NodeOffer, booked: readonly { booking: Booking; part: NodeAmounts }[]): Site[] {
  return booked.map(({ booking }) => {
    const together = booked.filter(
      (other) =>
        other.booking.startsInMs <= booking.startsInMs && booking.startsInMs < other.booking.endsInMs,
    );
    const beside = { ...node, parts: 0 };
    for (const { part } of together) occupyRoom(beside, part, 1);
    return { booking, beside, owners: new Set(together.map((other) => other.booking.name)) };
  });
}

/** A booking counts as a job on the node, which keeps exclusive jobs off it. */
const within = (room: Room, limit: Room): Room => ({
  ...room,
  cpus: Math.min(room.cpus, limit.cpus),
  memoryMiB: Math.min(room.memoryMiB, limit.memoryMiB),
  parts: Math.max(room.parts, limit.parts),
});
