/**
 * Imports a roster into a course, in three steps that each commit:
 *
 *     1. people, seats and access  2. DRVMs in batches, each then attached to its seats   3. invitations
 *
 * The plan is made from what exists, so an import that was cut off anywhere is finished by repeating it.
 */

import { type CourseImportView, type CourseRowView, DrvsError, msg } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { MAX_BATCH_SIZE } from '../drvms/lifecycle/drvm-batch.js';
import { DrvmCreationService } from '../drvms/lifecycle/drvm-creation.service.js';
import { environmentOf } from '../drvms/model/drvm-environment.js';
import { defaultWarnings } from '../drvms/placement/drvm-defaults.js';
import { tenantAsked } from '../drvms/placement/drvm-request.js';
import { addManagers } from '../drvms/sharing/sharing.service.js';
import { TemplatesService } from '../drvms/templates/templates.service.js';
import { environmentRepository } from '../environments/environment.repository.js';
import type { Prisma } from '../gen/client.js';
import { userRepository } from '../identity/auth/user.repository.js';
import { createGroup, joinGroup } from '../identity/groups/groups.service.js';
import { LinksService } from '../identity/links/links.service.js';
import { findTenant } from '../identity/tenants/tenants.service.js';
import { readRoster } from '../identity/users/roster-file.js';
import { matchWithGuests, type RosterMatch } from '../identity/users/roster-match.js';
import type { Actor } from '../platform/access/actor.js';
import { AuditService } from '../platform/audit/audit.service.js';
import { Database, type Transaction } from '../platform/database/database.js';
import { lockTenant } from '../platform/database/lock-tenant.js';
import { sqlState, UNIQUE_VIOLATION } from '../platform/database/sql-state.js';
import { errorSummary, noticeFields } from '../platform/http/error-summary.js';
import { SiteService } from '../platform/settings/site.service.js';
import {
  type CourseRow,
  courseRepository,
  courseViewOf,
  findCourse,
  membersOf,
  requireNotOver,
  WITH_NAMES,
} from './course.repository.js';
import { grantAccess, removePeople, withdrawAccess } from './course-access.js';
import { addLeases } from './course-leases.js';
import {
  asAdministrator,
  asTeachersEntry,
  requireMayCreate,
  type Teacher,
  teacherOf,
  withinCourseQuota,
} from './course-quota.js';
import { type CourseSync, MAX_COURSE_PEOPLE, type NewCourse } from './course-requests.js';
import { type CourseTerms, drvmRequestOf, requireSameTerms, termsOf } from './course-terms.js';
import { CoursesService } from './courses.service.js';
import { handOutRepository } from './hand-out.repository.js';
import { countAtOnce, roomFor } from './room.js';
import { requireDecision } from './roster-changes.js';
import {
  type CourseState,
  type PlannedRow,
  type PlannedSeat,
  planRoster,
  type RosterPlan,
} from './roster-plan.js';

const NO_END =
  'the course has no end, so its DRVMs have no lease and are not stopped when idle; give it one with `drvs course extend`';

/** A roster whose source has identified its people itself. */
export interface KnownRoster {
  /** Called while the course is locked. `leaving` has the ids of users to remove; nobody else is. */
  read(tx: Transaction): Promise<{ entries: RosterMatch[]; leaving: string[] }>;
  /** Called in the transaction that creates the accounts. */
  record(tx: Transaction, rows: readonly PlannedRow[]): Promise<void>;
}

@Injectable()
export class EnrolmentService {
  constructor(
    private readonly database: Database,
    private readonly courses: CoursesService,
    private readonly templates: TemplatesService,
    private readonly creation: DrvmCreationService,
    private readonly links: LinksService,
    private readonly audit: AuditService,
    private readonly site: SiteService,
  ) {}

