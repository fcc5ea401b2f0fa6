import {
  type CourseInvitationsView,
  type CourseMemberView,
  type CourseView,
  DrvsError,
  msg,
  type Page,
} from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { z } from 'zod';
import { leaseColumns } from '../drvms/placement/lease-request.js';
import { refusalToIssue } from '../identity/auth/credential-guard.js';
import { LinksService, type NewLink } from '../identity/links/links.service.js';
import { findTenant } from '../identity/tenants/tenants.service.js';
import type { Actor } from '../platform/access/actor.js';
import { mayDo, type Permission, requirePermission } from '../platform/access/permissions.js';
import { AuditService } from '../platform/audit/audit.service.js';
import { LedgerSession } from '../platform/background-jobs/ledger-session.js';
import { Database, type Transaction } from '../platform/database/database.js';
import { requireGeneration } from '../platform/http/etag.js';
import { keyset } from '../platform/http/paging.js';
import {
  type CourseRow,
  courseRepository,
  courseViewOf,
  findCourse,
  type Member,
  membersOf,
  WITH_NAMES,
} from './course.repository.js';
import { drvmIdsOf, endLeases, extendLeases } from './course-leases.js';
import { invitableByTeacher, teacherOf } from './course-quota.js';
import type { CourseEnd, CourseExtension, CourseInvitation, CourseQuery } from './course-requests.js';
import { toCsv } from './spreadsheet.js';

/** Courses that exist: their people, invitations and end. */
@Injectable()
export class CoursesService {
  constructor(
    private readonly database: Database,
    private readonly session: LedgerSession,
    private readonly links: LinksService,
    private readonly audit: AuditService,
  ) {}

  async list(actor: Actor, query: CourseQuery): Promise<Page<CourseView>> {
    if (actor.role !== 'member' || (await this.database.as(actor, (tx) => tx.courseQuota.count())) === 0)
      await this.#requireRoleOrStaff(actor, 'course:read');
    const page = keyset(query, 'id', 'asc', z.uuid());
    const rows = await this.database.as(actor, async (tx) => {
      const tenantId = query.tenant === undefined ? undefined : (await findTenant(tx, query.tenant)).id;
      return tx.course.findMany({ ...page.args, where: { tenantId, ...page.where }, include: WITH_NAMES });
    });
    const { items, nextCursor } = page.of(rows, (row) => row);
    const views: CourseView[] = [];
    for (const row of items) views.push(await courseViewOf(this.database.unrestricted, row));
    return { items: views, nextCursor };
  }

  /** @param need an assistant may `read` and `collect`, a teacher also `teach`, and an administrator also `write`, as may the teacher who owns it */
  async find(
    actor: Actor,
    reference: string,
    need: 'read' | 'collect' | 'teach' | 'write',
  ): Promise<CourseRow> {
    const permission = need === 'read' ? 'course:read' : 'course:write';
    const roles = await this.#requireRoleOrStaff(actor, permission);
    const course = await this.database.as(actor, (tx) => findCourse(tx, reference));
    const role = roles.get(course.id);
    if (role === undefined || (['teach', 'write'].includes(need) && role !== 'teacher'))
      requirePermission(actor, permission);
    if (need === 'write' && (await teacherOf(this.database, actor))?.userId !== course.ownerId)
      requirePermission(actor, permission);
    return course;
  }

