import { DrvsError, type RosterRowView, type RosterView } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { z } from 'zod';
import type { Actor } from '../../platform/access/actor.js';
import { requirePermission } from '../../platform/access/permissions.js';
import { Database } from '../../platform/database/database.js';
import { errorSummary, noticeFields } from '../../platform/http/error-summary.js';
import { TableFile } from '../../platform/http/table-file.js';
import { findTenant } from '../tenants/tenants.service.js';
import { readRoster } from './roster-file.js';
import { matchRoster, type RosterMatch } from './roster-match.js';
import { UsersService } from './users.service.js';

export const RosterImport = z.strictObject({
  file: TableFile,
  tenant: z.string().max(100).optional().describe('By name or id; by default your own'),
  dryRun: z.boolean().default(false),
});
export type RosterImport = z.infer<typeof RosterImport>;

/** Adds the people of a roster to a department. It changes and removes nobody, so it can be repeated. */
@Injectable()
export class RosterService {
  constructor(
    private readonly database: Database,
    private readonly users: UsersService,
  ) {}

  async import(actor: Actor, { file, tenant, dryRun }: RosterImport): Promise<RosterView> {
    requirePermission(actor, 'user:write');
    const reference = tenant ?? actor.tenantId;
    if (reference === null) {
      throw new DrvsError('InvalidInput', 'a roster belongs to a department', {
        field: 'tenant',
        hint: 'Name the department; see `drvs tenant list`.',
      });
    }
    const { id: tenantId } = await this.database.as(actor, (tx) => findTenant(tx, reference));
    const { entries, notices } = await readRoster(file);
    const rows: RosterRowView[] = [];
    for (const match of await matchRoster(this.database.unrestricted, tenantId, entries)) {
      const { line, name, displayName, email, role, fault } = match;
      const row: RosterRowView = {
        line,
        name,
        displayName,
        email,
        role,
        outcome: 'refused',
        password: null,
        column: fault?.column ?? null,
        error: null,
      };
      try {
        if (fault) throw fault.error;
        rows.push({ ...row, ...(await this.#add(actor, tenantId, match, dryRun)) });
      } catch (error) {
        if (!(error instanceof DrvsError)) throw error;
        rows.push({ ...row, error: errorSummary(error) });
      }
    }
    return { rows, ...noticeFields(notices) };
  }

  async #add(
    actor: Actor,
    tenant: string,
    { name, displayName, email, role, userId }: RosterMatch,
    dryRun: boolean,
  ): Promise<Partial<RosterRowView>> {
    if (userId !== null) return { outcome: 'exists' };
    if (dryRun) return { outcome: 'new' };
    const made = await this.users.create(actor, { name, displayName, email, tenant, role: role ?? 'member' });
    return { outcome: 'created', password: made.password ?? null };
  }
}
