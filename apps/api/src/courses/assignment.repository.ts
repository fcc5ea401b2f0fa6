import { type Assignment, Prisma } from '../gen/client.js';
import type { Transaction } from '../platform/database/database.js';

type SubmissionChange = Omit<Prisma.SubmissionCreateManyInput, 'assignmentId' | 'seatId'>;

/** The writes to the tables `assignment`, `submission`, `submission_author` and `submitted_file`. The caller owns the transaction. */
export const assignmentRepository = {
  create: (tx: Transaction, data: Prisma.AssignmentCreateManyInput): Promise<Assignment> =>
    tx.assignment.create({ data }),

  /** A final copy that has got feedback keeps its deadline, so that no later copy replaces it. */
  async setDeadline(tx: Transaction, id: string, dueAt: Date): Promise<void> {
    await tx.$executeRaw`UPDATE submission u SET kept_due_at = u.taken_for FROM assignment a
      WHERE a.id = ${id}::uuid AND u.assignment_id = a.id AND u.taken_for >= greatest(a.due_at, u.extended_to)
        AND u.feedback ->> 'at' >= u.result ->> 'at'`;
    await tx.assignment.update({ where: { id }, data: { dueAt } });
  },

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

  /** Records a seat's members at its deadline. An author of another seat moves only if the assignment was reopened before any feedback. */
  recordAuthors: (tx: Transaction, assignmentId: string, seatId: string): Promise<unknown> => tx.$executeRaw`
    INSERT INTO submission_author AS w (assignment_id, user_id, seat_id)
    SELECT a.id, m.user_id, m.seat_id FROM assignment a, course_member m
    WHERE a.id = ${assignmentId}::uuid AND m.seat_id = ${seatId}::uuid
    ON CONFLICT (assignment_id, user_id) DO UPDATE SET seat_id = excluded.seat_id, recorded_at = now()
    WHERE NOT w.has_feedback AND w.recorded_at < (SELECT due_at FROM assignment WHERE id = w.assignment_id)`,

  /** Makes these users authors of the seat's submission, and shows its feedback to all its authors. */
  async recordRecipients(
    tx: Transaction,
    submission: { assignmentId: string; seatId: string },
    userIds: readonly string[],
  ): Promise<void> {
    const data = userIds.map((userId) => ({ ...submission, userId }));
    await tx.submissionAuthor.createMany({ data, skipDuplicates: true });
    await tx.submissionAuthor.updateMany({ where: submission, data: { hasFeedback: true } });
  },

  async addFile(tx: Transaction, assignmentId: string, sha256: string, content: Uint8Array): Promise<void> {
    if ((await tx.submittedFile.count({ where: { assignmentId, sha256 } })) > 0) return;
    await tx.$executeRaw`INSERT INTO submitted_file VALUES (${assignmentId}::uuid, ${sha256}, ${content}) ON CONFLICT DO NOTHING`;
  },
};