  /** @returns a member's roles, by course */
  async #requireRoleOrStaff(actor: Actor, permission: Permission): Promise<Map<string, string>> {
    const rows =
      actor.role === 'member' ? await this.database.as(actor, (tx) => tx.courseStaff.findMany()) : [];
    if (rows.length === 0) requirePermission(actor, permission);
    return new Map(rows.map(({ courseId, role }) => [courseId, role]));
  }

  async show(actor: Actor, reference: string): Promise<CourseView> {
    return courseViewOf(this.database.unrestricted, await this.find(actor, reference, 'read'));
  }

  async members(actor: Actor, reference: string): Promise<CourseMemberView[]> {
    const { id } = await this.find(actor, reference, 'read');
    return (await membersOf(this.database.unrestricted, id)).map(
      ({ userId: _user, seatId: _seat, isActive: _active, invitationExpiresAt, ...member }) => ({
        ...member,
        invitationExpiresAt: invitationExpiresAt?.toISOString() ?? null,
      }),
    );
  }

  /** @param origin the portal's URL as the caller reached it */
  async invite(
    actor: Actor,
    reference: string,
    { all, users, ...how }: CourseInvitation,
    origin: string,
  ): Promise<CourseInvitationsView> {
    const course = await this.find(actor, reference, 'write');
    const portalUrl = await this.links.portalUrl(origin, how.mail);
    const named = users && new Set(users.map((user) => user.toLowerCase()));
    return this.exclusively(course, () =>
      this.inviteMembers(actor, course, how, portalUrl, (members) => {
        if (!named)
          return members.filter(
            ({ invitation, invitationError }) => all || invitation !== 'pending' || invitationError,
          );
        const found = members.filter(({ user }) => named.has(user));
        const stranger = [...named].find((name) => !found.some(({ user }) => user === name));
        if (stranger === undefined) return found;
        throw new DrvsError('NotFound', msg`the course ${course.name} has no member ${stranger}`, {
          field: 'users',
          hint: msg`See \`drvs course show ${course.name}\`.`,
        });
      }),
    );
  }

  /** Replaces the links of the chosen members. Nobody who can sign in already gets one. */
  inviteMembers(
    actor: Actor,
    { id, name, tenantId }: CourseRow,
    how: Pick<NewLink, 'mail' | 'language'>,
    portalUrl: string,
    choose: (members: Member[]) => Member[],
  ): Promise<CourseInvitationsView> {
    return this.database.system(async (tx) => {
      // Nobody leaves the department, sets a password or gets a site account between the check and the link.
      await tx.$executeRaw`SELECT FROM app_user
        WHERE id IN (SELECT user_id FROM course_member WHERE course_id = ${id}::uuid
          UNION SELECT user_id FROM course_staff WHERE course_id = ${id}::uuid) AND password_hash = '' ORDER BY id FOR NO KEY UPDATE`;
      const allowed = mayDo(actor, 'course:write') ? null : await invitableByTeacher(tx, id);
      const waiting = choose(await membersOf(tx, id, true)).filter(
        ({ invitation, isActive, userId }) =>
          invitation !== 'accepted' && isActive && userId !== actor.userId,
      );
      const chosen = await tx.user.findMany({
        where: { id: { in: waiting.map(({ userId }) => userId) } },
        orderBy: { name: 'asc' },
      });
      const { users = [], refused = [] } = Object.groupBy(chosen, (user) =>
        allowed?.has(user.id) === false || refusalToIssue(actor, user) ? 'refused' : 'users',
      );
      const withheld = refused.map((user) => user.name);
      if (users.length === 0) return { items: [], csv: null, withheld };
      const links = await this.links.issueAll(
        tx,
        actor,
        users,
        { purpose: 'invitation', ...how, course: name },
        portalUrl,
      );
      await this.audit.append(tx, actor, 'course.invite', `course/${name}`, tenantId, {
        users: users.map((user) => user.name),
        mail: how.mail,
      });
      const items = users.map(({ name: user, displayName, email }, index) => {
        const { url, mailedTo, expiresAt } = links[index]!;
        return { user, displayName, email, url, mailedTo, expiresAt };
      });
      const unsent = items.filter(({ url }) => url !== null);
      const columns = ['user', 'displayName', 'email', 'url', 'expiresAt'] as const;
      return { items, csv: unsent.length === 0 ? null : toCsv(unsent, columns), withheld };
    });
  }

  /** From its end, or from now if that has passed. A course without an end gets one. */
  extend(
    actor: Actor,
    reference: string,
    { endsAt: asked, bySeconds = 0 }: CourseExtension,
    generation: number | null,
  ): Promise<CourseView> {
    return this.#change(actor, reference, generation, async (tx, { id, name, tenantId, endsAt: before }) => {
      const now = new Date();
      const from = Math.max(before?.getTime() ?? 0, now.getTime());
      if (before === null && asked === undefined) {
        throw new DrvsError('StateConflict', msg`the course ${name} has no end to extend`, {
          hint: msg`Give it one: \`drvs course extend ${name} --until DATE\`.`,
        });
      }
      if (asked !== undefined && Date.parse(asked) < from) {
        throw new DrvsError(
          'InvalidInput',
          msg`an extension cannot end before ${new Date(from).toISOString()}`,
          {
            field: 'endsAt',
            hint: msg`Give a later time, or end the course now: \`drvs course end ${name}\`.`,
          },
        );
      }
      const { endsAt } = leaseColumns(
        { endsAt: asked ?? new Date(from + bySeconds * 1000).toISOString() },
        now,
      );
      const course = await courseRepository.revise(tx, id, { endsAt });
      await extendLeases(tx, course, before);
      await this.audit.append(tx, actor, 'course.extend', `course/${name}`, tenantId, {
        until: endsAt.toISOString(),
      });
      return courseViewOf(tx, course);
    });
  }

  /** Its DRVMs are stopped, and deleted when the keep period is over. Until then `extend` undoes this. */
  end(actor: Actor, reference: string, end: CourseEnd, generation: number | null): Promise<CourseView> {
    return this.#change(actor, reference, generation, async (tx, before) => {
      const { keepSeconds = before.keepSeconds } = end;
      const course = await courseRepository.revise(tx, before.id, { endsAt: new Date(), keepSeconds });
      await endLeases(tx, course, before.keepSeconds);
      await this.audit.append(tx, actor, 'course.end', `course/${course.name}`, course.tenantId, {
        keepSeconds,
      });
      return courseViewOf(tx, course);
    });
  }

  /** Removes the record and its hand-outs. The people and their group stay. */
  remove(actor: Actor, reference: string, generation: number | null): Promise<void> {
    return this.#change(actor, reference, generation, async (tx, course) => {
      const { id, name, tenantId } = course;
      const { length } = await drvmIdsOf(tx, course);
      if (length > 0) {
        throw new DrvsError('StateConflict', msg`the course ${name} still has DRVMs (${length})`, {
          hint: msg`End it with \`drvs course end ${name}\`, and delete it after the keep period.`,
        });
      }
      await courseRepository.remove(tx, id);
      await this.audit.append(tx, actor, 'course.delete', `course/${name}`, tenantId, {});
    });
  }

  /** One change of a course at a time, over all API processes. @throws DrvsError OperationUnderWay */
  async exclusively<T>(
    { tenantId, name }: Pick<CourseRow, 'tenantId' | 'name'>,
    work: () => Promise<T>,
    lock = `course/${tenantId}/${name}`,
  ): Promise<T> {
    let result!: T;
    const isDone = await this.session.alone(lock, async () => {
      result = await work();
    });
    if (isDone) return result;
    throw new DrvsError('OperationUnderWay', msg`another change of the course ${name} is in progress`, {
      hint: 'Try again in a moment.',
      details: { retryAfterSeconds: 1 },
    });
  }

  async #change<T>(
    actor: Actor,
    reference: string,
    generation: number | null,
    change: (tx: Transaction, course: CourseRow) => Promise<T>,
  ): Promise<T> {
    const found = await this.find(actor, reference, 'write');
    return this.exclusively(found, () =>
      this.database.system(async (tx) => {
        const course = await findCourse(tx, found.id);
        requireGeneration(`the course ${course.name}`, generation, course.generation);
        return change(tx, course);
      }),
    );
  }
}
