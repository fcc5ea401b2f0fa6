import { type Assignment, Prisma } from '../gen/client.js';
import type { Transaction } from '../platform/database/database.js';

type SubmissionChange = Omit<Prisma.SubmissionCreateManyInput, 'assignmentId' | 'seatId'>;

/** The writes to the tables `assignment`, `submission` and `submitted_file`. The caller owns the transaction. */
export const assignmentRepository = {
  create: (tx: Transaction, data: Prisma.AssignmentCreateManyInput): Promise<Assignment> =>
    tx.assignment.create({ data }),

  setDeadline: (tx: Transaction, id: string, dueAt: Date): Promise<unknown> =>
    tx.assignment.update({ where: { id }, data: { dueAt } }),

  remove: (tx: Transaction, id: string): Promise<unknown> => tx.assignment.deleteMany({ where: { id } }),

  putSubmission: (
    tx: Transaction,
    assignmentId: string,
    seatId: string,
    change: SubmissionChange,
  ): Promise<unknown> =>
    tx.submission.upsert({
      where: { assignmentId_seatId: { assignmentId, seatId } },
      create: { assignmentId, seatId, ...change },
      update: change,
      select: { seatId: true },
    }),

  async addFile(tx: Transaction, assignmentId: string, sha256: string, content: Uint8Array): Promise<void> {
    if ((await tx.submittedFile.count({ where: { assignmentId, sha256 } })) > 0) return;
    await tx.$executeRaw`INSERT INTO submitted_file VALUES (${assignmentId}::uuid, ${sha256}, ${content}) ON CONFLICT DO NOTHING`;
  },
};
