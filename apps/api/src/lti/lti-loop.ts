import { forEachConcurrently } from '@drvs/drvmm-core/async';
import { Injectable, Logger } from '@nestjs/common';
import { LedgerSession } from '../platform/background-jobs/ledger-session.js';
import { Recurring } from '../platform/background-jobs/recurring.js';
import { RecurringService } from '../platform/background-jobs/recurring-service.js';
import { Database } from '../platform/database/database.js';
import { unconfirmedRestore } from '../platform/database/restore-detection.js';
import { GradebookService } from './gradebook.service.js';
import { type LinkRow, WITH_PLATFORM } from './lti.repository.js';
import { PlatformRosterService } from './platform-roster.service.js';

const CHECK_EVERY_MS = 30_000;
const ROSTER_EVERY_MS = 15 * 60_000;
const COURSES_AT_ONCE = 4;
/** Keeps a round short, so that marks do not wait long behind rosters. */
const ROSTERS_PER_ROUND = 20;

/** Sends due marks, and reads the rosters of the linked courses that have not ended. */
@Injectable()
export class LtiLoop extends RecurringService {
  readonly #logger = new Logger('LTI');
  protected readonly rounds = new Recurring(CHECK_EVERY_MS, (stop) => this.#round(stop), this.#logger);

  constructor(
    private readonly database: Database,
    private readonly session: LedgerSession,
    private readonly gradebook: GradebookService,
    private readonly roster: PlatformRosterService,
  ) {
    super();
  }

  async #round(stop: AbortSignal): Promise<void> {
    const { unrestricted: tx } = this.database;
    // A restored database may have older marks than the gradebook.
    if ((await tx.ltiLink.count()) === 0 || (await unconfirmedRestore(tx))) return;
    const work = async (signal: AbortSignal): Promise<void> => {
      const marked = await this.gradebook.coursesWithDueMarks();
      await this.#forEach(marked, (link) => this.gradebook.send(link, 'due', signal));
      const stale = await tx.$queryRaw<{ id: string }[]>`
        SELECT c.id::text FROM lti_link l JOIN course c ON c.id = l.course_id
        WHERE coalesce(c.ends_at > now(), true) AND coalesce(l.checked_at < ${new Date(Date.now() - ROSTER_EVERY_MS)}, true)
        ORDER BY l.checked_at NULLS FIRST LIMIT ${ROSTERS_PER_ROUND}`;
      await this.#forEach(
        stale.map(({ id }) => id),
        (link) => this.roster.sync(link, signal),
      );
    };
    await this.session.alone('lti', work, stop);
  }

  /** One course's failure does not hold up the others. */
  async #forEach(courseIds: string[], work: (link: LinkRow) => Promise<void>): Promise<void> {
    const links = await this.database.unrestricted.ltiLink.findMany({
      where: { courseId: { in: courseIds } },
      include: WITH_PLATFORM,
    });
    await forEachConcurrently(COURSES_AT_ONCE, links, (link) =>
      work(link).catch(({ message }: Error) => this.#logger.warn(`course ${link.courseId}: ${message}`)),
    );
  }
}
