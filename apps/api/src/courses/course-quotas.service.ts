import { type CourseQuotaView, DrvsError, msg } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import type { Actor } from '../platform/access/actor.js';
import { requirePermission } from '../platform/access/permissions.js';
import { AuditService } from '../platform/audit/audit.service.js';
import { Database } from '../platform/database/database.js';
import { byReference } from '../platform/http/reference.js';
import { courseQuotaRepository, courseQuotaViews } from './course-quota.js';

/** Which members may create courses, and with how many DRVMs. */
@Injectable()
export class CourseQuotasService {
  constructor(
    private readonly database: Database,
    private readonly audit: AuditService,
  ) {}

  /** A member sees only their own. */
  async list(actor: Actor): Promise<CourseQuotaView[]> {
    const rows = await this.database.as(actor, (tx) => tx.courseQuota.findMany());
    return courseQuotaViews(
      this.database.unrestricted,
      rows.map(({ userId }) => userId),
    );
  }

  /** A lower quota, or none, takes no course or DRVM away. */
  async set(actor: Actor, reference: string, drvms: number | null): Promise<CourseQuotaView[]> {
    requirePermission(actor, 'course:write');
    const user = await this.database.as(actor, (tx) =>
      tx.user.findFirst({
        where: byReference(reference),
        select: { id: true, name: true, role: true, tenantId: true },
      }),
    );
    if (!user) throw new DrvsError('NotFound', msg`there is no user ${reference}`, { field: 'user' });
    const { id, name, role, tenantId } = user;
    if (tenantId === null || (role !== 'member' && drvms !== null)) {
      throw new DrvsError(
        'StateConflict',
        msg`${name} is not a member, and only members have a course quota`,
        {
          field: 'user',
          hint: 'Administrators create courses without one.',
        },
      );
    }
    await this.database.system(async (tx) => {
      await courseQuotaRepository.set(tx, id, tenantId, drvms);
      await this.audit.append(tx, actor, 'course.quota', `user/${name}`, tenantId, { drvms });
    });
    return this.list(actor);
  }
}
