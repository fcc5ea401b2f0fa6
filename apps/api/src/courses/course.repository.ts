import {
  type CollectionView,
  type CourseMemberView,
  type CourseView,
  DrvsError,
  msg,
  StaffRole,
} from '@drvs/contracts';
import type { Prisma } from '../gen/client.js';
import type { Transaction } from '../platform/database/database.js';
import { byTenantReference } from '../platform/http/reference.js';
import { dvosOf } from './course-terms.js';

export const WITH_NAMES = {
  tenant: { select: { id: true, name: true } },
  group: { select: { name: true } },
  owner: { select: { name: true } },
} as const;
export type CourseRow = Prisma.CourseGetPayload<{ include: typeof WITH_NAMES }>;

export interface Seat {
  id: string;
  team: string | null;
  drvmName: string;
  drvmId: string | null;
  removedUserId?: string | null;
}

export interface Member extends Omit<CourseMemberView, 'invitationExpiresAt'> {
  userId: string;
  seatId: string;
  isActive: boolean;
  invitationExpiresAt: Date | null;
}

/** By id, name or `tenant~name`. @throws DrvsError NotFound; InvalidInput when the name is ambiguous */
export async function findCourse(tx: Transaction, reference: string): Promise<CourseRow> {
  const [row, other] = await tx.course.findMany({
    where: byTenantReference(reference),
    include: WITH_NAMES,
    take: 2,
  });
  if (!row)
    throw new DrvsError('NotFound', msg`there is no course ${reference}`, {
      hint: 'See `drvs course list`.',
    });
  if (!other) return row;
  throw new DrvsError('InvalidInput', msg`several departments have a course named ${reference}`, {
    field: 'course',
    hint: msg`Name it with its department, for instance ${row.tenant.name}~${row.name}.`,
  });
}

export const isOver = ({ endsAt }: Pick<CourseRow, 'endsAt'>): boolean =>
  endsAt !== null && endsAt.getTime() <= Date.now();

/** @throws DrvsError StateConflict */
export function requireNotOver(course: Pick<CourseRow, 'name' | 'endsAt'>): void {
  if (isOver(course)) throw hasEnded(course);
}

export const hasEnded = ({ name }: Pick<CourseRow, 'name'>): DrvsError =>
  new DrvsError('StateConflict', msg`the course ${name} has ended`, {
    hint: msg`Extend it first: \`drvs course extend ${name} --by 7d\`.`,
  });

/** @param withStaff they have no seat */
export function membersOf(tx: Transaction, courseId: string, withStaff = false): Promise<Member[]> {
  return tx.$queryRaw<Member[]>`
    SELECT u.id::text AS "userId", u.name AS "user", u.display_name AS "displayName", u.email,
      s.id::text AS "seatId", s.team, s.collection, d.name AS drvm, d.id::text AS "drvmId", d.state::text AS "drvmState",
      NOT u.disabled AND coalesce(u.expires_at > now(), true) AS "isActive",
      CASE WHEN u.password_hash <> '' OR u.oidc_subject IS NOT NULL OR u.account_id IS NOT NULL
          OR EXISTS (SELECT FROM lti_identity WHERE user_id = u.id) THEN 'accepted'
        WHEN l.expires_at IS NULL THEN 'none' WHEN l.expires_at > now() THEN 'pending' ELSE 'expired' END AS invitation,
      l.expires_at AS "invitationExpiresAt",
      -- A mail has the time of its transaction's start, which is before that of its link.
      (SELECT error FROM mail_outbox WHERE user_id = u.id AND origin = 'invitation' AND created_at >= l.created_at - interval '1 minute'
        ORDER BY id DESC LIMIT 1) AS "invitationError"
    FROM (SELECT course_id, user_id, seat_id FROM course_member
        UNION ALL SELECT course_id, user_id, NULL FROM course_staff WHERE ${withStaff}) m
      JOIN app_user u ON u.id = m.user_id LEFT JOIN course_seat s ON s.id = m.seat_id
      LEFT JOIN drvm d ON d.id = s.drvm_id
      LEFT JOIN LATERAL (SELECT max(expires_at) AS expires_at, max(created_at) AS created_at FROM account_link
        WHERE user_id = u.id AND used_at IS NULL AND revoked_at IS NULL) l ON true
    WHERE m.course_id = ${courseId}::uuid ORDER BY u.name`;
}

