import { createHash } from 'node:crypto';
import { type CollectionView, DrvsError, DvosKind, hasOfflineFiles, msg, textFields } from '@drvs/contracts';
import { Deadline, forEachConcurrently } from '@drvs/drvmm-core/async';
import { Injectable, Logger } from '@nestjs/common';
import { LedgerSession } from '../platform/background-jobs/ledger-session.js';
import { Recurring } from '../platform/background-jobs/recurring.js';
import { RecurringService } from '../platform/background-jobs/recurring-service.js';
import { Database, type Transaction, toJson } from '../platform/database/database.js';
import { assignmentRepository } from './assignment.repository.js';
import { type Call, contentOf, DrvmVisits, isFileChanged, statOf, VISITS_AT_ONCE } from './drvm-visits.js';
import { handedOutVersions, type WorkEntry, WorkFolder } from './work-folder.js';

const CHECK_EVERY_MS = 1_000;
const RETRY_AFTER_MS = 30_000;
/** Of DRVMs that need no container to be read. */
const COPIES_AT_ONCE = 8;
const OFFLINE_KINDS = DvosKind.options.filter(hasOfflineFiles);
const MIB = 1_048_576;
/** Of one person's copy, which is kept in the database. */
const LIMITS = { entries: 5_000, bytes: 128 * MIB, fileBytes: 32 * MIB };
const RECENT_DEADLINES = {
  name: 'recent-deadlines',
  text: `SELECT 1 FROM (SELECT due_at FROM assignment UNION ALL SELECT extended_to FROM submission) AS deadlines
    WHERE due_at BETWEEN now() - interval '1 minute' AND now()`,
};

/** An entry of a stored copy; a directory has no `sha256`. */
export type SubmittedEntry = Pick<WorkEntry, 'name' | 'kind' | 'mode' | 'modifiedMs'> & { sha256?: string };

interface Due {
  assignmentId: string;
  seatId: string;
  courseId: string;
  drvmId: string;
  path: string;
  dueAt: Date;
  needsContainer: boolean;
  /** The DRVM was created after the deadline. */
  isNewer: boolean;
  hasCopy: boolean;
}

/** Copies each person's folder at their deadline. Running DRVMs come first, because only those can still change. */
@Injectable()
export class DeadlineLoop extends RecurringService {
  /** Until then, the seats of old assignments are not searched again. */
  #sweep: Deadline | undefined;
  protected readonly rounds = new Recurring(
    CHECK_EVERY_MS,
    (signal) => this.#round(signal),
    new Logger('Courses'),
  );

  constructor(
    private readonly database: Database,
    private readonly session: LedgerSession,
    private readonly visits: DrvmVisits,
  ) {
    super();
  }

