import { DrvsError, msg, type ResourceAmounts } from '@drvs/contracts';
import { type NodeSnapshot, type PlacementPlan } from '@drvs/policy';
import { Injectable } from '@nestjs/common';
import { requireAllowedDvos } from '../../identity/tenants/allowed-dvos.js';
import { requireDeviceQuota } from '../../identity/tenants/device-quota.js';
import { requireQuota } from '../../identity/tenants/quota.js';
import { findTenant, quotaOf, usedBy } from '../../identity/tenants/tenants.service.js';
import { findUsersOf } from '../../identity/users/department-users.js';
import type { Actor } from '../../platform/access/actor.js';
import { seesWholeCluster } from '../../platform/access/permissions.js';
import { Database } from '../../platform/database/database.js';
import { sumAmounts } from '../../platform/resources/amounts.js';
import { requireAccounts } from '../access/drvm-people.js';
import { clusterSnapshot } from '../placement/cluster-snapshot.js';
import { placementRequestOf, type SettledDrvm, withoutNodes } from '../placement/drvm-request.js';
import { chargeOf, placeNew, requireQuotaToStart, takeFrom } from '../placement/on-demand.js';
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
    const types = await tx.providedDevice.findMany({ distinct: ['type'], select: { type: true } });
    let nodes: NodeSnapshot[] = await clusterSnapshot(
      tx,
      undefined,
      Date.now(),
      types.map(({ type }) => type),
    );
    const taken = new Map<string, { amounts: ResourceAmounts; devices: Record<string, number> }>();
    return {
      place: async (request) => {
        const reference = request.tenant ?? actor.tenantId;
        if (reference === null) {
          throw new DrvsError('InvalidInput', 'a DRVM belongs to a tenant', {
            field: 'tenant',
            hint: 'Name it in a column `tenant`, or use a template of a department.',
          });
        }
        const tenant = await this.database.as(actor, (own) => findTenant(own, reference));
        await requireAllowedDvos(tx, actor, tenant, request.dvos);
        if (request.owner !== undefined) await findUsersOf(tx, tenant, [request.owner], 'owner');
        await requireAccounts(tx, actor, request);
        const exists = await tx.drvm.count({ where: { tenantId: tenant.id, name: request.name } });
        if (exists > 0) {
          throw new DrvsError(
            'AlreadyExists',
            msg`the tenant ${tenant.name} has a DRVM named ${request.name}`,
            {
              field: 'name',
            },
          );
        }
        const before = taken.get(tenant.id) ?? {
          amounts: await usedBy(tx, tenant.id),
          devices: {},
        };
        const placement = placementRequestOf(request, await resolveAffinities(this.database, actor, request));
        const charge = chargeOf(request, placement.total);
        if (request.onDemand) requireQuotaToStart(tenant.name, quotaOf(tenant), placement.total);
        requireQuota(tenant.name, quotaOf(tenant), before.amounts, charge);
        const devices = sum(before.devices, devicesAsked(request));
        await requireDeviceQuota(tx, tenant.id, devices);
        const plan = placed(actor, () => placeNew(request, placement, nodes));
        nodes = afterPlan(nodes, plan, request);
        const amounts = sumAmounts([before.amounts, charge]);
        taken.set(tenant.id, { amounts, devices });
        return plan.slices.map(({ node }) => node);
      },
    };
  }
}

function placed(actor: Actor, work: () => PlacementPlan): PlacementPlan {
  try {
    return work();
  } catch (error) {
    if (error instanceof DrvsError && !seesWholeCluster(actor)) throw withoutNodes(error);
    throw error;
  }
}

function afterPlan(
  nodes: readonly NodeSnapshot[],
  { slices }: PlacementPlan,
  request: SettledDrvm,
): NodeSnapshot[] {
  const byNode = new Map(slices.map((slice) => [slice.nodeId, slice]));
  return nodes.map((node) => {
    const slice = byNode.get(node.id);
    if (!slice) return node;
    const free = takeFrom(node, request, slice.amounts);
    const given = new Set((slice.devices ?? []).map(({ id }) => id));
    return {
      ...node,
      free,
      slices: node.slices + 1,
      isExclusive: node.isExclusive || slice.exclusive,
      devices: (node.devices ?? []).map((device) => ({
        ...device,
        isFree: device.isFree && !given.has(device.id),
      })),
    };
  });
}

function sum(
  a: Readonly<Record<string, number>>,
  b: Readonly<Record<string, number>>,
): Record<string, number> {
  const all: Record<string, number> = { ...a };
  for (const [name, count] of Object.entries(b)) all[name] = (all[name] ?? 0) + count;
  return all;
}
