import {
  type DrvmView,
  DrvsError,
  type EventWords,
  msg,
  type OperationView,
  type ResourceAmounts,
} from '@drvs/contracts';
import { alikeTraitsOf, type HostNeeds, type PlacementPlan, type PlacementRequest } from '@drvs/policy';
import type { Prisma } from '../../gen/client.js';
import { requireQuota } from '../../identity/tenants/quota.js';
import type { PlannedSlice } from '../../operations/operation-plan.js';
import { acceptedView, type OperationRows } from '../../operations/operation-view.js';
import { toJson } from '../../platform/database/database.js';
import { newId } from '../../platform/database/new-id.js';
import { sumAmounts } from '../../platform/resources/amounts.js';
import { noImage } from '../model/drvm-image.js';
import { NOBODY } from '../model/drvm-owner.js';
import type { ChecksummedNode } from '../placement/cluster-snapshot.js';
import { plannedGuestMemory, vmSpecAsked } from '../placement/guest-request.js';
import { chargeOf } from '../placement/on-demand.js';
import type { Affinities } from '../placement/placement-terms.js';
import { type DrvmViewRow, drvmViewOf, INITIAL_COLUMNS } from '../repositories/drvm.repository.js';
import { ceilingColumns } from '../specs/container-spec.js';
import type { PlacedMember } from './drvm-batch.js';

/** The statement that stores planned DRVMs; the database function documents its checks. */
export const LEDGER_CREATE = {
  name: 'ledger-create',
  text: 'SELECT ledger_create($1::jsonb) AS answer',
};

/** The plan was overtaken: what it counted on has been given to somebody else meanwhile. */
export class PlanOvertaken extends Error {}

type CreatedSlice = Omit<DrvmViewRow['slices'][number], 'node' | 'isInStep'> & { nodeId: string };
type Quota = Record<keyof ResourceAmounts, number | null>;
export type LedgerResult =
  | { refused: 'tenant' }
  | { refused: 'name' | 'image'; name: string }
  | { refused: 'quota'; tenant: string; quota: Quota; used: ResourceAmounts }
  | { refused: 'overtaken'; name: string }
  | { refused?: undefined; slices: CreatedSlice[]; createdAtMs: number };

export interface CreationTenant {
  id: string;
  name: string;
}

export interface CreatorNames {
  /** As the audit and events name the actor. */
  label: string;
  action: 'drvm.create' | 'drvm.create-many';
  object: string;
  details: Prisma.InputJsonObject;
}

type ChosenSlice = PlacementPlan['slices'][number] & { sliceId: string };

interface DrvmRows {
  id: string;
  name: string;
  owner: PlacedMember['owner'];
  dvos: string;
  image: string | null;
  request: Prisma.InputJsonObject;
  host: PlacementRequest['host'];
  replicas: number;
  onDemand: boolean;
  replicate: boolean;
  detail: string;
}

/** DRVMs that have their places and are yet to be written down: all their rows, with their ids. */
export class Creation {
  readonly drvms: readonly (DrvmRows & { slices: readonly ChosenSlice[]; operation: OperationRows })[];
  readonly #total: ResourceAmounts;

  /** @param operationOf the operation that builds a DRVM with these slices, as rows */
  constructor(
    readonly tenant: CreationTenant,
    placed: readonly PlacedMember[],
    operationOf: (
      drvm: { id: string; name: string; onDemand: boolean; dvos: string },
      slices: PlannedSlice[],
    ) => OperationRows,
  ) {
    this.#total = sumAmounts(placed.map(({ input, request }) => chargeOf(input, request.total)));
    this.drvms = placed.map(({ input, request, plan, owner }) => {
      const id = newId();
      const slices = plan.slices.map((slice) => ({ ...slice, sliceId: newId(), nodeName: slice.node }));
      const { name, dvos, image, onDemand = false, replicate = false } = input;
      const vm = vmSpecAsked(input);
      const replicas = vm ? 1 : input.replicas;
      // Refuses slices that are too small.
      plannedGuestMemory(input, plan);
      const operation = operationOf({ id, name, onDemand, dvos }, slices);
      const drvm = {
        id,
        name,
        owner,
        dvos,
        image: image ?? null,
        replicas,
        onDemand,
        replicate,
        // A trigger moves `ownerId` to its column.
        request: {
          ...requestColumn(request),
          replicas,
          image,
          vm,
          applications: input.applications,
          environment: input.environment,
          accounts: input.accounts === 'shared' ? undefined : input.accounts,
          // Everybody who may use a guest is root in it, so it is never open unasked.
          ownerId: owner?.id ?? (vm && NOBODY),
          ...(onDemand && { onDemand }),
          ...(replicate && { replicate }),
        },
      };
      return { ...drvm, host: request.host, detail: 'being created', slices, operation };
    });
  }

