import { DrvsError, type RosterRowView, type RosterView } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { z } from 'zod';
import type { Actor } from '../../platform/access/actor.js';
import { requirePermission } from '../../platform/access/permissions.js';
import { Database } from '../../platform/database/database.js';
import { TableFile } from '../../platform/http/table-file.js';
import { findTenant } from '../tenants/tenants.service.js';
import { type RosterEntry, readRoster } from './roster-file.js';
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
      throw new DrvsError('InvalidInput', 'a roster belongs to a tenant', {
        field: 'tenant',
        hint: 'Name the tenant; see `drvs tenant list`.',
      });
    }
    const { id: tenantId } = await this.database.as(actor, (tx) => findTenant(tx, reference));
    const { entries, notices } = await readRoster(file);
    const rows: RosterRowView[] = [];
    for (const { fault, ...person } of entries) {
      const row: RosterRowView = {
        ...person,
        outcome: 'refused',
        password: null,
        column: fault?.column ?? null,
        error: null,
      };
      try {
        if (fault) throw fault.error;
        requireFirst(row, entries);
        rows.push({ ...row, ...(await this.#add(actor, tenantId, person, dryRun)) });
      } catch (error) {
        if (!(error instanceof DrvsError)) throw error;
        const { code, message, hint } = error;
        rows.push({ ...row, error: { code, message, ...(hint ? { hint } : {}) } });
      }
    }
    return { rows, notices };
  }

  async #add(
    actor: Actor,
    tenantId: string,
    { name, displayName, email, role }: Omit<RosterEntry, 'fault'>,
    dryRun: boolean,
  ): Promise<Partial<RosterRowView>> {
    // User names are unique across departments, so a taken one is no secret.
    const known = await this.database.unrestricted.user.findMany({
      where: { OR: [{ name }, ...(email === null ? [] : [{ tenantId, email }])] },
      select: { name: true, tenantId: true, email: true },
      orderBy: { name: 'asc' },
    });
    const [user] = known.filter(
      (each) => each.tenantId === tenantId && (email === null || (each.email ?? email) === email),
    );
    if (user) return { outcome: 'exists', name: user.name };
    if (known.length > 0) {
      throw new DrvsError('AlreadyExists', `the user name ${name} is taken`, {
        hint: 'Its user has another department or e-mail address. Give another in a column `username`.',
      });
    }
    if (dryRun) return { outcome: 'new' };
    const made = await this.users.create(actor, {
      name,
      displayName,
      email,
      tenant: tenantId,
      role: role ?? 'member',
    });
    return { outcome: 'created', password: made.password ?? null };
  }
}

function requireFirst({ line, name, email }: RosterRowView, entries: readonly RosterEntry[]): void {
  const first = entries.find(
    (each) => !each.fault && (each.name === name || (email !== null && each.email === email)),
  );
  if (first === undefined || first.line === line) return;
  throw new DrvsError(
    'AlreadyExists',
    `${first.name === name ? name : email} is also on line ${first.line}`,
    {
      hint: 'Remove or correct one of the two.',
    },
  );
}
