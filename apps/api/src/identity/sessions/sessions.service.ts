import { DrvsError, msg, SessionView } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import type { Actor } from '../../platform/access/actor.js';
import { type Permission, requirePermission } from '../../platform/access/permissions.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { Database } from '../../platform/database/database.js';
import { isId } from '../../platform/http/reference.js';
import { SettingsService } from '../../platform/settings/settings.service.js';
import { isActive } from '../auth/account-state.js';
import { credentialRepository } from '../auth/credential.repository.js';
import { isLive, lifetimeMs, SESSION_IDLE_MS } from '../auth/session-terms.js';
import { findUser, type UserRow } from '../auth/user.repository.js';

/** Users list and end their own sessions, and administrators those of their users. `current` is the caller's session. */
@Injectable()
export class SessionsService {
  constructor(
    private readonly database: Database,
    private readonly audit: AuditService,
    private readonly settings: SettingsService,
  ) {}

  async list(actor: Actor, reference: string, current: string | null): Promise<SessionView[]> {
    const user = await this.#user(actor, reference, 'user:read');
    if (!isActive(user)) return [];
    const lifetime = await lifetimeMs(this.settings);
    const rows = await this.database.unrestricted.session.findMany({
      where: { userId: user.id },
      orderBy: { createdAt: 'desc' },
    });
    const views: SessionView[] = [];
    for (const row of rows) {
      if (!(await isLive(this.settings, row, user.role))) continue;
      const createdMs = row.createdAt.getTime();
      views.push({
        id: row.id,
        isCurrent: row.hash === current,
        method: SessionView.shape.method.parse(row.method),
        address: row.address,
        userAgent: row.userAgent,
        createdAt: row.createdAt.toISOString(),
        lastUsedAt: new Date(Math.max(createdMs, row.expiresAt.getTime() - SESSION_IDLE_MS)).toISOString(),
        expiresAt: new Date(createdMs + lifetime).toISOString(),
      });
    }
    return views;
  }

  async end(actor: Actor, reference: string, id: string): Promise<void> {
    const user = await this.#user(actor, reference, 'user:write');
    await this.database.system(async (tx) => {
      if (!isId(id) || (await credentialRepository.endSessions(tx, { userId: user.id, id })) === 0)
        throw new DrvsError('NotFound', msg`${user.name} has no session ${id}`, {
          hint: 'See `drvs session list`.',
        });
      await this.audit.append(tx, actor, 'session.end', `user/${user.name}`, user.tenantId, { id });
    });
  }

  /** All but the caller's. @returns how many */
  async endOthers(actor: Actor, reference: string, current: string | null): Promise<number> {
    const user = await this.#user(actor, reference, 'user:write');
    return this.database.system(async (tx) => {
      const ended = await credentialRepository.endSessions(tx, {
        userId: user.id,
        hash: { not: current ?? '' },
      });
      await this.audit.append(tx, actor, 'session.end', `user/${user.name}`, user.tenantId, { ended });
      return ended;
    });
  }

  /** A token may have been handed to somebody else, so it has no say over its owner's sessions. */
  #user(actor: Actor, reference: string, permission: Permission): Promise<UserRow> {
    const isOwn = actor.tokenId === null && (reference === actor.userId || reference === actor.name);
    if (!isOwn) requirePermission(actor, permission);
    return this.database.as(actor, (tx) => findUser(tx, reference));
  }
}
