import { createHash } from 'node:crypto';
import { posix } from 'node:path';
import type { Readable } from 'node:stream';
import {
  DrvsError,
  type FeedbackView,
  MAX_HAND_OUT_BYTES,
  MAX_HAND_OUT_FILES,
  type MarkView,
  msg,
  type ReceiptView,
} from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { type ZipEntry, zipStream } from '../drvms/files/zip.js';
import { refuseSuspended } from '../drvms/lifecycle/suspension.js';
import type { Prisma } from '../gen/client.js';
import type { Actor } from '../platform/access/actor.js';
import { AuditService } from '../platform/audit/audit.service.js';
import { Database, toJson } from '../platform/database/database.js';
import { personOf } from '../platform/grants/drvm-access.js';
import { assignmentRepository } from './assignment.repository.js';
import { AssignmentsService } from './assignments.service.js';
import { CoursesService } from './courses.service.js';
import { DrvmVisits } from './drvm-visits.js';
import { feedbackFolderOf, feedbackViewOf, type StoredFeedback, storedFeedback } from './feedback.js';
import { type HandOutRequest, requireDistinctPaths } from './hand-outs.service.js';
import { type HandedOutFile, isChangedIn, putFile } from './put-file.js';
import { findSeat, submissionSeats } from './submission-people.js';

const MAX_RECEIPTS = 200;
const DELIVERY_TIMEOUT_MS = 5 * 60_000;

type ReceiptRow = Omit<ReceiptView, 'dueAt' | 'feedback'> & { dueAt: Date; feedback: Prisma.JsonValue };

export interface NewFeedback {
  /** Undefined keeps the earlier one. */
  comment?: string;
  mark?: MarkView;
  removeMark?: boolean;
  files: HandOutRequest['files'];
}

/** The end of an assignment: the student's receipt, and what the teacher returns. */
@Injectable()
export class FeedbackService {
  constructor(
    private readonly database: Database,
    private readonly courses: CoursesService,
    private readonly assignments: AssignmentsService,
    private readonly visits: DrvmVisits,
    private readonly audit: AuditService,
  ) {}