  /** For a course that exists with the same terms, this is `sync`. */
  async create(actor: Actor, input: NewCourse, origin: string): Promise<CourseImportView> {
    const teacher = await teacherOf(this.database, actor);
    const template = await this.templates.show(actor, input.template, input.tenant);
    const asked = tenantAsked(actor, { tenant: input.tenant ?? template.tenant ?? undefined });
    const { id: tenantId } = await this.database.as(actor, (tx) => findTenant(tx, asked));
    const site = await this.site.defaultDvos();
    const view = await this.#import(
      actor,
      teacher,
      { tenantId, name: input.name },
      input,
      origin,
      async (course) => {
        if (course === null) {
          if (teacher) await requireMayCreate(this.database.unrestricted, teacher, template);
          return {
            ...termsOf(tenantId, input, template, site.defaultDvos),
            ownerId: teacher?.userId ?? null,
          };
        }
        if (teacher === null) return requireSameTerms(course, input, template);
        if (course.ownerId === teacher.userId)
          return requireSameTerms(await this.courses.find(actor, course.id, 'write'), input, template);
        throw new DrvsError('AlreadyExists', msg`there is a course named ${input.name}`, {
          field: 'name',
          hint: 'Choose another name.',
        });
      },
    );
    const added = noticeFields(defaultWarnings(template.body, site));
    return {
      ...view,
      notices: [...view.notices, ...added.notices],
      noticeTexts: [...(view.noticeTexts ?? []), ...added.noticeTexts],
    };
  }

  async sync(actor: Actor, reference: string, input: CourseSync, origin: string): Promise<CourseImportView> {
    const found = await this.courses.find(actor, reference, 'write');
    return this.#import(
      actor,
      await teacherOf(this.database, actor),
      found,
      input,
      origin,
      async (course) => {
        if (course) return course;
        throw new DrvsError('NotFound', msg`the course ${found.name} was deleted meanwhile`);
      },
    );
  }

  /** Applies a roster for the system, within the quota of the course's owner. It issues no invitations. */
  async follow(
    actor: Actor,
    { id, ownerId, ...named }: CourseRow,
    roster: KnownRoster,
  ): Promise<PlannedRow[]> {
    const { unrestricted: tx } = this.database;
    const work = async (): Promise<PlannedRow[]> => {
      const course = await findCourse(tx, id);
      requireNotOver(course);
      const { entries, leaving } = await roster.read(tx);
      if (entries.length + leaving.length === 0) return [];
      const teacher = ownerId && (await tx.courseQuota.findUnique({ where: { userId: ownerId } }));
      const reserve = await roomFor(tx, actor, course.tenantId, drvmRequestOf(course));
      const plan = planRoster(
        await stateOf(tx, course, course),
        entries,
        teacher ? await withinCourseQuota(tx, teacher, reserve) : reserve,
      );
      const removed = plan.absent.filter(({ userId }) => leaving.includes(userId));
      if (removed.length > 0 || plan.rows.some(({ place }) => place))
        await this.#createDrvms(
          actor,
          await this.#enrol(actor, course, course, plan, removed, roster.record),
          plan,
        );
      return plan.rows;
    };
    return this.#exclusively(named, ownerId, work);
  }

  /** Two imports of one teacher would each see the whole of the quota that is left. */
  #exclusively<T>(
    course: Pick<CourseRow, 'tenantId' | 'name'>,
    teacherId: string | null | undefined,
    work: () => Promise<T>,
  ): Promise<T> {
    const alone = (): Promise<T> => this.courses.exclusively(course, work);
    return teacherId ? this.courses.exclusively(course, alone, `course-quota/${teacherId}`) : alone();
  }

  async #import(
    actor: Actor,
    teacher: Teacher | null,
    { tenantId, name }: Pick<CourseRow, 'tenantId' | 'name'>,
    { file, columns, invite, language, dryRun, absent }: CourseSync,
    origin: string,
    termsFor: (course: CourseRow | null) => Promise<CourseTerms>,
  ): Promise<CourseImportView> {
    const { unrestricted } = this.database;
    const mail = invite === 'mail';
    const portalUrl = await this.links.portalUrl(origin, mail);
    const work = async (): Promise<CourseImportView> => {
      let course = await unrestricted.course.findUnique({
        where: { tenantId_name: { tenantId, name } },
        include: WITH_NAMES,
      });
      const terms = await termsFor(course);
      const plan = await this.#plan(actor, teacher, course, terms, { file, columns });
      let invitations: CourseImportView['invitations'] = { items: [], csv: null, withheld: [] };
      if (!dryRun && plan.rows.some(({ place, post }) => place ?? post)) {
        requireDecision(plan, absent);
        course = await this.#enrol(actor, course, terms, plan, absent === 'remove' ? plan.absent : []);
        await this.#createDrvms(asAdministrator(actor), course, plan);
        const listed = new Set(plan.rows.map(({ place, post }) => (place ?? post)?.userId));
        if (invite !== 'none') {
          invitations = await this.courses.inviteMembers(
            actor,
            course,
            { mail, language },
            portalUrl,
            (members) =>
              members.filter(({ userId, invitation }) => listed.has(userId) && invitation !== 'pending'),
          );
        }
      }
      const { cpu, memoryMiB, diskGiB } = drvmRequestOf(terms);
      return {
        course: course && (await courseViewOf(unrestricted, course)),
        rows: plan.rows.map((row) => rowViewOf(row, dryRun)),
        absent: plan.absent.map(({ user }) => user),
        ...noticeFields(plan.notices),
        headers: plan.headers,
        atOnce: await countAtOnce(unrestricted, terms, course?.id, plan.seats.length),
        each: { cpu, memoryMiB, diskGiB },
        endsAt: terms.endsAt?.toISOString() ?? null,
        invitations,
      };
    };
    return dryRun ? work() : this.#exclusively({ tenantId, name }, teacher?.userId, work);
  }

  async #plan(
    actor: Actor,
    teacher: Teacher | null,
    course: CourseRow | null,
    terms: CourseTerms,
    { file, columns }: Pick<CourseSync, 'file' | 'columns'>,
  ): Promise<RosterPlan & { headers: string[] }> {
    const { unrestricted: tx } = this.database;
    requireNotOver(terms);
    if (!course?.groupId) await requireFreeGroupName(tx, terms);
    const roster = await readRoster(file, {
      hasTeams: terms.perTeam,
      hasStaff: true,
      columns,
      maxRows: MAX_COURSE_PEOPLE,
    });
    if (terms.perTeam && roster.entries.every(({ team }) => team === null)) {
      throw new DrvsError(
        'InvalidInput',
        'the course has a DRVM for each team, but the roster names no team',
        {
          field: 'file',
          hint: 'Add a column `team` or `group`.',
          details: { headers: roster.headers },
        },
      );
    }
    const [entries, state, reserve] = await Promise.all([
      matchWithGuests(tx, terms.tenantId, roster.entries),
      stateOf(tx, course, terms),
      roomFor(tx, actor, terms.tenantId, drvmRequestOf(terms)),
    ]);
    const plan = teacher
      ? planRoster(state, entries.map(asTeachersEntry), await withinCourseQuota(tx, teacher, reserve))
      : planRoster(state, entries, reserve);
    return {
      ...plan,
      headers: roster.headers,
      notices: [
        ...roster.notices,
        ...plan.notices,
        ...(teacher ? [] : await unrestrictedNotices(tx, terms, plan)),
        ...(terms.endsAt ? [] : [NO_END]),
      ],
    };
  }

  async #enrol(
    actor: Actor,
    before: CourseRow | null,
    terms: CourseTerms,
    plan: RosterPlan,
    removed: RosterPlan['absent'],
    record?: KnownRoster['record'],
  ): Promise<CourseRow> {
    const { tenantId, name } = terms;
    const placed = plan.rows.flatMap(({ entry, place }) => (place ? [{ entry, ...place }] : []));
    const joining = placed.filter(({ isJoining }) => isJoining);
    const staff = plan.rows.flatMap(({ entry, post }) => (post?.isNew ? [{ entry, ...post }] : []));
    const users = [...placed, ...staff]
      .filter(({ entry }) => entry.userId === null)
      .map(({ entry, userId }) => ({
        id: userId,
        name: entry.name,
        displayName: entry.displayName,
        email: entry.email,
        role: entry.role ?? 'member',
      }));
    const creating = plan.seats.filter(({ step }) => step === 'create');
    const write = async (tx: Transaction): Promise<CourseRow> => {
      const groupId = before?.groupId ?? (await createGroup(tx, tenantId, name));
      const request = terms.request as Prisma.InputJsonObject;
      const course = before
        ? await courseRepository.revise(tx, before.id, { groupId })
        : await courseRepository.create(tx, { ...terms, request, groupId });
      await userRepository.createInvited(tx, tenantId, users, course.id);
      await record?.(tx, plan.rows);
      for (const { userId, role } of staff) await courseRepository.putStaff(tx, course.id, userId, role);
      if (!before && course.ownerId)
        await courseRepository.putStaff(tx, course.id, course.ownerId, 'teacher');
      await joinGroup(
        tx,
        groupId,
        placed.map(({ userId }) => userId),
      );
      await courseRepository.putSeats(tx, course.id, [
        ...plan.renamed.filter(({ id }) => !creating.some((seat) => seat.id === id)),
        ...creating,
      ]);
      await courseRepository.putMembers(
        tx,
        course.id,
        joining.map(({ userId, seat }) => ({ userId, seatId: seat.id })),
      );
      await removePeople(
        tx,
        course,
        removed.map(({ userId }) => userId),
      );
      await withdrawAccess(tx, plan.withdrawn);
      await grantAccess(
        tx,
        joining.flatMap(({ userId, seat: { step, drvmId } }) =>
          step === 'none' ? [{ drvmId: drvmId!, userId }] : [],
        ),
      );
      await attach(
        tx,
        course,
        plan.seats.filter(({ step }) => step === 'adopt'),
      );
      await this.audit.append(
        tx,
        actor,
        before ? 'course.sync' : 'course.create',
        `course/${name}`,
        tenantId,
        {
          ...(staff.length > 0 && { staff: staff.map(({ entry, role }) => `${entry.name} (${role})`) }),
          ...(removed.length > 0 && { removed: removed.map(({ user }) => user) }),
          joined: joining.map(({ entry }) => entry.name),
          created: users.map((user) => (user.role === 'member' ? user.name : `${user.name} (${user.role})`)),
        },
      );
      return course;
    };
    return this.database.system(write).catch((error: unknown) => {
      if (sqlState(error) !== UNIQUE_VIOLATION) throw error;
      throw new DrvsError(
        'AlreadyExists',
        'a name in the roster was taken during the import; nothing was added',
        {
          hint: 'Repeat the import, which then names the line.',
          cause: error,
        },
      );
    });
  }

  /** If a batch is refused, its rows and the later ones get the reason. Their people stay in the course. */
  async #createDrvms(actor: Actor, course: CourseRow, plan: RosterPlan): Promise<void> {
    const request = drvmRequestOf(course);
    const wanted = plan.seats.filter(({ step }) => step === 'create');
    for (let first = 0; first < wanted.length; first += MAX_BATCH_SIZE) {
      const seats = wanted.slice(first, first + MAX_BATCH_SIZE);
      const drvms = seats.map(({ drvmName, userIds }) => ({ ...request, name: drvmName, owner: userIds[0] }));
      try {
        const made = await this.creation.createMany(actor, { tenant: course.tenantId, drvms });
        for (const [index, seat] of seats.entries()) seat.drvmId = made[index]!.drvm.id;
      } catch (error) {
        if (!(error instanceof DrvsError)) throw error;
        for (const { entry, place } of plan.rows)
          if (place?.seat.drvmId === null) entry.fault = { error, column: null };
        return;
      }
      await this.database.system((tx) => attach(tx, course, seats));
    }
  }
}

