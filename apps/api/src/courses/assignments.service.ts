import { Readable } from 'node:stream';
import { AssignmentView, CollectionView, DrvsError, msg, SubmissionView } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { type ZipEntry, zipStream } from '../drvms/files/zip.js';
import type { Assignment } from '../gen/client.js';
import type { Actor } from '../platform/access/actor.js';
import { AuditService } from '../platform/audit/audit.service.js';
import { Database, type Transaction } from '../platform/database/database.js';
import { byReference } from '../platform/http/reference.js';
import { assignmentRepository } from './assignment.repository.js';
import type { CourseRow } from './course.repository.js';
import { AssignmentExtension, NewAssignment } from './course-requests.js';
import { requireReachable } from './course-terms.js';
import { CoursesService } from './courses.service.js';
import type { SubmittedEntry } from './deadline-loop.js';
import { feedbackViewOf, storedFeedback } from './feedback.js';
import { folderEntry, reportEntry, type SeatFolder } from './seat-folders.js';
import { findSeat, submissionSeats } from './submission-people.js';

const MAX_ASSIGNMENTS = 100;

/** Deadlines, and the copies that `DeadlineLoop` takes at them. */
@Injectable()
export class AssignmentsService {
  constructor(
    private readonly database: Database,
    private readonly courses: CoursesService,
    private readonly audit: AuditService,
  ) {}

  async list(actor: Actor, course: string): Promise<AssignmentView[]> {
    return viewsOf(this.database.unrestricted, await this.courses.find(actor, course, 'read'));
  }