export async function courseViewOf(tx: Transaction, row: CourseRow): Promise<CourseView> {
  const { id, name, tenant, template, group, perTeam, endsAt, keepSeconds, createdAt, generation } = row;
  const [counts] = await tx.$queryRaw<Pick<CourseView, 'people' | 'accepted' | 'drvms' | 'running'>[]>`
    SELECT * FROM (
      SELECT count(*)::int AS people,
        count(*) FILTER (WHERE u.password_hash <> '' OR u.oidc_subject IS NOT NULL OR u.account_id IS NOT NULL
          OR EXISTS (SELECT FROM lti_identity WHERE user_id = u.id))::int AS accepted
      FROM course_member m JOIN app_user u ON u.id = m.user_id WHERE m.course_id = ${id}::uuid
    ) members, (
      SELECT count(*)::int AS drvms, count(*) FILTER (WHERE d.state IN ('running', 'degraded'))::int AS running
      FROM course_seat s JOIN drvm d ON d.id = s.drvm_id WHERE s.course_id = ${id}::uuid
    ) seats`;
  return {
    id,
    name,
    tenant: tenant.name,
    template,
    group: group?.name ?? null,
    owner: row.owner?.name ?? null,
    dvos: dvosOf(row),
    perTeam,
    state: isOver(row) ? 'ended' : 'active',
    endsAt: endsAt?.toISOString() ?? null,
    deletesAt: endsAt && new Date(endsAt.getTime() + keepSeconds * 1000).toISOString(),
    keepSeconds,
    ...counts!,
    createdAt: createdAt.toISOString(),
    generation,
  };
}

/** The writes to the tables `course`, `course_seat`, `course_member` and `course_staff`. The caller owns the transaction. */
export const courseRepository = {
  create: (tx: Transaction, data: Prisma.CourseUncheckedCreateInput): Promise<CourseRow> =>
    tx.course.create({ data, include: WITH_NAMES }),

  revise: (tx: Transaction, id: string, change: Prisma.CourseUncheckedUpdateInput): Promise<CourseRow> =>
    tx.course.update({
      where: { id },
      data: { ...change, generation: { increment: 1 } },
      include: WITH_NAMES,
    }),

  remove: (tx: Transaction, id: string): Promise<unknown> => tx.course.delete({ where: { id } }),

  putSeats: (tx: Transaction, courseId: string, seats: readonly Seat[]): Promise<unknown> => tx.$executeRaw`
    INSERT INTO course_seat (id, course_id, team, drvm_name, drvm_id)
    SELECT id, ${courseId}::uuid, team, "drvmName", "drvmId"
    FROM json_to_recordset(${JSON.stringify(seats, ['id', 'team', 'drvmName', 'drvmId'])}::json)
      AS seat (id uuid, team text, "drvmName" text, "drvmId" uuid)
    ON CONFLICT (id) DO UPDATE SET team = excluded.team, drvm_name = excluded.drvm_name, drvm_id = excluded.drvm_id`,

  setCollections: (
    tx: Transaction,
    bySeat: ReadonlyMap<string, CollectionView>,
  ): Promise<unknown> => tx.$executeRaw`
    UPDATE course_seat SET collection = each.value
    FROM jsonb_each(${JSON.stringify(Object.fromEntries(bySeat))}::jsonb) AS each WHERE id = each.key::uuid`,

  putStaff: (tx: Transaction, courseId: string, userId: string, role: StaffRole): Promise<unknown> =>
    tx.courseStaff.upsert({
      where: { courseId_userId: { courseId, userId } },
      create: { courseId, userId, role },
      update: { role },
    }),

  async removePeople(tx: Transaction, courseId: string, userIds: readonly string[]): Promise<void> {
    await reserveOwnSeats(tx, courseId, userIds);
    const where = { courseId, userId: { in: [...userIds] } };
    await tx.courseStaff.deleteMany({ where });
    await tx.courseMember.deleteMany({ where });
  },

  async putMembers(
    tx: Transaction,
    courseId: string,
    members: readonly { userId: string; seatId: string }[],
  ): Promise<void> {
    await reserveOwnSeats(
      tx,
      courseId,
      members.map(({ userId }) => userId),
    );
    await tx.$executeRaw`
      INSERT INTO course_member (course_id, user_id, seat_id)
      SELECT ${courseId}::uuid, "userId", "seatId"
      FROM json_to_recordset(${JSON.stringify(members)}::json) AS member ("userId" uuid, "seatId" uuid)
      ON CONFLICT (course_id, user_id) DO UPDATE SET seat_id = excluded.seat_id`;
  },
};

/** Before people leave seats of their own, so that a later roster gives them the same ones back. */
const reserveOwnSeats = (tx: Transaction, courseId: string, userIds: readonly string[]): Promise<unknown> =>
  tx.$executeRaw`UPDATE course_seat s SET removed_user_id = m.user_id FROM course_member m
    WHERE m.seat_id = s.id AND s.team IS NULL AND m.course_id = ${courseId}::uuid AND m.user_id = ANY(${userIds}::uuid[])`;