/** Makes these DRVMs the course's: with its lease, the team's shares and its earlier hand-outs. */
async function attach(tx: Transaction, course: CourseRow, seats: readonly PlannedSeat[]): Promise<void> {
  if (seats.length === 0) return;
  const drvmIds = seats.map(({ drvmId }) => drvmId!);
  await courseRepository.putSeats(tx, course.id, seats);
  await addLeases(tx, course, drvmIds);
  // A build may have ended since the import read the course. The lock orders this with the build's last transaction.
  await lockTenant(tx, course.tenantId);
  const environment = environmentOf((await findCourse(tx, course.id)).request);
  if (environment !== environmentOf(course.request))
    await environmentRepository.assign(tx, drvmIds, environment ?? null);
  await handOutRepository.addDeliveries(tx, course.id, drvmIds);
  if (!course.perTeam) return;
  const teammates = await tx.$queryRaw<{ drvmId: string; userId: string }[]>`
    SELECT d.id::text AS "drvmId", m.user_id::text AS "userId"
    FROM drvm d JOIN course_seat s ON s.drvm_id = d.id JOIN course_member m ON m.seat_id = s.id
    WHERE d.id = ANY(${drvmIds}::uuid[]) AND s.team IS NOT NULL`;
  await addManagers(tx, teammates);
}

