import { CourseStaffView, DrvsError, msg, StaffRole } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { findUsersOf } from '../identity/users/department-users.js';
import type { Actor } from '../platform/access/actor.js';
import { AuditService } from '../platform/audit/audit.service.js';
import { Database, type Transaction } from '../platform/database/database.js';
import { type CourseRow, courseRepository } from './course.repository.js';
import { removePeople } from './course-access.js';
import { CoursesService } from './courses.service.js';
import { isOwner, isStudent } from './roster-plan.js';

/** A course's staff, and the removal of its people. */
@Injectable()
export class CoursePeopleService {
  constructor(
    private readonly database: Database,
    private readonly courses: CoursesService,
    private readonly audit: AuditService,
  ) {}

  async staff(actor: Actor, reference: string): Promise<CourseStaffView[]> {
    const { id: courseId } = await this.courses.find(actor, reference, 'read');
    const rows = await this.database.unrestricted.courseStaff.findMany({
      where: { courseId },
      include: { user: true },
      orderBy: { user: { name: 'asc' } },
    });
    return rows.map(({ role, user: { name, displayName, email } }) => ({
      user: name,
      displayName,
      email,
      role: role as StaffRole,
    }));
  }

  /** @param person a user's name, id or e-mail address */
  async appoint(
    actor: Actor,
    reference: string,
    person: string,
    role: StaffRole,
  ): Promise<CourseStaffView[]> {
    const course = await this.courses.find(actor, reference, 'write');
    const user = await userNameOf(this.database.unrestricted, course.tenantId, person);
    await this.#change(actor, course, user, 'course.staff', { role }, async (tx, userId) => {
      if ((await tx.courseMember.count({ where: { courseId: course.id, userId } })) > 0)
        throw isStudent(user);
      if (role !== 'teacher') await releaseOwner(tx, actor, course.id, userId, user);
      await courseRepository.putStaff(tx, course.id, userId, role);
    });
    return this.staff(actor, course.id);
  }

  /** The person loses all access to the course's DRVMs. Their account, DRVM and copies stay. */
  async remove(actor: Actor, reference: string, user: string): Promise<void> {
    const course = await this.courses.find(actor, reference, 'teach');
    await this.#change(actor, course, user, 'course.remove', {}, async (tx, userId) => {
      const where = { courseId: course.id, userId };
      if ((await tx.courseStaff.count({ where })) > 0) await this.courses.find(actor, course.id, 'write');
      else if ((await tx.courseMember.count({ where })) === 0)
        throw new DrvsError('NotFound', msg`the course ${course.name} has no member ${user}`, {
          hint: msg`See \`drvs course show ${course.name}\`.`,
        });
      await releaseOwner(tx, actor, course.id, userId, user);
      await removePeople(tx, course, [userId]);
    });
  }

  #change(
    actor: Actor,
    course: CourseRow,
    user: string,
    action: string,
    details: object,
    change: (tx: Transaction, userId: string) => Promise<void>,
  ): Promise<void> {
    return this.courses.exclusively(course, () =>
      this.database.system(async (tx) => {
        const { id, name } = (await findUsersOf(tx, course.tenant, [user], 'user')).get(user)!;
        await change(tx, id);
        await this.audit.append(tx, actor, action, `course/${course.name}`, course.tenantId, {
          user: name,
          ...details,
        });
      }),
    );
  }
}

/** A user name wins over another user's address. @throws DrvsError InvalidInput for an address that several have */
async function userNameOf(tx: Transaction, tenantId: string, person: string): Promise<string> {
  const text = person.trim().toLowerCase();
  const users = await tx.user.findMany({ where: { tenantId, OR: [{ name: text }, { email: text }] } });
  if (users.length === 1) return users[0]!.name;
  if (users.length === 0 || users.some(({ name }) => name === text)) return text;
  throw new DrvsError('InvalidInput', msg`several users have the address ${text}`, {
    field: 'user',
    hint: 'Give the user name instead.',
  });
}

/** A course whose creator stops teaching it passes to the administrators, and no longer uses that quota. @throws DrvsError */
async function releaseOwner(
  tx: Transaction,
  actor: Actor,
  id: string,
  userId: string,
  name: string,
): Promise<void> {
  if ((await tx.course.count({ where: { id, ownerId: userId } })) === 0) return;
  if (actor.role === 'member') throw isOwner(name);
  await courseRepository.revise(tx, id, { ownerId: null });
}
