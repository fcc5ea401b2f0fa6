import {
  capabilitiesOf,
  type DrvmView,
  DrvsError,
  NODE_DOWN_AFTER_MS,
  type OperationView,
  type PlanView,
} from '@drvs/contracts';
import { isEligible, type PlacementPlan, type PlacementRequest } from '@drvs/policy';
import { Injectable } from '@nestjs/common';
import { lockInventories } from '../../cluster/nodes/inventory.repository.js';
import { requireAllowedDvos } from '../../identity/tenants/allowed-dvos.js';
import { requireDeviceQuota } from '../../identity/tenants/device-quota.js';
import { requirePersonalQuota } from '../../identity/tenants/personal-quota.js';
import { requireQuota } from '../../identity/tenants/quota.js';
import { quotaOf, readTenant, usedBy } from '../../identity/tenants/tenants.service.js';
import { findUsersOf, type Named } from '../../identity/users/department-users.js';
import { OperationsService } from '../../operations/operations.service.js';
import { type Actor, actorLabel } from '../../platform/access/actor.js';
import { requirePermission, seesWholeCluster } from '../../platform/access/permissions.js';
import { auditDetails } from '../../platform/audit/audit-details.js';
import { Database, type Transaction } from '../../platform/database/database.js';
import { lockTenant } from '../../platform/database/lock-tenant.js';
import {
  CAPACITY_EXCEEDED,
  DEVICE_NOT_TO_BE_HAD,
  EXCLUSIVITY_VIOLATED,
  NOT_APART,
  NOT_IN_STEP,
  sqlState,
  violates,
} from '../../platform/database/sql-state.js';
import { administersDrvms, personOf } from '../../platform/grants/drvm-access.js';
import { sumAmounts } from '../../platform/resources/amounts.js';
import { SiteService } from '../../platform/settings/site.service.js';
import { requireAccounts } from '../access/drvm-people.js';
import { requireEnvironment } from '../model/drvm-environment.js';
import { withPinnedImage } from '../model/drvm-image.js';
import { claimedPlan } from '../placement/candidate-store.js';
import { type ChecksummedNode, clusterSnapshot } from '../placement/cluster-snapshot.js';
import { warningsField, withDefaults } from '../placement/drvm-defaults.js';
import {
  NewDrvm,
  placementRequestOf,
  planViewOf,
  type SettledDrvm,
  tenantAsked,
} from '../placement/drvm-request.js';
import { withHostNotes } from '../placement/host-notes.js';
import { leaseColumns } from '../placement/lease-request.js';
import { chargeOf, requireQuotaToStart, withoutLoad } from '../placement/on-demand.js';
import { type Affinities, devicesAsked, NO_AFFINITIES } from '../placement/placement-terms.js';
import { resolveAffinities, writeDevices } from '../placement/placement-writes.js';
import { leaseRepository } from '../repositories/lease.repository.js';
import type { BackupWork } from './backup-work.js';
import {
  Creation,
  type CreationTenant,
  type CreatorNames,
  LEDGER_CREATE,
  type LedgerResult,
  nameTaken,
  PlanOvertaken,
} from './creation.js';
import { type BatchMember, type NewDrvms, type PlacedMember, placeAll, placeFor } from './drvm-batch.js';

/** Plans made without locks that may be overtaken by others; after these one is made under the lock of the ledger. */
const OPTIMISTIC_PLANS = 2;

/** Why the ledger refused a plan that was good when it was made. */
const OVERTAKEN_STATES = [
  CAPACITY_EXCEEDED,
  EXCLUSIVITY_VIOLATED,
  NOT_IN_STEP,
  NOT_APART,
  DEVICE_NOT_TO_BE_HAD,
];

function isOvertaken(error: unknown): boolean {
  if (error instanceof PlanOvertaken) return true;
  const state = sqlState(error);
  return (
    (state !== null && OVERTAKEN_STATES.includes(state)) ||
    violates(error, 'device_allocation') ||
    violates(error, 'identity') ||
    violates(error, 'slice_exclusive_node')
  );
}

function candidateOvertaken(cause: unknown): DrvsError {
  return new DrvsError(
    'StateConflict',
    'this candidate is outdated: its resources have been allocated since it was listed',
    {
      field: 'candidate',
      hint: 'List the candidates again (`drvs drvm candidates`), or create it without one.',
      cause,
    },
  );
}

