/** The table `job_loan`, and the limits of slices that follow from it. A slice shrinks before another grows by its memory. */

import { Injectable } from '@nestjs/common';
import { lockInventories } from '../../cluster/nodes/inventory.repository.js';
import { sliceRepository } from '../../cluster/slices/slice.repository.js';
import { Database, type Transaction } from '../../platform/database/database.js';
import { CAPACITY_EXCEEDED, sqlState } from '../../platform/database/sql-state.js';
import { SpecPush } from '../specs/spec-push.js';

export interface LoanSlice {
  id: string;
  drvmId: string;
  nodeId: string;
  node: string;
  /** Of its department. */
  weight: number;
  /** Null unless its DRVM offers its idle room. */
  recallSeconds: number | null;
  /** Its DRVM has waiting jobs, and may borrow. */
  wantsMore: boolean;
  /** Its tasks may exist. */
  mayRun: boolean;
  /** It runs, and no operation is about to change it. */
  isSteady: boolean;
}

export interface Loan {
  id: string;
  lenderSliceId: string;
  lenderDrvmId: string;
  borrowerSliceId: string;
  borrowerDrvmId: string;
  job: number;
  cpus: number;
  memoryMiB: number;
  hasStarted: boolean;
  /** Until the deadline of its recall. */
  dueInMs: number | null;
}

export interface LoanPart {
  lender: LoanSlice;
  borrower: LoanSlice;
  cpus: number;
  cpuMilli: number;
  memoryMiB: number;
}

const OFFERS = `d.request -> 'jobPolicy' ? 'recallSeconds'`;
const ANY_WORK = {
  name: 'job-loans-any',
  text: `SELECT FROM drvm d WHERE ${OFFERS} UNION ALL SELECT FROM job_loan WHERE ended_at IS NULL`,
};
const SLICES = {
  name: 'job-loans-slices',
  text: `SELECT s.id::text, s.drvm_id::text AS "drvmId", s.node_id::text AS "nodeId", n.name AS node, t.weight,
      (d.request -> 'jobPolicy' ->> 'recallSeconds')::int AS "recallSeconds",
      NOT d.is_private AND EXISTS (SELECT FROM slice p WHERE p.drvm_id = d.id AND p.waiting_jobs > 0) AS "wantsMore",
      d.state <> 'stopped' AND s.container_state NOT IN ('absent', 'parked') AS "mayRun",
      n.wanted_state = 'active' AND s.container_state = 'running' AND d.wanted_state = 'running' AND d.suspended_at IS NULL
        AND NOT (s.leaving OR s.retiring)
        AND NOT EXISTS (SELECT FROM slice_change c WHERE c.drvm_id = d.id AND c.ended_at IS NULL)
        AND NOT EXISTS (SELECT FROM operation o WHERE o.drvm_id = d.id AND o.state IN ('queued', 'running') AND o.kind LIKE 'drvm.%')
        AS "isSteady"
    FROM slice s JOIN drvm d ON d.id = s.drvm_id JOIN node n ON n.id = s.node_id JOIN tenant t ON t.id = s.tenant_id
    WHERE d.dvos = 'linux' AND (${OFFERS} OR s.loans IS NOT NULL OR d.id IN (SELECT drvm_id FROM slice WHERE waiting_jobs > 0)
      OR s.id IN (SELECT borrower_slice_id FROM job_loan WHERE ended_at IS NULL))`,
};
const OPEN = {
  name: 'job-loans-open',
  text: `SELECT id::text, lender_slice_id::text AS "lenderSliceId", lender_drvm_id::text AS "lenderDrvmId",
      borrower_slice_id::text AS "borrowerSliceId", borrower_drvm_id::text AS "borrowerDrvmId", job, cpus,
      memory_mib AS "memoryMiB", started_at IS NOT NULL AS "hasStarted",
      (extract(epoch FROM due_at - now()) * 1000)::float8 AS "dueInMs"
    FROM job_loan WHERE ended_at IS NULL`,
};

