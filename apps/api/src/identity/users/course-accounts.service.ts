import type { RestrictionView } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { z } from 'zod';
import type { Actor } from '../../platform/access/actor.js';
import { requirePermission } from '../../platform/access/permissions.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { Database } from '../../platform/database/database.js';
import { NEEDS_RESTRICTION, userRepository } from '../auth/user.repository.js';
import { findTenant } from '../tenants/tenants.service.js';

export const RestrictionRequest = z.strictObject({
  tenant: z.string().max(100).optional().describe('A name or id. Default: every tenant that you administer'),
  dryRun: z.boolean().default(false),
});
export type RestrictionRequest = z.infer<typeof RestrictionRequest>;

/** Restricts the accounts that courses of earlier releases created. */
@Injectable()
export class CourseAccountsService {
  constructor(
    private readonly database: Database,
    private readonly audit: AuditService,
  ) {}

  restrict(actor: Actor, { tenant, dryRun }: RestrictionRequest): Promise<RestrictionView> {
    requirePermission(actor, 'user:write');
    return this.database.as(actor, async (tx) => {
      const where = {
        ...NEEDS_RESTRICTION,
        tenantId: tenant === undefined ? undefined : (await findTenant(tx, tenant)).id,
      };
      if (dryRun) return viewOf(await tx.user.findMany({ where, select: { name: true } }));
      const users = await userRepository.restrict(tx, where);
      for (const [tenantId, own] of Map.groupBy(users, (user) => user.tenantId)) {
        const { name } = await findTenant(tx, tenantId!);
        await this.audit.append(tx, actor, 'user.restrict', `tenant/${name}`, tenantId, viewOf(own));
      }
      return viewOf(users);
    });
  }
}

const viewOf = (users: readonly { name: string }[]): RestrictionView => ({
  users: users.map(({ name }) => name).sort(),
});
