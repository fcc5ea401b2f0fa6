import { DrvsError, type LtiLinkView, type LtiNextView, msg } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { type CourseRow, isOver, requireNotOver } from '../courses/course.repository.js';
import { CoursesService } from '../courses/courses.service.js';
import type { Actor } from '../platform/access/actor.js';
import { AuditService } from '../platform/audit/audit.service.js';
import { Database } from '../platform/database/database.js';
import { GradebookService } from './gradebook.service.js';
import { launchOf, spendTicket } from './launch-tickets.js';
import { type LinkRow, ltiRepository, WITH_PLATFORM } from './lti.repository.js';
import { PlatformRosterService } from './platform-roster.service.js';

/** Of a request that waits for the platform. The loop finishes what is left. */
const SYNC_TIMEOUT_MS = 120_000;

/** The link between a course and a platform's course. Making one takes a teacher's rights on both sides. */
@Injectable()
export class CourseLinksService {
  constructor(
    private readonly database: Database,
    private readonly courses: CoursesService,
    private readonly roster: PlatformRosterService,
    private readonly gradebook: GradebookService,
    private readonly audit: AuditService,
  ) {}

  /** @returns null if the course is not linked */
  async show(actor: Actor, reference: string): Promise<LtiLinkView | null> {
    const link = await this.#linkOf(await this.courses.find(actor, reference, 'collect'));
    return (
      link && {
        platform: link.platform.name,
        title: link.title,
        syncedAt: link.syncedAt?.toISOString() ?? null,
        syncError: link.syncError as LtiLinkView['syncError'],
        notEnrolled: link.notEnrolled as LtiLinkView['notEnrolled'],
        unsentMarks: await this.gradebook.unsent(link.courseId),
      }
    );
  }

  async link(actor: Actor, reference: string, ticket: string): Promise<LtiNextView> {
    const course = await this.courses.find(actor, reference, 'teach');
    requireNotOver(course);
    const link = await this.database.system(async (tx) => {
      const { context, details } = await launchOf(tx, ticket, 'staff');
      const other = await tx.ltiLink.findFirst({ where: { OR: [{ courseId: course.id }, context] } });
      if (other)
        throw new DrvsError('AlreadyExists', msg`the platform's course ${other.title} is already linked`, {
          field: 'course',
          hint: 'Each course has one link. Unlink it on the page of its DRVS course, or choose another course.',
        });
      await spendTicket(tx, ticket);
      const created = await ltiRepository.createLink(tx, { courseId: course.id, ...context, ...details });
      await this.audit.append(tx, actor, 'course.link', `course/${course.name}`, course.tenantId, {
        platform: created.platform.name,
        context: context.contextId,
      });
      return created;
    });
    await this.roster.sync(link, AbortSignal.timeout(SYNC_TIMEOUT_MS));
    return { path: `/courses/${course.id}` };
  }

  /** Reads the roster and sends the marks now. */
  async sync(actor: Actor, reference: string): Promise<LtiLinkView | null> {
    const course = await this.courses.find(actor, reference, 'teach');
    const link = await this.#requireLink(course);
    const signal = AbortSignal.timeout(SYNC_TIMEOUT_MS);
    if (!isOver(course)) await this.roster.sync(link, signal);
    await this.gradebook.send(link, 'all', signal);
    return this.show(actor, course.id);
  }

  /** The people, their DRVMs and their marks stay. */
  async unlink(actor: Actor, reference: string): Promise<void> {
    const course = await this.courses.find(actor, reference, 'teach');
    const { platform } = await this.#requireLink(course);
    await this.database.system(async (tx) => {
      await ltiRepository.removeLink(tx, course.id);
      await this.audit.append(tx, actor, 'course.unlink', `course/${course.name}`, course.tenantId, {
        platform: platform.name,
      });
    });
  }

  #linkOf({ id: courseId }: CourseRow): Promise<LinkRow | null> {
    return this.database.unrestricted.ltiLink.findUnique({ where: { courseId }, include: WITH_PLATFORM });
  }

  async #requireLink(course: CourseRow): Promise<LinkRow> {
    const link = await this.#linkOf(course);
    if (link) return link;
    throw new DrvsError('NotFound', msg`the course ${course.name} is not linked to Moodle or Canvas`, {
      hint: 'A teacher links it by opening DRVS from the course there.',
    });
  }
}