async function stateOf(
  tx: Transaction,
  course: CourseRow | null,
  { tenantId, name, ownerId }: CourseTerms,
): Promise<CourseState> {
  const drvms = await tx.$queryRaw<CourseState['drvms']>`
    SELECT d.id::text, d.name, d.owner_id::text AS "ownerId", s.id IS NOT NULL AS "hasSeat"
    FROM drvm d LEFT JOIN course_seat s ON s.drvm_id = d.id
    WHERE d.tenant_id = ${tenantId}::uuid AND starts_with(d.name, ${`${name}-`})`;
  if (course === null)
    return {
      name,
      drvms,
      ownerId,
      seats: [],
      members: [],
      managers: [],
      staff: ownerId ? [{ userId: ownerId, role: 'teacher' }] : [],
    };
  const seats = await tx.courseSeat.findMany({ where: { courseId: course.id } });
  const staff = await tx.courseStaff.findMany({ where: { courseId: course.id } });
  const managers = await tx.$queryRaw<CourseState['managers']>`
    SELECT s.id::text AS "seatId", g.user_id::text AS "userId"
    FROM course_seat s JOIN (SELECT id AS drvm_id, owner_id AS user_id FROM drvm WHERE owner_id IS NOT NULL
      UNION ALL SELECT drvm_id, user_id FROM drvm_share WHERE access = 'manage' AND user_id IS NOT NULL) g USING (drvm_id)
    WHERE s.course_id = ${course.id}::uuid AND s.team IS NOT NULL`;
  return { name, ownerId, drvms, seats, staff, managers, members: await membersOf(tx, course.id) };
}

