/**
 * The table `class_loan`: what a queue's slice lends to the DRVMs of a course, on its node.
 *
 * The ledger keeps charging the lender, and a student's slice that runs on the loan stays released. So the room is never
 * free for another DRVM to take, and counts once against the department's quota.
 */
import { Injectable } from '@nestjs/common';
import { lockInventories } from '../../cluster/nodes/inventory.repository.js';
import { sliceRepository } from '../../cluster/slices/slice.repository.js';
import { Database, type Transaction } from '../../platform/database/database.js';
import { SpecPush } from '../specs/spec-push.js';

/** A lender that refuses the whole amount is asked for this many smaller ones. */
const MAX_HALVINGS = 3;

interface Size {
  cpuMilli: number;
  memoryMiB: number;
}

interface Parties {
  lenderSliceId: string;
  lenderDrvmId: string;
  nodeId: string;
  courseId: string;
}

/** What a class should have of one slice now. */
export interface ClassRoom extends Parties, Size {
  endsAt: Date;
  isLenderRunning: boolean;
  /** To all classes together. */
  lendable: Size;
}

/** Its size is what the lender's limit lacks. */
export interface ClassLoan extends Parties, Size {
  id: string;
  /** The end of its class. */
  endsAt: Date;
  /** What the lender has confirmed, and DRVMs may start on. */
  granted: Size;
  used: Size;
}

const NOTHING: Size = { cpuMilli: 0, memoryMiB: 0 };
const ANY_WORK = {
  name: 'class-loans-any',
  text: `SELECT FROM drvm WHERE request @? '$.reservations[*].courseId' UNION ALL SELECT FROM class_loan`,
};

const combine = (choose: (...amounts: number[]) => number, ...sizes: Size[]): Size => ({
  cpuMilli: choose(...sizes.map(({ cpuMilli }) => cpuMilli)),
  memoryMiB: choose(...sizes.map(({ memoryMiB }) => memoryMiB)),
});
const less = (...sizes: Size[]): Size =>
  combine((first, ...others) => others.reduce((left, each) => left - each, first), ...sizes);
const isWithin = (a: Size, b: Size): boolean => a.cpuMilli <= b.cpuMilli && a.memoryMiB <= b.memoryMiB;

/** @param drvmId only the loans to its course */
const readLoans = (tx: Transaction, drvmId: string | null = null): Promise<ClassLoan[]> => tx.$queryRaw`
  SELECT id::text, lender_slice_id::text AS "lenderSliceId", lender_drvm_id::text AS "lenderDrvmId",
    node_id::text AS "nodeId", course_id::text AS "courseId", cpu_milli AS "cpuMilli", memory_mib AS "memoryMiB",
    ends_at AS "endsAt",
    json_build_object('cpuMilli', granted_cpu_milli, 'memoryMiB', granted_memory_mib) AS granted,
    (SELECT json_build_object('cpuMilli', coalesce(sum(s.cpu_milli), 0), 'memoryMiB', coalesce(sum(s.memory_mib), 0))
      FROM slice s WHERE s.class_loan_id = l.id) AS used
  FROM class_loan l
  WHERE ${drvmId}::uuid IS NULL OR course_id IN (SELECT course_id FROM course_seat WHERE drvm_id = ${drvmId}::uuid)
  ORDER BY id`;

/**
 * Read it with the inventories locked.
 * @returns a function that finds the loan on a node that has room for one of the DRVM's slices
 */
export async function classLoanFinder(
  tx: Transaction,
  drvmId: string,
): Promise<(nodeId: string, slice: Size) => string | undefined> {
  const loans = await readLoans(tx, drvmId);
  return (nodeId, slice) =>
    loans.find((loan) => loan.nodeId === nodeId && isWithin(slice, less(loan.granted, loan.used)))?.id;
}

@Injectable()
export class ClassLoans {
  constructor(
    private readonly database: Database,
    private readonly specs: SpecPush,
  ) {}

  hasWork(): Promise<boolean> {
    return this.database.exists(ANY_WORK);
  }