const deviceTypesOf = ({ devices = [] }: PlacementRequest): string[] => devices.map(({ type }) => type);

export interface Created {
  operation: OperationView;
  drvm: DrvmView;
  warnings?: string[];
}

/** The backup that a new DRVM is made from, and the owner that it keeps. */
interface Restore {
  work: BackupWork;
  owner?: Named;
}

/** The nodes as they were seen, what the DRVMs are bound to, and what the audit says. */
type WhatWasSeen = [seen: readonly ChecksummedNode[], affinities: Affinities, names: CreatorNames];

/** A DRVM of a batch, and the operation that builds it. */
export interface CreatedDrvm {
  operationId: string;
  drvm: DrvmView;
  warnings?: string[];
}

/** Plans new DRVMs, allocates their resources, and accepts the operations that build them. */
@Injectable()
export class DrvmCreationService {
  constructor(
    private readonly database: Database,
    private readonly operations: OperationsService,
    private readonly site: SiteService,
  ) {}

  /** Where it would be placed now; nothing is changed. */
  async plan(actor: Actor, input: NewDrvm): Promise<PlanView> {
    requirePermission(actor, 'drvm:write');
    return this.#plan(actor, input);
  }

  async #plan(actor: Actor, asked: NewDrvm): Promise<PlanView> {
    const site = await this.site.defaultDvos();
    const input = withDefaults(asked, site);
    const tenant = await this.#tenantFor(actor, input);
    const [owner] = await this.#ownersOf(tenant, [input]);
    await withPinnedImage(this.database.unrestricted, tenant, input);
    await requireAccounts(this.database.unrestricted, actor, input);
    await requireEnvironment(this.database.unrestricted, tenant, input);
    const affinities = await resolveAffinities(this.database, actor, input);
    const request = placementRequestOf(input, affinities);
    return this.database
      .system(async (tx) => {
        await refuseTakenName(tx, tenant, input.name);
        if (!administersDrvms(actor)) await requirePersonalQuota(tx, tenant.id, owner!.id, request.total);
        await this.#requireQuota(tx, tenant.id, [{ input, request }]);
        await requireDeviceQuota(tx, tenant.id, devicesAsked(input));
        const snapshot = await clusterSnapshot(tx, undefined, deviceTypesOf(request));
        const plan = placeFor(actor, { input, request }, snapshot);
        return {
          ...planViewOf(plan, input, snapshot, seesWholeCluster(actor)),
          ...warningsField(asked, site),
        };
      })
      .catch(async (error: unknown) => {
        throw await withHostNotes(this.database.unrestricted, error, input.dvos);
      });
  }

  /**
   * Takes the resources and accepts the operation that builds the DRVM, in one transaction. Several may compete for
   * the last free resources: a plan that was overtaken is made again from what is left, at last under the lock of the
   * whole ledger, so that whoever is refused is refused for a reason that was true at that moment.
   */
  async create(actor: Actor, asked: NewDrvm, restore?: Restore): Promise<Created> {
    requirePermission(actor, 'drvm:write');
    return this.#create(actor, asked, restore);
  }

  /** A member's own DRVM, within the personal quota. @param template what a template of the department says */
  async createOwn(actor: Actor, template: NewDrvm): Promise<Created> {
    return this.#create(actor, await this.#asOwn(actor, template));
  }

  async planOwn(actor: Actor, template: NewDrvm): Promise<PlanView> {
    return this.#plan(actor, await this.#asOwn(actor, template));
  }

  async #asOwn(actor: Actor, template: NewDrvm): Promise<NewDrvm> {
    const owner = await this.database.as(actor, personOf);
    if (owner !== null) return { ...template, owner };
    throw new DrvsError('NotAllowed', 'this token belongs to no member, so nobody would own the DRVM', {
      hint: 'Sign in as yourself: `drvs login URL`.',
    });
  }

  async #create(actor: Actor, asked: NewDrvm, restore?: Restore): Promise<Created> {
    const site = await this.site.defaultDvos();
    const settled = withDefaults(asked, site);
    const tenant = await this.#tenantFor(actor, settled);
    const [owner = restore?.owner] = await this.#ownersOf(tenant, [settled]);
    const input = await withPinnedImage(this.database.unrestricted, tenant, settled);
    await requireAccounts(this.database.unrestricted, actor, input);
    // That of a backup may still be being rebuilt.
    if (!restore) await requireEnvironment(this.database.unrestricted, tenant, input);
    const affinities = await resolveAffinities(this.database, actor, input);
    const request = placementRequestOf(input, affinities);
    if (input.lease) leaseColumns(input.lease, new Date());
    for (let attempt = 0; ; attempt++) {
      // A candidate is what was chosen: when it is overtaken no other one takes its place.
      const isLast = attempt >= OPTIMISTIC_PLANS || input.candidate !== undefined;
      try {
        const created = await this.#tryCreate(
          actor,
          tenant,
          { input, request, owner, restore: restore?.work },
          affinities,
          isLast,
        );
        return { ...created, ...warningsField(asked, site) };
      } catch (error) {
        if (!isOvertaken(error)) throw await withHostNotes(this.database.unrestricted, error, input.dvos);
        if (isLast) throw input.candidate === undefined ? error : candidateOvertaken(error);
      }
    }
  }

  async #tryCreate(
    actor: Actor,
    tenant: CreationTenant,
    member: BatchMember,
    affinities: Affinities,
    underLock: boolean,
  ): Promise<Created> {
    const { input, request } = member;
    let seen: ChecksummedNode[] = [];
    let planned: PlacementPlan | null = null;
    if (input.candidate !== undefined) {
      planned = await claimedPlan(this.database, tenant.id, input, request);
    } else if (!underLock) {
      seen = await this.#snapshotFor(this.database.unrestricted, request, affinities);
      planned = placeFor(actor, member, seen);
    }
    const creationOf = (plan: PlacementPlan) => this.#creation(actor, tenant, [{ ...member, plan }]);
    const namesOf = ({ slices }: PlacementPlan) => ({
      label: actorLabel(actor),
      action: 'drvm.create' as const,
      object: `drvm/${input.name}`,
      details: auditDetails(actor, {
        ...request.total,
        nodes: slices.map(({ node }) => node),
        exclusive: request.exclusive,
        backup: member.restore?.backup,
        owner: member.owner?.name,
      }),
    });
    const isAlone =
      input.devices === undefined && input.lease === undefined && !input.onDemand && !isBound(affinities);
    const isSelfService = !administersDrvms(actor);
    if (planned && isAlone && input.candidate === undefined && !isSelfService) {
      const creation = creationOf(planned);
      const [made] = await this.#write(creation, seen, affinities, namesOf(planned));
      return made!;
    }
    return this.database.system(async (tx) => {
      // The tenant's row orders creations of one tenant, so that its quota is not passed by two at once.
      await lockTenant(tx, tenant.id);
      await refuseTakenName(tx, tenant, input.name);
      if (isSelfService) await requirePersonalQuota(tx, tenant.id, member.owner!.id, request.total);
      await this.#requireQuota(tx, tenant.id, [member]);
      await requireDeviceQuota(tx, tenant.id, devicesAsked(input));
      const plan = planned ?? (await this.#planUnderLock(tx, actor, member, affinities));
      const now = await requireStillFree(tx, plan, member);
      const creation = creationOf(plan);
      const [made] = await this.#writeIn(tx, creation, now, affinities, namesOf(plan));
      const drvm = { id: made!.drvm.id, tenantId: tenant.id };
      await writeDevices(tx, drvm, plan);
      const lease = input.lease && leaseColumns(input.lease, new Date());
      if (lease) await leaseRepository.create(tx, { drvmId: drvm.id, tenantId: drvm.tenantId, ...lease });
      return made!;
    });
  }

  #creation(actor: Actor, tenant: CreationTenant, placed: readonly PlacedMember[]): Creation {
    const restore = placed[0]?.restore;
    return new Creation(tenant, placed, (drvm, slices) =>
      this.operations.rowsOf({
        kind: restore ? 'drvm.import' : 'drvm.create',
        subject: `drvm/${drvm.name}`,
        tenantId: tenant.id,
        drvmId: drvm.id,
        params: restore ?? {
          ...(drvm.onDemand && { storageOnly: true }),
          ...(capabilitiesOf(drvm.dvos).guests && { mayBuildImage: true }),
        },
        actor,
        slices,
      }),
    );
  }

  /** One statement, which is a transaction by itself: no lock is held while the disk turns. */
  async #write(creation: Creation, ...how: WhatWasSeen): Promise<Created[]> {
    const values = [jsonOf(creation, how)];
    const [row] = await this.database.systemChange<{ answer: LedgerResult }>(LEDGER_CREATE, values);
    const made = creation.made(row!.answer);
    this.operations.admitSoon();
    return made;
  }

  /** The same within a transaction in which more is written. */
  async #writeIn(tx: Transaction, creation: Creation, ...how: WhatWasSeen): Promise<Created[]> {
    const [row] = await tx.$queryRaw<{ answer: LedgerResult }[]>`
      SELECT ledger_create(${jsonOf(creation, how)}::jsonb) AS answer`;
    const made = creation.made(row!.answer);
    this.database.afterCommit(tx, () => this.operations.admitSoon());
    return made;
  }

  /**
   * Creates several DRVMs of a tenant, all or none: planned one after another on one snapshot, written down by one
   * statement. As for one, a plan that was overtaken is made again, at last under the lock of the whole ledger.
   */
  async createMany(actor: Actor, input: NewDrvms): Promise<CreatedDrvm[]> {
    requirePermission(actor, 'drvm:write');
    const site = await this.site.defaultDvos();
    const asked = input.drvms.map((one) => NewDrvm.parse({ ...one, tenant: input.tenant }));
    const members = asked.map((one): BatchMember => {
      const member = withDefaults(one, site);
      return { input: member, request: placementRequestOf(member) };
    });
    const tenant = await this.#tenantFor(actor, ...members.map(({ input }) => input));
    const owners = await this.#ownersOf(tenant, input.drvms);
    for (const [index, member] of members.entries()) {
      member.owner = owners[index];
      member.input = await withPinnedImage(this.database.unrestricted, tenant, member.input);
      await requireEnvironment(this.database.unrestricted, tenant, member.input);
    }
    // Each check reads all nodes.
    const alike = Map.groupBy(members, ({ input: { dvos, accounts, nodes } }) =>
      [dvos, accounts, nodes].join(),
    );
    for (const [first] of alike.values())
      await requireAccounts(this.database.unrestricted, actor, first!.input);
    for (let attempt = 0; ; attempt++) {
      const isLast = attempt >= OPTIMISTIC_PLANS;
      try {
        const made = await this.#tryCreateMany(actor, tenant, members, isLast);
        return made.map(({ operation, drvm }, index) => ({
          operationId: operation.id,
          drvm,
          ...warningsField(asked[index]!, site),
        }));
      } catch (error) {
        if (isOvertaken(error) && !isLast) continue;
        const { dvos } = (members.find(({ request }) => request.host) ?? members[0]!).input;
        throw await withHostNotes(this.database.unrestricted, error, dvos);
      }
    }
  }

  async #tryCreateMany(
    actor: Actor,
    tenant: CreationTenant,
    members: readonly BatchMember[],
    underLock: boolean,
  ): Promise<Created[]> {
    const total = sumAmounts(members.map(({ request }) => request.total));
    const names = {
      label: actorLabel(actor),
      action: 'drvm.create-many' as const,
      object: `tenant/${tenant.name}`,
      details: auditDetails(actor, { drvms: members.map(({ input }) => input.name), total: { ...total } }),
    };
    if (!underLock && !members.some(({ input }) => input.onDemand)) {
      const seen = await clusterSnapshot(this.database.unrestricted, undefined, [], []);
      const creation = this.#creation(actor, tenant, placeAll(actor, members, seen));
      return this.#write(creation, seen, NO_AFFINITIES, names);
    }
    return this.database.system(async (tx) => {
      await lockTenant(tx, tenant.id);
      await this.#requireQuota(tx, tenant.id, members);
      await lockInventories(tx);
      const seen = await clusterSnapshot(tx, undefined, [], []);
      const creation = this.#creation(actor, tenant, placeAll(actor, members, seen));
      return this.#writeIn(tx, creation, seen, NO_AFFINITIES, names);
    });
  }

  /** @throws DrvsError NotAllowed if the tenant may not have one of these kinds */
  async #tenantFor(actor: Actor, ...inputs: SettledDrvm[]): Promise<CreationTenant> {
    const tenant = await readTenant(this.database, actor, tenantAsked(actor, inputs[0]!));
    for (const dvos of new Set(inputs.map((input) => input.dvos)))
      await requireAllowedDvos(this.database.unrestricted, actor, tenant, dvos);
    return tenant;
  }

  /** In the order of the requests. @throws DrvsError NotFound for an owner who is not in the department */
  async #ownersOf(tenant: Named, inputs: readonly { owner?: string }[]): Promise<(Named | undefined)[]> {
    const references = inputs.flatMap(({ owner }) => owner ?? []);
    const users = await findUsersOf(this.database.unrestricted, tenant, references, 'owner');
    return inputs.map(({ owner }) => (owner === undefined ? undefined : users.get(owner)));
  }

  async #requireQuota(tx: Transaction, tenantId: string, members: readonly BatchMember[]): Promise<void> {
    const tenant = await tx.tenant.findUnique({ where: { id: tenantId } });
    if (!tenant) throw new DrvsError('NotFound', 'the department was removed meanwhile', { field: 'tenant' });
    for (const { input, request } of members)
      if (input.onDemand) requireQuotaToStart(tenant.name, quotaOf(tenant), request.total);
    const asked = sumAmounts(members.map(({ input, request }) => chargeOf(input, request.total)));
    requireQuota(tenant.name, quotaOf(tenant), await usedBy(tx, tenantId), asked);
  }

  /** Where nodes are named no others matter. */
  #snapshotFor(
    tx: Transaction,
    request: PlacementRequest,
    affinities: Affinities,
    isOfAll = false,
  ): Promise<ChecksummedNode[]> {
    const only =
      Array.isArray(request.nodes) && !isOfAll ? { names: request.nodes as readonly string[] } : undefined;
    const about = [...affinities.together, ...affinities.apart];
    return clusterSnapshot(tx, only, deviceTypesOf(request), about);
  }

  /** Nobody else can give or free anything until this transaction ends; all take these locks in the same order. */
  async #planUnderLock(
    tx: Transaction,
    actor: Actor,
    member: BatchMember,
    affinities: Affinities,
  ): Promise<PlacementPlan> {
    await lockInventories(tx);
    return placeFor(actor, member, await this.#snapshotFor(tx, member.request, affinities, true));
  }
}