/** An import changes no existing account, so it says which students can use more than their own DRVM. */
async function unrestrictedNotices(
  tx: Transaction,
  { tenantId }: CourseTerms,
  { rows }: RosterPlan,
): Promise<RosterPlan['notices']> {
  const ids = rows.flatMap(({ entry, place }) => (place?.isJoining ? (entry.userId ?? []) : []));
  if (ids.length === 0 || (await tx.drvm.count({ where: { tenantId, isPrivate: false } })) === 0) return [];
  const users = await tx.user.findMany({
    where: { id: { in: ids }, role: 'member', restricted: false },
    select: { name: true },
    orderBy: { name: 'asc' },
  });
  if (users.length === 0) return [];
  const names = users.map(({ name }) => name).join(' ');
  return [
    msg`some students already have accounts that can use every DRVM without an owner; to restrict them: \`drvs user restrict ${names}\``,
  ];
}

/** Joining a group that exists would give the course's people its shares. */
async function requireFreeGroupName(tx: Transaction, { tenantId, name }: CourseTerms): Promise<void> {
  if ((await tx.userGroup.count({ where: { tenantId, name } })) === 0) return;
  throw new DrvsError(
    'AlreadyExists',
    msg`there is a group named ${name}, and a course needs one of its own`,
    {
      field: 'name',
      hint: msg`Choose another name, or delete the group: \`drvs group delete ${name}\`.`,
    },
  );
}

function rowViewOf({ entry, place, post }: PlannedRow, isDryRun: boolean): CourseRowView {
  const { line, name, displayName, email, role, team, userId, fault } = entry;
  const isAdded = place === null ? post?.isNew : place.isJoining || place.seat.step !== 'none';
  const added = isDryRun ? 'new' : 'added';
  return {
    line,
    name,
    displayName,
    email,
    role,
    team: place?.seat.team ?? team,
    drvm: fault ? null : (place?.seat.drvmName ?? null),
    outcome: fault ? 'refused' : isAdded ? added : 'exists',
    staff: post?.role,
    account: entry.account,
    isNewUser: Boolean(place ?? post) && userId === null,
    isNewDrvm: !fault && place?.seat.step === 'create',
    column: fault?.column ?? null,
    error: fault && errorSummary(fault.error),
  };
}
