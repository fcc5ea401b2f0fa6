/**
 * Holds the classes of courses' reservations. One API process does this, and each round starts from the database.
 *
 * The queue empties the room by itself. Shortly before the hour its slices lend that room to the course, and the
 * students' DRVMs start on it. Afterwards each goes on in room of its own if there is any, or is suspended
 * once its student has stopped working.
 */
import { type AdvanceReservation, capabilitiesOf, DrvsError } from '@drvs/contracts';
import { Deadline } from '@drvs/drvmm-core/async';
import { nextOccurrenceOf } from '@drvs/policy';
import { Injectable, Logger } from '@nestjs/common';
import { DrvmCommandsService } from '../../drvms/lifecycle/drvm-commands.service.js';
import { claimOwnRoom } from '../../drvms/lifecycle/room-to-start.js';
import { type ClassLoan, ClassLoans, type ClassRoom } from '../../drvms/slice-changes/class-loans.js';
import { SYSTEM } from '../../platform/access/actor.js';
import { LedgerSession } from '../../platform/background-jobs/ledger-session.js';
import { Recurring } from '../../platform/background-jobs/recurring.js';
import { RecurringService } from '../../platform/background-jobs/recurring-service.js';
import { Database } from '../../platform/database/database.js';
import { dismissalOf } from './class-overtime.js';
import { offerToClasses, seatedIn } from './reservation-rooms.js';
import { readReservingDrvms } from './room-upkeep.js';

const LOCK = 'drvs.class-hours';
const ROUND_MS = 2_000;
/** The DRVMs start this long before the hour. The queue aims to have its jobs saved a minute earlier. */
const EARLY_MS = 60_000;
/** A suspension that fails freezes its DRVM for a while, so it is not repeated sooner. */
const SUSPEND_AGAIN_MS = 300_000;
const START_AGAIN_MS = 10_000;
/** Refusals that pass by themselves. */
const EXPECTED = ['OperationUnderWay', 'StateConflict', 'InsufficientResources', 'QuotaExceeded', 'NotFound'];

/** A reservation's occurrence that has begun, or is about to. */
interface Opening {
  readonly lenderDrvmId: string;
  readonly reservation: AdvanceReservation;
  readonly opensAt: number;
  readonly endsAt: number;
}

const keyOf = ({ lenderSliceId, courseId }: ClassRoom | ClassLoan): string => `${lenderSliceId} ${courseId}`;

@Injectable()
export class ClassHours extends RecurringService {
  readonly #logger = new Logger('ClassHours');
  protected readonly rounds = new Recurring(ROUND_MS, () => this.#round(), this.#logger);
  /** By command and DRVM. */
  readonly #retries = new Map<string, Deadline>();

  constructor(
    private readonly database: Database,
    private readonly session: LedgerSession,
    private readonly loans: ClassLoans,
    private readonly commands: DrvmCommandsService,
  ) {
    super();
  }

  override async stop(): Promise<void> {
    await super.stop();
    await this.session.unlock(LOCK);
  }

  async #round(): Promise<void> {
    if (!(await this.loans.hasWork()) || !(await this.session.lead(LOCK))) return;
    for (const [key, retry] of this.#retries) if (retry.hasPassed) this.#retries.delete(key);
    const openings = await this.#openNow();
    const classes = openings.filter(({ reservation }) => reservation.courseId !== undefined);
    const wanted = await this.#roomsOf(classes);
    // What shrinks comes first, since the next class may need the same room.
    for (const loan of await this.loans.open()) {
      await this.loans.shrink(loan, wanted.get(keyOf(loan)));
      await this.#review(loan, openings);
    }
    await Promise.all(
      Map.groupBy(wanted.values(), ({ lenderSliceId }) => lenderSliceId)
        .values()
        .map(async (rooms) => {
          for (const room of rooms) await this.loans.grow(room);
        }),
    );
    for (const each of classes.filter(({ reservation }) => reservation.drvmCount === undefined))
      await this.#startDrvms(each);
  }

  async #openNow(): Promise<Opening[]> {
    const now = Date.now();
    return (await readReservingDrvms(this.database.unrestricted)).flatMap(({ id, reservations }) =>
      reservations.flatMap((reservation) => {
        const next = nextOccurrenceOf(reservation, now);
        if (next === undefined || next.startsAt - EARLY_MS > now) return [];
        return {
          lenderDrvmId: id,
          reservation,
          opensAt: Math.max(next.startsAt - EARLY_MS, reservation.since),
          endsAt: next.endsAt,
        };
      }),
    );
  }