  open(): Promise<ClassLoan[]> {
    return readLoans(this.database.unrestricted);
  }

  async isGrantedTo(courseId: string): Promise<boolean> {
    return (await this.open()).some((loan) => loan.courseId === courseId && loan.granted.memoryMiB > 0);
  }

  /** The lender shrinks first. Its agent refuses while tasks hold the memory, and the class then gets what is free of it. */
  async grow(room: ClassRoom): Promise<void> {
    const ofSlice = (await this.open()).filter(({ lenderSliceId }) => lenderSliceId === room.lenderSliceId);
    const own = ofSlice.find(({ courseId }) => courseId === room.courseId);
    const had = own?.granted ?? NOTHING;
    const lendable = less(room.lendable, ...ofSlice.filter((loan) => loan !== own));
    const missing = combine(Math.max, NOTHING, less(combine(Math.min, room, lendable), had));
    if (isWithin(missing, NOTHING)) return;
    for (let halvings = 0; halvings <= MAX_HALVINGS; halvings++) {
      const size = combine((base, more) => base + Math.ceil(more / 2 ** halvings), had, missing);
      await this.#write(room, size, had);
      if ((await this.#push(room)) || !room.isLenderRunning) return this.#write(room, size, size);
    }
    await this.#write(room, had, had);
    await this.#push(room);
  }

  /** Gives the lender back what is beyond `wanted`, as far as no DRVM runs on it. */
  async shrink(loan: ClassLoan, wanted: Size = NOTHING): Promise<void> {
    if (isWithin(loan, wanted)) return;
    const granted = combine(Math.min, loan.granted, wanted);
    const isSettled =
      isWithin(loan.granted, granted) && isWithin(loan, combine(Math.max, granted, loan.used));
    if (isSettled) return;
    await this.#write(loan, granted, granted);
    await this.#push(loan);
  }

  async setEnd({ id }: ClassLoan, endsAt: Date): Promise<void> {
    await this.database.unrestricted
      .$executeRaw`UPDATE class_loan SET ends_at = ${endsAt} WHERE id = ${id}::uuid`;
  }

  /** The loan never falls below what runs on it, and ends when that is nothing. */
  #write(parties: ClassRoom | ClassLoan, wanted: Size, granted: Size): Promise<void> {
    const { lenderSliceId, lenderDrvmId, nodeId, courseId, endsAt } = parties;
    return this.database.system(async (tx) => {
      await lockInventories(tx, [nodeId]);
      const before = (await readLoans(tx)).find(
        (loan) => loan.lenderSliceId === lenderSliceId && loan.courseId === courseId,
      );
      const size = combine(Math.max, wanted, before?.used ?? NOTHING);
      if (size.memoryMiB === 0)
        await tx.$executeRaw`DELETE FROM class_loan WHERE lender_slice_id = ${lenderSliceId}::uuid AND course_id = ${courseId}::uuid`;
      else
        await tx.$executeRaw`
          INSERT INTO class_loan (lender_slice_id, lender_drvm_id, node_id, course_id, cpu_milli, memory_mib, granted_cpu_milli, granted_memory_mib, ends_at)
          VALUES (${lenderSliceId}::uuid, ${lenderDrvmId}::uuid, ${nodeId}::uuid, ${courseId}::uuid, ${size.cpuMilli}, ${size.memoryMiB}, ${granted.cpuMilli}, ${granted.memoryMiB}, ${endsAt})
          ON CONFLICT (lender_slice_id, course_id) DO UPDATE SET cpu_milli = excluded.cpu_milli, memory_mib = excluded.memory_mib,
            granted_cpu_milli = excluded.granted_cpu_milli, granted_memory_mib = excluded.granted_memory_mib`;
      if (!before || !isWithin(before, size) || !isWithin(size, before))
        await sliceRepository.applyJobLoans(tx, lenderSliceId);
    });
  }

  #push({ lenderDrvmId, nodeId }: Parties): Promise<boolean> {
    return this.specs.push(lenderDrvmId, nodeId);
  }
}