  /** The caller's own, newest first. Nobody with whom their DRVM is shared sees them, and neither does a later teammate. */
  async receipts(actor: Actor): Promise<ReceiptView[]> {
    return (await this.#receipts(actor)).map((row) => ({
      ...row,
      dueAt: row.dueAt.toISOString(),
      feedback: feedbackViewOf(storedFeedback(row.feedback)),
    }));
  }

  /** The files that were returned to the caller's team, as a zip archive. */
  async attachments(actor: Actor, assignmentId: string): Promise<{ name: string; stream: Readable }> {
    const receipt = (await this.#receipts(actor)).find((each) => each.assignmentId === assignmentId);
    const attached = storedFeedback(receipt?.feedback)?.attached;
    if (!receipt || !attached)
      throw new DrvsError('NotFound', 'you have no returned files to download for this assignment', {
        hint: 'See `drvs assignment receipts`.',
      });
    const name = `${receipt.course}-${receipt.assignment}-feedback`;
    const { submittedFile } = this.database.unrestricted;
    async function* entries(files: NonNullable<StoredFeedback['attached']>): AsyncGenerator<ZipEntry> {
      for (const { path, sha256 } of files) {
        const { content } = await submittedFile.findFirstOrThrow({ where: { assignmentId, sha256 } });
        yield { name: `${name}/${path}`, kind: 'file', mode: 0o644, modifiedMs: Date.now(), content };
      }
    }
    return { name, stream: zipStream(entries(attached)) };
  }

  async #receipts(actor: Actor): Promise<ReceiptRow[]> {
    const person = await this.database.as(actor, personOf);
    return this.database.unrestricted.$queryRaw<ReceiptRow[]>`
      SELECT c.name AS course, a.name AS assignment, a.id::text AS "assignmentId", s.drvm_id::text AS "drvmId", due AS "dueAt",
        CASE WHEN w.has_feedback OR s.team IS NULL THEN u.feedback END AS feedback,
        CASE WHEN u.taken_for IS NOT NULL AND u.retry_at IS NULL THEN u.result END AS copy
      FROM course_member m JOIN course c ON c.id = m.course_id JOIN assignment a ON a.course_id = c.id
        LEFT JOIN submission_author w ON w.assignment_id = a.id AND w.user_id = m.user_id
        JOIN course_seat s ON s.id = coalesce(w.seat_id, m.seat_id)
        LEFT JOIN submission u ON u.assignment_id = a.id AND u.seat_id = s.id,
        coalesce(u.kept_due_at, greatest(a.due_at, u.extended_to)) AS due
      WHERE m.user_id = ${person}::uuid AND CASE WHEN u.taken_for IS NULL AND u.feedback IS NULL THEN due <= now()
        ELSE w.user_id IS NOT NULL OR s.team IS NULL END
      ORDER BY due DESC, a.name LIMIT ${MAX_RECEIPTS}`;
  }

  /**
   * @param recipient as for `findSeat`
   * @param read called once the actor is known to teach the course
   */
  async give(
    actor: Actor,
    reference: string,
    name: string,
    recipient: string,
    read: () => Promise<NewFeedback>,
  ): Promise<FeedbackView> {
    const { course, assignment } = await this.assignments.find(actor, reference, name, 'teach');
    const { unrestricted: tx } = this.database;
    const { seat, latecomer } = findSeat(
      await submissionSeats(tx, course, assignment),
      course.name,
      recipient,
    );
    if (latecomer)
      throw new DrvsError(
        'StateConflict',
        msg`${latecomer.user} joined the team after the deadline of ${assignment.name}`,
        {
          field: 'user',
          hint: msg`Extend their deadline first, or return the feedback to those who did the work: folder:${seat.folder}.`,
        },
      );
    const userIds = seat.people.map(({ userId }) => userId);
    const { comment, mark, removeMark, files } = await read();
    const where = { assignmentId: assignment.id, seatId: seat.id };
    const give = async (): Promise<FeedbackView> => {
      const before = storedFeedback(
        (await tx.submission.findFirst({ where, select: { feedback: true } }))?.feedback,
      );
      const feedback: StoredFeedback = {
        comment: before?.comment ?? '',
        mark: before?.mark,
        folder: feedbackFolderOf(assignment.name),
        returned: before?.returned ?? [],
        ...(before?.attached && { attached: before.attached }),
        by: actor.name,
        at: new Date().toISOString(),
      };
      const save = (): Promise<void> =>
        this.database.system(async (saving) => {
          await assignmentRepository.putSubmission(saving, assignment.id, seat.id, {
            feedback: toJson(feedback),
          });
          await assignmentRepository.recordRecipients(saving, where, userIds);
        });
      if (files.length > 0)
        await (seat.isTeam
          ? this.#attach(assignment.id, feedback, files)
          : this.#deliver(seat.drvmId, feedback, files, save));
      feedback.comment = comment ?? feedback.comment;
      feedback.mark = mark ?? (removeMark ? undefined : feedback.mark);
      await save();
      await this.audit.record(actor, 'assignment.feedback', `course/${course.name}`, course.tenantId, {
        assignment: assignment.name,
        folder: seat.folder,
        userIds,
        files: files.length,
        mark: feedback.mark,
      });
      return feedbackViewOf(feedback)!;
    };
    return this.courses.exclusively(course, give, `feedback/${assignment.id}/${seat.id}`);
  }

  /** Adds the files to `feedback.attached`, in place of earlier ones of their names. */
  async #attach(assignmentId: string, feedback: StoredFeedback, files: NewFeedback['files']): Promise<void> {
    const paths = files.map(({ path }) => path);
    const attached = (feedback.attached ?? []).filter(({ path }) => !paths.includes(path));
    requireDistinctPaths([...attached.map(({ path }) => path), ...paths]);
    requireWithinLimits(attached.length, files);
    for (const { path, content } of files) {
      const sha256 = createHash('sha256').update(content).digest('hex');
      await assignmentRepository.addFile(this.database.unrestricted, assignmentId, sha256, content);
      attached.push({ path, sha256 });
    }
    feedback.attached = attached;
  }

  /** Nothing is written if any file is in the way. @param save records `feedback.returned` after each file */
  async #deliver(
    drvmId: string | null,
    { folder, returned }: StoredFeedback,
    given: NewFeedback['files'],
    save: () => Promise<unknown>,
  ): Promise<void> {
    requireDistinctPaths(given.map(({ path }) => path));
    requireWithinLimits(returned.length, given);
    if (drvmId === null) {
      throw new DrvsError('StateConflict', 'this person has no DRVM that could take the files', {
        hint: 'Return only a comment, or import the roster again to give them one.',
      });
    }
    const files = given.map(({ path: name, mode, content }): HandedOutFile & { name: string } => {
      const version = { size: content.length, sha256: createHash('sha256').update(content).digest('hex') };
      const versions = [version, ...returned.filter(({ path }) => path === name)];
      return {
        ...version,
        name,
        path: posix.join(folder, name),
        mode: mode & 0o777,
        versions,
        content: async () => content,
      };
    });
    const deliver: Parameters<DrvmVisits['visit']>[2] = async (call, drvm) => {
      for (const file of files) if (await isChangedIn(call, file)) throw wouldOverwrite(file.path);
      for (const file of files) {
        // A suspended program can only continue with the files that it has open.
        if (await putFile(call, file, false, () => refuseSuspended(drvm))) throw wouldOverwrite(file.path);
        const { name: path, size, sha256 } = file;
        if (!returned.some((each) => each.path === path && each.sha256 === sha256))
          returned.push({ path, size, sha256 });
        await save();
      }
    };
    await this.visits.visit(drvmId, AbortSignal.timeout(DELIVERY_TIMEOUT_MS), deliver, 'write');
  }
}

const wouldOverwrite = (path: string): DrvsError =>
  new DrvsError('AlreadyExists', msg`${path} is the student's own file, or one that they have changed`, {
    field: 'files',
    hint: 'It was not touched. Give your file another name.',
  });

function requireWithinLimits(earlier: number, files: NewFeedback['files']): void {
  const bytes = files.reduce((sum, { content }) => sum + content.length, 0);
  if (earlier + files.length <= MAX_HAND_OUT_FILES && bytes <= MAX_HAND_OUT_BYTES) return;
  throw new DrvsError(
    'PayloadTooLarge',
    msg`the feedback to one person has at most ${MAX_HAND_OUT_FILES} files, and ${MAX_HAND_OUT_BYTES / 2 ** 20} MiB in one request`,
    { hint: 'Return fewer or smaller files.' },
  );
}
