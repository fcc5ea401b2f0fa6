/** What the end of a class means for the DRVMs that run on its loans. */
import type { Transaction } from '../../platform/database/database.js';

/** Students are warned this long before their class ends. */
const WARNING_MS = 10 * 60_000;

export const classEndRepository = {
  /** Records nothing outside a class. */
  noteActivity: (tx: Transaction, drvmId: string): Promise<unknown> =>
    tx.courseSeat.updateMany({
      where: { drvmId, drvm: { slices: { some: { classLoanId: { not: null } } } } },
      data: { activeAt: new Date() },
    }),

  /** @returns by DRVM, the end of the class that it runs in, if that is near or has passed */
  async near(tx: Transaction, nowMs: number, drvmId: string | null = null): Promise<Map<string, Date>> {
    const rows = await tx.$queryRaw<{ id: string; at: Date }[]>`
      SELECT s.drvm_id::text AS id, min(l.ends_at) AS at FROM class_loan l JOIN slice s ON s.class_loan_id = l.id
      WHERE l.ends_at <= ${new Date(nowMs + WARNING_MS)} AND (${drvmId}::uuid IS NULL OR s.drvm_id = ${drvmId}::uuid)
      GROUP BY s.drvm_id`;
    return new Map(rows.map(({ id, at }) => [id, at]));
  },
};
