import { DrvsError, type ResourceAmounts } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { requireAllowedDvos } from '../../identity/tenants/allowed-dvos.js';
import { requireDeviceQuota } from '../../identity/tenants/device-quota.js';
import { requireQuota } from '../../identity/tenants/quota.js';
import { findTenant, quotaOf, usedBy } from '../../identity/tenants/tenants.service.js';
import { findUsersOf } from '../../identity/users/department-users.js';
import type { Actor } from '../../platform/access/actor.js';
import { Database } from '../../platform/database/database.js';
import { sumAmounts } from '../../platform/resources/amounts.js';
import { requireAccounts } from '../access/drvm-people.js';
import { nameTaken } from '../lifecycle/creation.js';
import { placeFor } from '../lifecycle/drvm-batch.js';
import { clusterSnapshot } from '../placement/cluster-snapshot.js';
import { placementRequestOf, type SettledDrvm } from '../placement/drvm-request.js';
import { chargeOf, occupy, requireQuotaToStart } from '../placement/on-demand.js';
import { devicesAsked } from '../placement/placement-terms.js';
import { resolveAffinities } from '../placement/placement-writes.js';

/** Plans one creation after another on a copy of the ledger, of which each takes its part. */
export interface ForkedLedger {
  /** @returns the nodes. @throws DrvsError as the creation would */
  place(request: SettledDrvm): Promise<string[]>;
}

@Injectable()
export class ImportPlanner {
  constructor(private readonly database: Database) {}

  async begin(actor: Actor): Promise<ForkedLedger> {
    const { unrestricted: tx } = this.database;
    const provided = await tx.providedDevice.findMany({ distinct: ['type'], select: { type: true } });
    const types = provided.map(({ type }) => type);
    const nodes = await clusterSnapshot(tx, undefined, types);
    const taken = new Map<string, { amounts: ResourceAmounts; devices: Record<string, number> }>();
    return {
      place: async (request) => {
        const reference = request.tenant ?? actor.tenantId;
        if (reference === null) {
          throw new DrvsError('InvalidInput', 'a DRVM belongs to a department', {
            field: 'tenant',
            hint: 'Name it in a column `department`, or use a template of a department.',
          });
        }
        const tenant = await this.database.as(actor, (own) => findTenant(own, reference));
        await requireAllowedDvos(tx, actor, tenant, request.dvos);
        if (request.owner !== undefined) await findUsersOf(tx, tenant, [request.owner], 'owner');
        await requireAccounts(tx, actor, request);
        const exists = await tx.drvm.count({ where: { tenantId: tenant.id, name: request.name } });
        if (exists > 0) throw nameTaken(tenant, request.name);
        const before = taken.get(tenant.id) ?? {
          amounts: await usedBy(tx, tenant.id),
          devices: {},
        };
        const placement = placementRequestOf(request, await resolveAffinities(this.database, actor, request));
        const charge = chargeOf(request, placement.total);
        if (request.onDemand) requireQuotaToStart(tenant.name, quotaOf(tenant), placement.total);
        requireQuota(tenant.name, quotaOf(tenant), before.amounts, charge);
        const devices = devicesAsked(request, before.devices);
        await requireDeviceQuota(tx, tenant.id, devices);
        const plan = placeFor(actor, { input: request, request: placement }, nodes);
        occupy(nodes, plan, request);
        const amounts = sumAmounts([before.amounts, charge]);
        taken.set(tenant.id, { amounts, devices });
        return plan.slices.map(({ node }) => node);
      },
    };
  }
}