  /** The argument of `ledger_create`. @param seen the nodes as they were when the places were chosen */
  toJson(
    seen: readonly ChecksummedNode[],
    seenSinceMs: number,
    affinities: Affinities,
    { label, action, object, details }: CreatorNames,
  ): string {
    const used = new Set(this.drvms.flatMap((drvm) => drvm.slices.map(({ nodeId }) => nodeId)));
    const slices = this.drvms
      .flatMap((drvm) =>
        drvm.slices.map(({ sliceId, nodeId, index, amounts, ceiling, exclusive }) => ({
          id: sliceId,
          drvmId: drvm.id,
          nodeId,
          index,
          ...amounts,
          ...(ceiling && ceilingColumns(ceiling)),
          exclusive,
        })),
      )
      // In the order of the nodes' ids, as everybody takes their locks.
      .sort((a, b) => (a.nodeId < b.nodeId ? -1 : 1));
    return JSON.stringify({
      tenantId: this.tenant.id,
      asked: this.#total,
      nodes: seen.filter(({ id }) => used.has(id)).map(({ id, name, seal }) => ({ id, name, seal })),
      seenSince: new Date(seenSinceMs).toISOString(),
      drvms: this.drvms.map(({ id, name, dvos, request, detail, host, slices: own }) => ({
        id,
        name,
        dvos,
        request: { ...request, nodeGroup: host && nodeGroupOf(host, own, seen) },
        detail,
      })),
      affinities: this.drvms.flatMap(({ id }) => [
        ...affinities.together.map((otherId) => ({ drvmId: id, otherId, kind: 'together' })),
        ...affinities.apart.map((otherId) => ({ drvmId: id, otherId, kind: 'apart' })),
      ]),
      slices,
      operations: this.drvms.map(({ operation }) => operation.operation),
      steps: this.drvms.flatMap(({ operation }) => operation.steps),
      events: this.drvms.map((drvm) => {
        const nodes = drvm.slices.map(({ node }) => node).join(', ');
        const words: EventWords = {
          kind: 'drvm.create',
          text: `${label} creates ${drvm.name} on ${nodes}`,
          data: { by: label, nodes },
        };
        return { drvmId: drvm.id, drvm: drvm.name, ...words };
      }),
      audit: { actor: label, action, object, details },
    });
  }

  /**
   * What was made, as it is shown.
   * @throws PlanOvertaken; DrvsError AlreadyExists, QuotaExceeded, NotFound when the ledger did not take it
   */
  made(response: LedgerResult): { operation: OperationView; drvm: DrvmView }[] {
    switch (response.refused) {
      case 'tenant':
        throw new DrvsError('NotFound', 'the department was removed meanwhile', { field: 'tenant' });
      case 'name':
        throw nameTaken(this.tenant, response.name);
      case 'image':
        throw noImage(this.tenant.name, response.name);
      case 'quota':
        requireQuota(response.tenant, response.quota, response.used, this.#total);
        throw new Error('the ledger refused what the quota allows');
      case 'overtaken':
        throw new PlanOvertaken(`node ${response.name} has changed since the placement was planned`);
    }
    const createdAt = new Date(response.createdAtMs);
    const slicesOf = Map.groupBy(response.slices, ({ drvmId }) => drvmId);
    return this.drvms.map(({ owner = null, request, slices: chosen, operation, ...drvm }) => {
      const nameOf = new Map(chosen.map(({ nodeId, node }) => [nodeId, node]));
      const slices = (slicesOf.get(drvm.id) ?? []).map((slice) => ({
        ...slice,
        node: { name: nameOf.get(slice.nodeId) ?? '' },
        isInStep: false,
      }));
      return {
        operation: acceptedView(operation, createdAt),
        drvm: drvmViewOf({
          ...INITIAL_COLUMNS,
          ...drvm,
          createdAt,
          request: request as Prisma.JsonObject,
          tenant: this.tenant,
          owner,
          isPrivate: request.ownerId !== undefined,
          slices,
        }),
      };
    });
  }
}

/** @throws PlanOvertaken if the nodes are not alike: a claimed candidate may have been listed for another kind */
function nodeGroupOf(
  host: HostNeeds,
  slices: readonly ChosenSlice[],
  seen: readonly ChecksummedNode[],
): string[] {
  const nodes = seen.filter(({ id }) => slices.some(({ nodeId }) => nodeId === id));
  const [first, ...others] = nodes.map((node) => alikeTraitsOf(node, host));
  if (first && others.every((traits) => traits?.join() === first.join())) return first;
  throw new PlanOvertaken('the nodes differ in architecture, storage pool or host image');
}

export function nameTaken(tenant: CreationTenant, name: string): DrvsError {
  return new DrvsError('AlreadyExists', msg`the department ${tenant.name} has a DRVM named ${name}`, {
    field: 'name',
    hint: 'Choose another name, or delete that one first.',
  });
}

/** What was asked for, as it is kept with the DRVM. */
function requestColumn(request: PlacementRequest): Prisma.InputJsonObject {
  const { policy, nodes, exclusive, total, ceiling, require, forbid, tolerate, spreadOver } = request;
  return {
    ...total,
    policy,
    exclusive,
    nodes: nodes === null ? null : typeof nodes === 'number' ? nodes : [...nodes],
    ...toJson({ ceiling, require, forbid, tolerate, spreadOver }),
  };
}