/** Ends what a DRVM lends and borrows, at once. The nodes get their new limits with their next reports. */
export async function endLoansOf(tx: Transaction, drvmId: string): Promise<void> {
  const ended = await tx.$queryRaw<{ borrower: string; lender: string }[]>`
    UPDATE job_loan SET ended_at = now() WHERE ended_at IS NULL AND ${drvmId}::uuid IN (lender_drvm_id, borrower_drvm_id)
    RETURNING borrower_slice_id::text AS borrower, lender_slice_id::text AS lender`;
  for (const side of ['borrower', 'lender'] as const)
    for (const loan of ended) await sliceRepository.applyJobLoans(tx, loan[side]);
}

@Injectable()
export class LoanLedger {
  constructor(
    private readonly database: Database,
    private readonly specs: SpecPush,
  ) {}

  hasWork(): Promise<boolean> {
    return this.database.exists(ANY_WORK);
  }

  /** Those that lend, borrow, or may do so. */
  slices(): Promise<LoanSlice[]> {
    return this.database.readSystem(SLICES, []);
  }

  open(): Promise<Loan[]> {
    return this.database.readSystem(OPEN, []);
  }

  /** Gives a job all of its parts or none. A lender's agent refuses if its tasks have taken the memory meanwhile. */
  async grant(job: number, parts: readonly LoanPart[]): Promise<void> {
    const [lenders, borrowers] = [parts.map(({ lender }) => lender), parts.map(({ borrower }) => borrower)];
    const ids = await this.#change(lenders, async (tx) => {
      const added: string[] = [];
      for (const { lender, borrower, cpus, cpuMilli, memoryMiB } of parts) {
        const [row] = await tx.$queryRaw<{ id: string }[]>`
          INSERT INTO job_loan (lender_slice_id, lender_drvm_id, borrower_slice_id, borrower_drvm_id, job, cpus, cpu_milli, memory_mib, recall_seconds)
          VALUES (${lender.id}::uuid, ${lender.drvmId}::uuid, ${borrower.id}::uuid, ${borrower.drvmId}::uuid, ${job}, ${cpus}, ${cpuMilli}, ${memoryMiB}, ${lender.recallSeconds})
          RETURNING id::text`;
        added.push(row!.id);
      }
      return added;
    });
    // The next round ends a loan that has not started.
    if (!(await this.specs.pushAll(lenders))) return;
    try {
      await this.#change(
        borrowers,
        (tx) => tx.$executeRaw`UPDATE job_loan SET started_at = now() WHERE id = ANY(${ids}::uuid[])`,
      );
    } catch (error) {
      if (sqlState(error) === CAPACITY_EXCEEDED) return;
      throw error;
    }
    await this.specs.pushAll(borrowers);
  }

  /** Sets their deadline, which for a job with several lenders is the earliest. */
  async recall(loans: readonly Loan[]): Promise<void> {
    const ids = loans.map(({ id }) => id);
    await this.database.unrestricted.$executeRaw`
      UPDATE job_loan SET due_at = now() + interval '1 second' * (SELECT min(recall_seconds) FROM job_loan WHERE id = ANY(${ids}::uuid[]))
      WHERE id = ANY(${ids}::uuid[]) AND due_at IS NULL`;
  }

  /** The borrower's agent kills what still runs on these loans, even if its container does not respond. */
  async end(loans: readonly Loan[], slices: ReadonlyMap<string, LoanSlice>): Promise<void> {
    const sideOf = (side: 'lenderSliceId' | 'borrowerSliceId'): LoanSlice[] => [
      ...new Set(loans.flatMap((loan) => slices.get(loan[side]) ?? [])),
    ];
    const [borrowers, lenders] = [sideOf('borrowerSliceId'), sideOf('lenderSliceId')];
    await this.#change(
      [...borrowers, ...lenders],
      (tx) =>
        tx.$executeRaw`UPDATE job_loan SET ended_at = now() WHERE id = ANY(${loans.map(({ id }) => id)}::uuid[])`,
    );
    await this.specs.pushAll(borrowers);
    await this.specs.pushAll(lenders);
  }

  /** Changes loans, and then derives the columns of these slices from them, in this order. */
  #change<T>(slices: readonly LoanSlice[], change: (tx: Transaction) => Promise<T>): Promise<T> {
    return this.database.system(async (tx) => {
      const nodeIds = slices.map(({ nodeId }) => nodeId);
      await lockInventories(tx, nodeIds);
      const result = await change(tx);
      for (const { id } of slices) await sliceRepository.applyJobLoans(tx, id);
      return result;
    });
  }
}
