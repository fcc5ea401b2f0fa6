import { msg, type NodeInventory, notesOf, type Page } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import type { Slice as SliceRow } from '../../gen/client.js';
import type { Actor } from '../../platform/access/actor.js';
import { requirePermission } from '../../platform/access/permissions.js';
import { Database } from '../../platform/database/database.js';
import { orNull } from '../../platform/graphql/or-null.js';
import type { PageQuery } from '../../platform/http/paging.js';
import { sliceStateOf } from '../slices/slice-state.js';
import { type NodeRow, nodeDetailViewOf } from './node-view.js';
import { findNode, NodesService } from './nodes.service.js';
import type { Node, Slice } from './nodes.types.js';

export function nodeObject(row: NodeRow, actor: Actor): Node {
  const { enforcement, ...view } = nodeDetailViewOf(row, actor);
  const { cpu, memory, namespaces, user, notes } = enforcement;
  const limits = msg`cpu: ${cpu}, memory: ${memory}, namespaces: ${namespaces.join('+') || 'none'}, ${user}`;
  // The agent's channel has checked it, and a list of nodes should not parse each inventory twice.
  const inventory = row.inventory as Partial<NodeInventory> | null;
  const aboutNode = notesOf({ notes: inventory?.notes, enforcement }).filter(
    ({ kind }) => kind === undefined,
  );
  return {
    ...view,
    labels: Object.entries(view.labels).map(([key, value]) => ({ key, value })),
    isolation: [limits, ...notes].join(', '),
    isolationTexts: [limits, ...aboutNode.map(({ text }) => text)],
    slices: row.slices.map((slice) => sliceObject(slice, row, slice.drvm.name, slice.tenant.name)),
  };
}

export function sliceObject(
  slice: SliceRow,
  node: Pick<NodeRow, 'name' | 'lastSeenAt'>,
  drvm: string,
  tenant: string,
): Slice {
  return {
    id: slice.id,
    node: node.name,
    nodeId: slice.nodeId,
    drvm,
    drvmId: slice.drvmId,
    tenant,
    index: slice.index,
    cpu: slice.cpuMilli / 1_000,
    memoryMiB: slice.memoryMiB,
    diskGiB: slice.diskGiB,
    exclusive: slice.exclusive,
    state: sliceStateOf(slice, node),
    isolation: slice.isolation,
    isHome: slice.isHome,
    isInStep: slice.isInStep,
    ceilingCpu: slice.ceilingCpuMilli / 1000,
    heldCpu: slice.heldCpuMilli / 1000,
    usedCpu: slice.usedCpuMilli / 1_000,
    usedMemoryMiB: slice.usedMemoryMiB,
    processes: slice.processes,
  };
}

/** Reads nodes, with their slices, as GraphQL objects. */
@Injectable()
export class NodeObjects {
  constructor(
    private readonly database: Database,
    private readonly nodesService: NodesService,
  ) {}

  nodes(actor: Actor, page: PageQuery): Promise<Page<Node>> {
    return this.nodesService.listAs(actor, page, nodeObject);
  }

  /** All that the actor may see, for a live map. */
  telemetry(actor: Actor): Promise<Node[]> {
    return this.nodesService.all(actor, nodeObject);
  }

  node(actor: Actor, name: string): Promise<Node | null> {
    requirePermission(actor, 'node:read');
    return orNull(async () => nodeObject(await this.database.as(actor, (tx) => findNode(tx, name)), actor));
  }
}