  /** A slice that has released its resources has nothing to lend. */
  async #roomsOf(classes: readonly Opening[]): Promise<Map<string, ClassRoom>> {
    const wanted = new Map<string, ClassRoom>();
    for (const { lenderDrvmId, reservation, endsAt } of classes) {
      const slices = await this.database.unrestricted.slice.findMany({
        where: { drvmId: lenderDrvmId, isReleased: false, leaving: false, parking: null },
        include: { node: { select: { name: true } }, drvm: { select: { wantedState: true } } },
      });
      for (const { node, cpuMilli = 0, memoryMiB = 0 } of reservation.rooms) {
        const slice = slices.find((each) => each.node.name === node);
        if (slice === undefined) continue;
        const room = {
          lenderSliceId: slice.id,
          lenderDrvmId,
          nodeId: slice.nodeId,
          courseId: reservation.courseId!,
          endsAt: new Date(endsAt),
          isLenderRunning: slice.drvm.wantedState === 'running',
          lendable: offerToClasses(slice),
          cpuMilli: 0,
          memoryMiB: 0,
        };
        const sum = wanted.getOrInsert(keyOf(room), room);
        sum.cpuMilli = Math.min(sum.lendable.cpuMilli, sum.cpuMilli + cpuMilli);
        sum.memoryMiB = Math.min(sum.lendable.memoryMiB, sum.memoryMiB + memoryMiB);
      }
    }
    return wanted;
  }

  /** Each DRVM is started once, so that a student can stop theirs. */
  async #startDrvms({ reservation, opensAt }: Opening): Promise<void> {
    const { unrestricted } = this.database;
    if (!(await this.loans.isGrantedTo(reservation.courseId!))) return;
    const isDecided = {
      kind: { in: ['drvm.start', 'drvm.stop', 'drvm.suspend'] },
      createdAt: { gte: new Date(opensAt) },
    };
    const seats = await unrestricted.courseSeat.findMany({
      where: {
        ...seatedIn([reservation.courseId!], Date.now()),
        drvm: { state: 'stopped', isReleased: true, operations: { none: isDecided } },
      },
    });
    for (const { drvmId } of seats)
      await this.#attempt(`start ${drvmId}`, START_AGAIN_MS, () =>
        this.commands.startForUse(SYSTEM, drvmId!),
      );
  }

  /** During its class, DRVMs stay on a loan for as long as the lender holds that room, also on a node that is cordoned. */
  async #review(loan: ClassLoan, openings: readonly Opening[]): Promise<void> {
    const own = openings.filter(({ reservation }) => reservation.courseId === loan.courseId);
    // A class also ends when its reservation is removed or changed.
    const endsAt =
      own.length > 0
        ? Math.max(...own.map((each) => each.endsAt))
        : Math.min(loan.endsAt.getTime(), Date.now());
    if (endsAt !== loan.endsAt.getTime()) await this.loans.setEnd(loan, new Date(endsAt));
    const lender = await this.database.unrestricted.slice.findFirst({
      where: { id: loan.lenderSliceId, isReleased: false },
      include: { node: { select: { name: true } } },
    });
    if (lender === null || loan.used.memoryMiB > offerToClasses(lender).memoryMiB)
      return this.#dismiss(loan, null);
    if (own.length > 0) return;
    // A reservation that was open before the end has room of its own.
    const isFollowed = openings.some(
      ({ lenderDrvmId, reservation, opensAt }) =>
        lenderDrvmId === loan.lenderDrvmId &&
        opensAt >= endsAt - EARLY_MS &&
        reservation.rooms.some(({ node }) => node === lender.node.name),
    );
    await this.#dismiss(loan, isFollowed ? null : new Date(endsAt));
  }

  /**
   * Takes the students' DRVMs off a loan.
   * @param endedAt the class's end; null if the room is needed at once
   */
  async #dismiss(loan: ClassLoan, endedAt: Date | null): Promise<void> {
    const borrowers = await this.database.unrestricted.drvm.findMany({
      where: { slices: { some: { classLoanId: loan.id } }, wantedState: 'running' },
      select: {
        id: true,
        dvos: true,
        seat: { select: { activeAt: true } },
        slices: { select: { processes: true } },
      },
    });
    for (const { id, dvos, seat, slices } of borrowers) {
      if (await this.database.system((tx) => claimOwnRoom(tx, id))) continue;
      const borrower = {
        activeAt: seat?.activeAt ?? null,
        canSuspend: capabilitiesOf(dvos).suspension,
        hasPrograms: slices.some(({ processes }) => processes > 0),
      };
      const action = dismissalOf(borrower, endedAt, Date.now());
      if (action !== 'wait')
        await this.#attempt(`end ${id}`, SUSPEND_AGAIN_MS, () => this.commands[action](SYSTEM, id, null));
    }
  }

  /** One DRVM's refusal must not hold up the others. */
  async #attempt(key: string, againMs: number, command: () => Promise<unknown>): Promise<void> {
    if (this.#retries.has(key)) return;
    try {
      await command();
    } catch (error) {
      const { code, message } = DrvsError.from(error);
      if (code === 'OperationUnderWay') return;
      if (!EXPECTED.includes(code)) this.#logger.warn(`${key}: ${message}`);
    }
    this.#retries.set(key, new Deadline(againMs));
  }
}