  async #round(stop: AbortSignal): Promise<void> {
    if (this.#sweep?.hasPassed === false && !(await this.database.exists(RECENT_DEADLINES))) return;
    this.#sweep = new Deadline(RETRY_AFTER_MS);
    const copy = async (signal: AbortSignal): Promise<void> => {
      const due = await this.#due();
      const quick = due.filter(({ needsContainer }) => !needsContainer);
      // The slow ones go a few at a time, so that they delay no other deadline for long.
      const next = quick.length > 0 ? quick : due.slice(0, VISITS_AT_ONCE);
      await forEachConcurrently(COPIES_AT_ONCE, next, (each) => this.#copy(each, signal));
    };
    while ((await this.#due()).length > 0 && (await this.session.alone('deadlines', copy, stop)));
  }

  #due(): Promise<Due[]> {
    return this.database.unrestricted.$queryRaw<Due[]>`
      SELECT a.id::text AS "assignmentId", s.id::text AS "seatId", a.course_id::text AS "courseId", d.id::text AS "drvmId",
        a.path, due AS "dueAt", d.wanted_state = 'stopped' AND d.dvos <> ALL(${OFFLINE_KINDS}) AS "needsContainer",
        d.created_at > due AS "isNewer", u.taken_for IS NOT NULL AND u.retry_at IS NULL AS "hasCopy"
      FROM assignment a JOIN course_seat s USING (course_id) JOIN drvm d ON d.id = s.drvm_id
        LEFT JOIN submission u ON u.assignment_id = a.id AND u.seat_id = s.id, coalesce(u.kept_due_at, greatest(a.due_at, u.extended_to)) AS due
      WHERE due <= now() AND coalesce(u.taken_for < due, true) AND coalesce(u.retry_at <= now(), true)
      ORDER BY u.retry_at NULLS FIRST, d.wanted_state = 'stopped' LIMIT 200`;
  }

  /** One that fails is tried again. An earlier copy stays until then. */
  async #copy(
    { assignmentId, seatId, courseId, drvmId, path, dueAt, isNewer, hasCopy }: Due,
    signal: AbortSignal,
  ): Promise<void> {
    const { unrestricted: tx } = this.database;
    const folder = new WorkFolder(
      path,
      await handedOutVersions(tx, courseId),
      LIMITS.entries,
      dueAt.getTime(),
    );
    let entries: SubmittedEntry[] = [];
    try {
      await assignmentRepository.recordAuthors(tx, assignmentId, seatId);
      await this.visits.visit(drvmId, signal, async (call) => {
        entries = await store(tx, assignmentId, folder, call);
      });
      const result = folder.result();
      // A late joiner has the hand-outs or not yet, and neither is work. A restored DRVM may have work.
      const isUntouched = isNewer && result.changed === 0 && folder.problems.length === 0;
      const copy = isUntouched
        ? { result: toJson(lateJoinerResult(result)), entries: [] }
        : { result: toJson(result), entries };
      await assignmentRepository.putSubmission(tx, assignmentId, seatId, {
        takenFor: dueAt,
        retryAt: null,
        ...(!(isUntouched && hasCopy) && copy),
      });
    } catch (error) {
      signal.throwIfAborted();
      folder.fail(error);
      const result = toJson({ ...folder.result(), outcome: 'failed', files: 0, changed: 0 });
      await assignmentRepository.putSubmission(tx, assignmentId, seatId, {
        retryAt: new Date(Date.now() + RETRY_AFTER_MS),
        result,
      });
    }
  }
}

function lateJoinerResult(result: CollectionView): CollectionView {
  const detail = msg`the DRVM was created after the deadline, and ${result.path} has no work`;
  return { ...result, outcome: 'missing', files: 0, late: 0, ...textFields('detail', detail) };
}

/** Large files come last, the smallest first, so that data cannot push the work out. */
async function store(
  tx: Transaction,
  assignmentId: string,
  folder: WorkFolder,
  call: Call,
): Promise<SubmittedEntry[]> {
  const entries: SubmittedEntry[] = [];
  const large: WorkEntry[] = [];
  let bytes = 0;
  const keep = async (entry: WorkEntry): Promise<unknown> => {
    const { kind, mode, modifiedMs, size, path } = entry;
    const name = entry.name.toWellFormed();
    if (kind === 'directory') return entries.push({ name, kind, mode, modifiedMs });
    const room = Math.min(LIMITS.fileBytes, LIMITS.bytes - bytes);
    const content = size > room ? null : (entry.inline ?? (await contentOf(call, path, room)));
    if (content === null)
      return folder.problems.unshift(
        msg`${name} was left out: a copy holds ${LIMITS.bytes / MIB} MiB, and ${LIMITS.fileBytes / MIB} MiB of one file`,
      );
    bytes += content.length;
    const isRewritten =
      !entry.inline && Math.abs(Date.parse((await statOf(call, path))?.modifiedAt ?? '') - modifiedMs) > 1;
    const sha256 = createHash('sha256').update(content).digest('hex');
    await assignmentRepository.addFile(tx, assignmentId, sha256, content);
    folder.count({ ...entry, isLate: entry.isLate || isRewritten }, sha256);
    return entries.push({ name, kind, mode, modifiedMs, sha256 });
  };
  for await (const entry of folder.entries(call)) {
    if (entry.kind === 'file' && entry.inline === null) large.push(entry);
    else await keep(entry);
  }
  for (const entry of large.sort(
    (a, b) => Number(!!a.isDoubtful) - Number(!!b.isDoubtful) || a.size - b.size,
  )) {
    // A file that a program keeps rewriting must not delay the copy of the rest.
    await keep(entry).catch((error: unknown) => {
      if (!isFileChanged(error)) throw error;
      folder.problems.unshift(DrvsError.from(error).texts.message);
    });
  }
  return entries;
}
