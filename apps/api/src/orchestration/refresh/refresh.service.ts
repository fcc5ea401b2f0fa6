import { type OperationView } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { z } from 'zod';
import { nodeState } from '../../cluster/nodes/node-view.js';
import { findNode } from '../../cluster/nodes/nodes.service.js';
import type { Node } from '../../gen/client.js';
import { OperationsService } from '../../operations/operations.service.js';
import type { Actor } from '../../platform/access/actor.js';
import { requirePermission } from '../../platform/access/permissions.js';
import { Database } from '../../platform/database/database.js';
import type { RefreshWork } from './refresh-executor.js';

export const RefreshRequest = z.strictObject({
  nodes: z
    .array(z.string().max(100))
    .min(1)
    .max(1_000)
    .optional()
    .describe('By default all that are powered on'),
  image: z
    .boolean()
    .default(true)
    .describe("Also rebuild the default guest image of the nodes' storage pools"),
  allowUntested: z.boolean().default(false).describe('Accept versions outside the tested ranges'),
});
export type RefreshRequest = z.infer<typeof RefreshRequest>;

/** Starts the refresh of the programs that nodes have fetched, and of the default guest image. */
@Injectable()
export class RefreshService {
  constructor(
    private readonly database: Database,
    private readonly operations: OperationsService,
  ) {}

  async start(actor: Actor, request: RefreshRequest): Promise<OperationView> {
    requirePermission(actor, 'node:write');
    const id = await this.database.system(async (tx) => {
      const named: string[] = [];
      for (const reference of request.nodes ?? []) named.push((await findNode(tx, reference)).id);
      const nodes = await tx.node.findMany({
        where: request.nodes ? { id: { in: named } } : { wantedState: { not: 'off' } },
        orderBy: { name: 'asc' },
      });
      const params: RefreshWork = {
        nodes: nodes.map(targetOf),
        builders: request.image ? buildersAmong(nodes).map(targetOf) : [],
        allowUntested: request.allowUntested,
      };
      const subject = nodes.length === 1 ? `node/${nodes[0]!.name}` : 'cluster';
      const work = { kind: 'node.refresh', subject, tenantId: null, params, actor } as const;
      return this.operations.startAudited(tx, work, { ...request });
    });
    return this.operations.show(actor, id);
  }
}

const targetOf = ({ id, name }: Node): RefreshWork['nodes'][number] => ({ id, name });

/** The first node of each storage pool that is up and can run guests. */
function buildersAmong(nodes: readonly Node[]): Node[] {
  const able = nodes.filter(
    (node) => node.foundTraits.includes('dvos:vm') && nodeState(node, 0, Date.now()) !== 'down',
  );
  const pools = Map.groupBy(able, ({ foundTraits }) =>
    foundTraits.find((trait) => trait.startsWith('pool:')),
  );
  return [...pools.values()].map(([first]) => first!);
}
