/**
 * Sends marks to the platform's gradebook. There is no queue that could lose one: a mark is unsent for as long as it
 * differs from what the platform last accepted, also if it was given before the course was linked.
 */
import { DrvsError, type LtiLinkView, type MarkView, msg } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { Prisma } from '../gen/client.js';
import { pauseMs } from '../platform/background-jobs/delivery-retry.js';
import { LedgerSession } from '../platform/background-jobs/ledger-session.js';
import { SecretBox } from '../platform/config/secret-box.js';
import { Database, toJson } from '../platform/database/database.js';
import { errorSummary } from '../platform/http/error-summary.js';
import { type LinkRow, ltiRepository } from './lti.repository.js';
import { isRejection, PlatformClient } from './platform-client.js';

const MAX_PAUSE_MS = 15 * 60_000;

type UnsentView = LtiLinkView['unsentMarks'][number];
interface Unsent extends UnsentView {
  courseId: string;
  assignmentId: string;
  /** Null until the student is known to the platform. */
  subject: string | null;
  /** Null for one that was removed. */
  mark: MarkView | null;
  failures: number;
  isDue: boolean;
}

const UNSENT = Prisma.sql`
  SELECT l.course_id AS "courseId", a.id AS "assignmentId", a.name AS assignment, p.name AS "user", i.subject,
    u.feedback -> 'mark' AS mark, coalesce(s.failures, 0) AS failures, s.error,
    i.subject IS NOT NULL AND (u.feedback -> 'mark' IS DISTINCT FROM s.mark OR s.retry_at <= now()) AS "isDue"
  FROM lti_link l JOIN assignment a ON a.course_id = l.course_id JOIN submission u ON u.assignment_id = a.id
    JOIN submission_author w ON w.assignment_id = a.id AND w.seat_id = u.seat_id AND w.has_feedback
    JOIN app_user p ON p.id = w.user_id
    LEFT JOIN lti_identity i ON i.platform_id = l.platform_id AND i.user_id = w.user_id
    LEFT JOIN lti_score s ON s.assignment_id = a.id AND s.subject = i.subject
  WHERE u.feedback -> 'mark' IS DISTINCT FROM s.mark OR s.retry_at IS NOT NULL`;

@Injectable()
export class GradebookService {
  constructor(
    private readonly database: Database,
    private readonly session: LedgerSession,
    private readonly secrets: SecretBox,
  ) {}

  async unsent(courseId: string): Promise<UnsentView[]> {
    return (await this.#unsent(courseId)).map(({ assignment, user, subject, error }) => ({
      assignment,
      user,
      error: subject === null ? errorSummary(notConnected()) : error,
    }));
  }

  async coursesWithDueMarks(): Promise<string[]> {
    const rows = await this.database.unrestricted.$queryRaw<{ id: string }[]>`
      SELECT DISTINCT "courseId"::text AS id FROM (${UNSENT}) unsent WHERE "isDue"`;
    return rows.map(({ id }) => id);
  }

  /** Does nothing while another call sends this course's marks. @param which `all` also sends those that wait for a retry */
  async send(link: LinkRow, which: 'due' | 'all', stop: AbortSignal): Promise<void> {
    const send = async (signal: AbortSignal): Promise<void> => {
      const client = new PlatformClient(link.platform, this.secrets, signal);
      const columns = new Map<string, Promise<URL | null>>();
      let outage: DrvsError | undefined;
      const all = await this.#unsent(link.courseId);
      const outOf = (id: string): number | undefined =>
        all.find(({ assignmentId, mark }) => assignmentId === id && mark)?.mark?.outOf;
      for (const unsent of all) {
        const { assignmentId, assignment, subject, mark, isDue } = unsent;
        if (subject === null || !(isDue || which === 'all')) continue;
        try {
          if (outage) throw outage;
          if (link.lineItemsUrl === null) throw noGradebook(link);
          const url = await columns.getOrInsertComputed(assignmentId, () =>
            client.scoresUrl(link.lineItemsUrl!, assignmentId, assignment, outOf(assignmentId)),
          );
          if (url) await client.sendScore(url, subject, mark);
          await this.#record(unsent, null);
        } catch (error) {
          if (!(error instanceof DrvsError)) throw error;
          if (!isRejection(error)) outage = error;
          await this.#record(unsent, error);
        }
      }
    };
    await this.session.alone(`lti-marks/${link.courseId}`, send, stop);
  }

  #unsent(courseId: string): Promise<Unsent[]> {
    return this.database.unrestricted.$queryRaw<Unsent[]>`
      SELECT * FROM (${UNSENT}) unsent WHERE "courseId" = ${courseId}::uuid ORDER BY assignment, "user"`;
  }

  #record(
    { courseId, assignmentId, subject, mark, failures }: Unsent,
    error: DrvsError | null,
  ): Promise<unknown> {
    return ltiRepository.putScore(this.database.unrestricted, {
      courseId,
      assignmentId,
      subject: subject!,
      mark: mark ?? Prisma.DbNull,
      failures: error ? failures + 1 : 0,
      retryAt: error && new Date(Date.now() + Math.min(MAX_PAUSE_MS, pauseMs(failures + 1, Math.random()))),
      error: error ? toJson(errorSummary(error)) : Prisma.DbNull,
    });
  }
}

const notConnected = (): DrvsError =>
  new DrvsError('StateConflict', 'this account is not connected to the platform', {
    hint: 'The mark is sent when the student has opened the course from there.',
  });

const noGradebook = ({ platform }: LinkRow): DrvsError =>
  new DrvsError('StateConflict', msg`the platform ${platform.name} does not let DRVS add gradebook columns`, {
    hint: "Ask its administrator to enable the tool's grade service, and then open the link there again.",
  });
