import { DrvsError, msg, type ViewerView } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import type { Authenticated } from '../../platform/access/actor.js';
import { requirePermission } from '../../platform/access/permissions.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { Database } from '../../platform/database/database.js';
import { byReference } from '../../platform/http/reference.js';
import { roleOf } from './actors.js';
import { credentialRepository } from './credential.repository.js';

/** How long a view as another user or department lasts. */
const VIEW_AS_MS = 15 * 60_000;

/** The subject of a view: a department, which is seen with an auditor's rights, or a user. */
export type ViewedAs = { tenant: string; user?: undefined } | { user: string; tenant?: undefined };

/** Describes the signed-in user, and lets a supra-administrator view the cluster as somebody else. */
@Injectable()
export class ViewerService {
  constructor(
    private readonly database: Database,
    private readonly audit: AuditService,
  ) {}

  async viewer({ actor, csrfToken, viewUntil, viewed }: Authenticated): Promise<ViewerView> {
    const tenant =
      actor.tenantId === null
        ? null
        : await this.database.unrestricted.tenant.findUnique({ where: { id: actor.tenantId } });
    return {
      id: actor.userId ?? actor.tokenId ?? '',
      name: actor.name,
      role: actor.role,
      tenant: tenant?.name ?? null,
      viewUntil: viewUntil?.toISOString() ?? null,
      viewed,
      ...(csrfToken === null ? {} : { csrfToken }),
    };
  }

  /**
   * A supra-administrator sees what a department sees, or one person with the rights that this one has, for a while, and
   * changes nothing meanwhile. The department finds it in its audit.
   * @throws DrvsError StateConflict for an API token, which has no session, and while already viewing as another user
   */
  async viewAs(authenticated: Authenticated, { tenant, user }: ViewedAs): Promise<ViewerView> {
    const { actor, sessionHash: hash, viewUntil } = authenticated;
    if (viewUntil !== null)
      throw new DrvsError('StateConflict', 'you are already viewing as another user or department', {
        hint: 'End that view first.',
      });
    requirePermission(actor, 'tenant:write');
    if (hash === null)
      throw new DrvsError(
        'StateConflict',
        'viewing as another user or department needs a session, not an API token',
        {
          hint: 'Create a read-only token instead: `drvs token create NAME --tenant DEPARTMENT --role auditor --expires 15m`.',
        },
      );
    const until = new Date(Date.now() + VIEW_AS_MS);
    const [eyes, viewed] = await this.database.system(async (tx) => {
      const field = user === undefined ? 'tenant' : 'user';
      const where = byReference(user ?? tenant ?? '');
      const person = user === undefined ? null : await tx.user.findFirst({ where });
      const department = user === undefined ? await tx.tenant.findFirst({ where }) : null;
      const found = person ?? department;
      if (!found)
        throw new DrvsError(
          'NotFound',
          user === undefined ? msg`there is no department ${tenant}` : msg`there is no user ${user}`,
          {
            field,
            hint: msg`See \`drvs ${field} list\`.`,
          },
        );
      const viewAsTenantId = person === null ? found.id : person.tenantId;
      await credentialRepository.setSessionView(tx, hash, {
        viewAsTenantId,
        viewAsUserId: person?.id ?? null,
        viewUntil: until,
      });
      await this.audit.append(tx, actor, 'auth.view-as', `${field}/${found.name}`, viewAsTenantId, {
        until: until.toISOString(),
      });
      const role = person === null ? 'auditor' : roleOf(person.role);
      return [{ ...actor, role, tenantId: viewAsTenantId }, person?.name ?? null] as const;
    });
    return this.viewer({ ...authenticated, actor: eyes, viewed, viewUntil: until });
  }

  /** Ends the view as another user or department. It does nothing if there is no such view. */
  async endViewAs(authenticated: Authenticated): Promise<void> {
    const { actor, sessionHash: hash, viewUntil, viewed } = authenticated;
    if (hash === null || viewUntil === null) return;
    await this.database.system(async (tx) => {
      await credentialRepository.setSessionView(tx, hash, {
        viewAsTenantId: null,
        viewAsUserId: null,
        viewUntil: null,
      });
      const tenant = actor.tenantId && (await tx.tenant.findFirst({ where: { id: actor.tenantId } }));
      const object = viewed === null ? `tenant/${tenant ? tenant.name : actor.tenantId}` : `user/${viewed}`;
      await this.audit.append(tx, actor, 'auth.view-as-end', object, actor.tenantId, {});
    });
  }
}