const isBound = ({ together, apart }: Affinities): boolean => together.length > 0 || apart.length > 0;

function jsonOf(creation: Creation, [seen, affinities, names]: WhatWasSeen): string {
  return creation.toJson(seen, Date.now() - NODE_DOWN_AFTER_MS, affinities, names);
}

/** Locks the inventories of the plan's nodes and reads them again. @returns them as they are now. @throws PlanOvertaken */
async function requireStillFree(
  tx: Transaction,
  plan: PlacementPlan,
  { input, request }: BatchMember,
): Promise<ChecksummedNode[]> {
  const ids = plan.slices.map(({ nodeId }) => nodeId);
  await lockInventories(tx, ids);
  const nodes = await clusterSnapshot(tx, ids);
  const now = new Map(nodes.map((node) => [node.id, input.onDemand ? withoutLoad(node) : node]));
  for (const { nodeId, amounts, exclusive } of plan.slices) {
    const node = now.get(nodeId);
    const fits =
      node !== undefined &&
      isEligible(node, { ...request, exclusive }) &&
      node.free.cpuMilli >= amounts.cpuMilli &&
      node.free.memoryMiB >= amounts.memoryMiB &&
      (request.host?.isPooled || Math.max(0, node.free.diskGiB) >= amounts.diskGiB) &&
      Math.max(0, node.free.networkMbps) >= amounts.networkMbps;
    if (!fits) throw new PlanOvertaken(`node ${nodeId} no longer has the resources that the plan needs`);
  }
  return nodes;
}

async function refuseTakenName(tx: Transaction, tenant: CreationTenant, name: string): Promise<void> {
  const taken = await tx.drvm.findUnique({ where: { tenantId_name: { tenantId: tenant.id, name } } });
  if (taken) throw nameTaken(tenant, name);
}
