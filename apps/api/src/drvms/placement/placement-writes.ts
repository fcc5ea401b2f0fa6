import { DrvsError, NO_RESOURCES } from '@drvs/contracts';
import type { PlacementPlan, PlacementRequest } from '@drvs/policy';
import type { Actor } from '../../platform/access/actor.js';
import type { Database, Transaction } from '../../platform/database/database.js';
import { segmentOf } from '../model/drvm-segment.js';
import { type DrvmRow, findDrvm } from '../model/drvm-view.js';
import { deviceRepository } from '../repositories/device.repository.js';
import { type Affinities, hostOf, nodeTermsOf, type PlacementTerms } from './placement-terms.js';

/** @throws DrvsError NotFound for a DRVM that the actor may not see */
export async function resolveAffinities(
  database: Database,
  actor: Actor,
  { affinity = [], antiAffinity = [] }: PlacementTerms,
): Promise<Affinities> {
  if (affinity.length === 0 && antiAffinity.length === 0) return { together: [], apart: [] };
  return database.as(actor, async (tx) => {
    const ids = async (references: readonly string[]) => {
      const found: string[] = [];
      for (const reference of references) found.push((await findDrvm(tx, reference)).id);
      return [...new Set(found)];
    };
    const together = await ids(affinity);
    const apart = await ids(antiAffinity);
    if (together.some((id) => apart.includes(id))) {
      throw new DrvsError('InvalidInput', 'a DRVM is named in both affinity and antiAffinity', {
        field: 'antiAffinity',
        hint: 'Name it in only one of the lists.',
      });
    }
    return { together, apart };
  });
}

/** What an existing DRVM demands of a node that it comes to, amounts aside. */
export async function rulesOf(
  tx: Transaction,
  drvm: Pick<DrvmRow, 'id' | 'dvos' | 'replicas' | 'request' | 'address' | 'addressSettings'> & {
    slices: { exclusive: boolean }[];
  },
): Promise<PlacementRequest> {
  const rules = await tx.drvmAffinity.findMany({ where: { drvmId: drvm.id } });
  const others = (kind: string): string[] =>
    rules.filter((rule) => rule.kind === kind).map(({ otherId }) => otherId);
  const own = await tx.node.findMany({
    where: { slices: { some: { drvmId: drvm.id } } },
    select: { foundTraits: true, agentVersion: true },
  });
  const [host, segment] = [hostOf(drvm, own), segmentOf(drvm)];
  const nodes = segment ? await tx.node.findMany({ select: { id: true, inventory: true } }) : [];
  return {
    total: NO_RESOURCES,
    replicas: drvm.replicas,
    nodes: null,
    exclusive: drvm.slices.some(({ exclusive }) => exclusive),
    policy: 'spread',
    ...nodeTermsOf(drvm.request),
    host: host && {
      ...host,
      segment: segment && { name: segment.name, nodeIds: nodes.filter(segment.includes).map(({ id }) => id) },
    },
    togetherWith: others('together'),
    apartFrom: others('apart'),
  };
}

interface NewRow {
  id: string;
  tenantId: string;
}

/** In the order of their ids, as everybody takes their locks. */
export async function writeDevices(tx: Transaction, drvm: NewRow, plan: PlacementPlan): Promise<void> {
  const given = plan.slices
    .flatMap(({ nodeId, devices = [] }) => devices.map(({ id }) => ({ nodeId, deviceId: id })))
    .sort((a, b) => (a.deviceId < b.deviceId ? -1 : 1));
  for (const { nodeId, deviceId } of given) {
    await deviceRepository.attach(tx, { deviceId, nodeId, drvmId: drvm.id, tenantId: drvm.tenantId });
  }
}