  async create(
    actor: Actor,
    reference: string,
    { name, path, dueAt }: NewAssignment,
  ): Promise<AssignmentView> {
    const course = await this.courses.find(actor, reference, 'teach');
    requireReachable(course, path);
    return this.#change(actor, course, 'create', { name, path, dueAt }, async (tx) => {
      const others = await tx.assignment.findMany({ where: { courseId: course.id } });
      if (others.some((other) => other.name === name))
        throw new DrvsError('AlreadyExists', msg`the course has an assignment named ${name}`, {
          field: 'name',
        });
      if (others.length >= MAX_ASSIGNMENTS)
        throw new DrvsError('StateConflict', msg`a course has at most ${MAX_ASSIGNMENTS} assignments`);
      await assignmentRepository.create(tx, {
        courseId: course.id,
        name,
        path,
        dueAt: deadlineIn(course, dueAt),
      });
    });
  }

  /** A copy that was taken stays until the new deadline replaces it. One with feedback is replaced only if its person is named. */
  async extend(
    actor: Actor,
    reference: string,
    name: string,
    { dueAt, user }: AssignmentExtension,
  ): Promise<AssignmentView> {
    const { course, assignment } = await this.find(actor, reference, name, 'teach');
    const extendedTo = deadlineIn(course, dueAt);
    return this.#change(actor, course, 'extend', { name: assignment.name, dueAt, user }, async (tx) => {
      if (user === undefined) return assignmentRepository.setDeadline(tx, assignment.id, extendedTo);
      const { seat } = findSeat(await submissionSeats(tx, course, assignment), course.name, `user:${user}`);
      if (extendedTo < assignment.dueAt)
        throw new DrvsError(
          'InvalidInput',
          msg`an extension cannot end before ${assignment.dueAt.toISOString()}`,
          { field: 'dueAt' },
        );
      return assignmentRepository.putSubmission(tx, assignment.id, seat.id, { extendedTo, keptDueAt: null });
    });
  }

  /** With its copies. */
  async remove(actor: Actor, reference: string, name: string): Promise<void> {
    const { course, assignment } = await this.find(actor, reference, name, 'teach');
    await this.#change(actor, course, 'delete', { name: assignment.name }, (tx) =>
      assignmentRepository.remove(tx, assignment.id),
    );
  }

  async submissions(actor: Actor, reference: string, name: string): Promise<SubmissionView[]> {
    const { course, assignment } = await this.find(actor, reference, name, 'collect');
    return (await this.#seats(course, assignment)).map(({ view }) => view);
  }

  async archive(actor: Actor, reference: string, name: string): Promise<{ name: string; stream: Readable }> {
    const { course, assignment } = await this.find(actor, reference, name, 'collect');
    const root = `${course.name}-${assignment.name}`;
    await this.audit.record(actor, 'course.collect', `course/${course.name}`, course.tenantId, {
      assignment: assignment.name,
    });
    return { name: root, stream: zipStream(this.#entries(root, course, assignment)) };
  }

  async *#entries(root: string, course: CourseRow, assignment: Assignment): AsyncGenerator<ZipEntry> {
    const { submission, submittedFile } = this.database.unrestricted;
    const assignmentId = assignment.id;
    const seats = await this.#seats(course, assignment);
    yield folderEntry(root);
    for (const { id: seatId, folder } of seats) {
      yield folderEntry(`${root}/${folder}`);
      const copy = await submission.findFirst({ where: { assignmentId, seatId } });
      for (const { sha256, name, ...entry } of (copy?.entries ?? []) as SubmittedEntry[]) {
        const file = sha256
          ? await submittedFile.findFirstOrThrow({ where: { assignmentId, sha256 } })
          : undefined;
        yield { ...entry, name: `${root}/${folder}/${name}`, content: file?.content };
      }
    }
    yield reportEntry(
      root,
      seats,
      ({ view: { copy, dueAt, isPending } }) => ({
        ...copy,
        dueAt,
        outcome: isPending ? 'pending' : (copy?.outcome ?? 'missing'),
      }),
      ['late', 'dueAt', 'at'],
    );
  }

  async #seats(
    course: CourseRow,
    assignment: Assignment,
  ): Promise<(SeatFolder & { view: SubmissionView })[]> {
    const { unrestricted: tx } = this.database;
    const rows = await tx.submission.findMany({
      where: { assignmentId: assignment.id },
      omit: { entries: true },
    });
    const bySeat = new Map(rows.map((row) => [row.seatId, row]));
    return (await submissionSeats(tx, course, assignment)).map((seat) => {
      const { extendedTo, keptDueAt, takenFor, result = null, feedback } = bySeat.get(seat.id) ?? {};
      const dueAt =
        keptDueAt ?? (extendedTo && extendedTo > assignment.dueAt ? extendedTo : assignment.dueAt);
      const isPending = seat.drvmId !== null && !(takenFor && takenFor >= dueAt);
      const users = seat.people.map(({ user }) => user);
      return {
        ...seat,
        view: {
          folder: seat.folder,
          users,
          names: seat.people.map(({ user, displayName }) => displayName || user),
          dueAt: dueAt.toISOString(),
          isPending,
          copy: result as CollectionView | null,
          feedback: feedbackViewOf(storedFeedback(feedback)),
        },
      };
    });
  }

  async find(
    actor: Actor,
    reference: string,
    name: string,
    need: 'collect' | 'teach',
  ): Promise<{ course: CourseRow; assignment: Assignment }> {
    const course = await this.courses.find(actor, reference, need);
    const assignment = await this.database.unrestricted.assignment.findFirst({
      where: { courseId: course.id, ...byReference(name) },
    });
    if (assignment) return { course, assignment };
    throw new DrvsError('NotFound', msg`the course ${course.name} has no assignment ${name}`, {
      hint: msg`See \`drvs assignment list ${course.name}\`.`,
    });
  }

  #change(
    actor: Actor,
    course: CourseRow,
    verb: string,
    details: Record<string, string | undefined>,
    change: (tx: Transaction) => Promise<unknown>,
  ): Promise<AssignmentView> {
    return this.database.system(async (tx) => {
      await tx.$executeRaw`SELECT FROM course WHERE id = ${course.id}::uuid FOR NO KEY UPDATE`;
      await change(tx);
      await this.audit.append(
        tx,
        actor,
        `assignment.${verb}`,
        `course/${course.name}`,
        course.tenantId,
        details,
      );
      return (await viewsOf(tx, course)).find(({ name }) => name === details.name)!;
    });
  }
}

/** No copy can be taken of the past, and nobody can work after the course's end. */
function deadlineIn({ endsAt, name }: CourseRow, text: string): Date {
  const dueAt = new Date(text);
  if (dueAt <= new Date())
    throw new DrvsError('InvalidInput', 'the deadline must be in the future', { field: 'dueAt' });
  if (endsAt === null || dueAt <= endsAt) return dueAt;
  throw new DrvsError('InvalidInput', msg`the course ends before that, at ${endsAt.toISOString()}`, {
    field: 'dueAt',
    hint: msg`Extend it first: \`drvs course extend ${name} --by 7d\`.`,
  });
}

async function viewsOf(tx: Transaction, course: CourseRow): Promise<AssignmentView[]> {
  const rows = await tx.$queryRaw<(Omit<AssignmentView, 'dueAt'> & { dueAt: Date })[]>`
    SELECT a.id::text, a.name, a.path, a.due_at AS "dueAt", count(u.taken_for)::int AS copies,
      count(*) FILTER (WHERE (u.result ->> 'changed')::int > 0)::int AS changed
    FROM assignment a LEFT JOIN submission u ON u.assignment_id = a.id
    WHERE a.course_id = ${course.id}::uuid GROUP BY a.id ORDER BY a.due_at, a.name`;
  return rows.map((row) => ({ ...row, dueAt: row.dueAt.toISOString() }));
}
