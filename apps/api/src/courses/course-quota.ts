/** What a teacher may do who creates courses within a quota, and so without the rights of an administrator. */
import { type CourseQuotaView, DrvsError, msg, type TemplateView } from '@drvs/contracts';
import type { RosterMatch } from '../identity/users/roster-match.js';
import type { Actor } from '../platform/access/actor.js';
import { mayDo, requirePermission } from '../platform/access/permissions.js';
import type { Database, Transaction } from '../platform/database/database.js';

const MAX_OWN_COURSES = 50;

export interface Teacher {
  userId: string;
  tenantId: string;
  /** Of all their courses together. */
  drvms: number;
}

export const courseQuotaRepository = {
  async set(tx: Transaction, userId: string, tenantId: string, drvms: number | null): Promise<void> {
    await tx.courseQuota.deleteMany({ where: { userId } });
    if (drvms !== null) await tx.courseQuota.create({ data: { userId, tenantId, drvms } });
  },
};

/** @returns null for an administrator. @throws DrvsError NotAllowed for anybody else who has no course quota */
export async function teacherOf(database: Database, actor: Actor): Promise<Teacher | null> {
  if (mayDo(actor, 'course:write')) return null;
  // Row-level security shows a member only their own.
  const quota = actor.role === 'member' ? await database.as(actor, (tx) => tx.courseQuota.findFirst()) : null;
  if (quota === null) requirePermission(actor, 'course:write');
  return quota;
}

/** @param tx unrestricted */
export function courseQuotaViews(tx: Transaction, userIds: readonly string[]): Promise<CourseQuotaView[]> {
  return tx.$queryRaw`
    SELECT u.name AS "user", t.name AS tenant, q.drvms,
      (SELECT count(s.drvm_id) FROM course c JOIN course_seat s ON s.course_id = c.id
        WHERE c.owner_id = q.user_id AND c.tenant_id = q.tenant_id)::int AS used
    FROM course_quota q JOIN app_user u ON u.id = q.user_id AND u.tenant_id = q.tenant_id JOIN tenant t ON t.id = q.tenant_id
    WHERE q.user_id = ANY(${userIds}::uuid[]) ORDER BY u.name`;
}

/** @returns a function that counts one more DRVM against the quota and then calls `reserve`, or throws */
export async function withinCourseQuota(
  tx: Transaction,
  teacher: Teacher,
  reserve: () => void,
): Promise<() => void> {
  let used = (await courseQuotaViews(tx, [teacher.userId]))[0]?.used ?? 0;
  return () => {
    if (used >= teacher.drvms) {
      throw new DrvsError('QuotaExceeded', msg`your courses may have ${teacher.drvms} DRVMs together`, {
        hint: 'Ask an administrator of the department to raise your course quota.',
      });
    }
    reserve();
    used++;
  };
}

/** The size of the DRVMs is the department's choice, through its templates. */
export async function requireMayCreate(
  tx: Transaction,
  teacher: Teacher,
  template: TemplateView,
): Promise<void> {
  if (template.tenant === null) {
    throw new DrvsError('NotAllowed', msg`the template ${template.name} does not belong to your department`, {
      field: 'template',
      hint: 'Choose one of the templates of your department.',
    });
  }
  if ((await tx.course.count({ where: { ownerId: teacher.userId } })) < MAX_OWN_COURSES) return;
  throw new DrvsError('QuotaExceeded', msg`a teacher has at most ${MAX_OWN_COURSES} courses`, {
    hint: 'Delete one that has ended.',
  });
}

/** A teacher's roster grants no role in the department, and creates accounts only for students, who count in the quota. */
export function asTeachersEntry(entry: RosterMatch): RosterMatch {
  const isRefused =
    (entry.role ?? 'member') !== 'member' || (entry.staff !== undefined && entry.userId === null);
  if (entry.fault || !isRefused) return entry;
  const error = new DrvsError('NotAllowed', "a teacher's roster can create accounts only for students", {
    hint: 'Ask an administrator of the department to add this person.',
  });
  return { ...entry, fault: { error, column: null } };
}

/** An invitation sets a password, so a teacher gets none for an account that reaches anything outside their own courses. */
export async function invitableByTeacher(tx: Transaction, courseId: string): Promise<Set<string>> {
  const { ownerId, tenantId } = await tx.course.findUniqueOrThrow({ where: { id: courseId } });
  const own = await tx.course.findMany({ where: ownerId ? { tenantId, ownerId } : { id: courseId } });
  const ownIds = own.map(({ id }) => id);
  const others = { none: { courseId: { notIn: ownIds } } };
  const elsewhere = { OR: [{ seat: null }, { seat: { courseId: { notIn: ownIds } } }] };
  const teachers = await tx.courseQuota.findMany({ where: { tenantId } });
  const users = await tx.user.findMany({
    where: {
      createdByCourseId: { in: ownIds },
      role: 'member',
      restricted: true,
      courses: others,
      staffOf: others,
      drvms: { none: elsewhere },
      shares: { none: { drvm: elsewhere } },
      groups: { none: { groupId: { notIn: own.flatMap(({ groupId }) => groupId ?? []) } } },
      id: { notIn: teachers.map(({ userId }) => userId) },
    },
    select: { id: true },
  });
  return new Set(users.map(({ id }) => id));
}

/** For the DRVMs of a teacher's course, which the quota has allowed. The audit still names the teacher. */
export const asAdministrator = (actor: Actor): Actor =>
  mayDo(actor, 'drvm:write') ? actor : { ...actor, role: 'tenant-admin' };
