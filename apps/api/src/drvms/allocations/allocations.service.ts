import type { AllocationView, Page } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { z } from 'zod';
import { allocationViewOf } from '../../cluster/nodes/node-view.js';
import { findNode } from '../../cluster/nodes/nodes.service.js';
import type { Actor } from '../../platform/access/actor.js';
import { requirePermission } from '../../platform/access/permissions.js';
import { Database } from '../../platform/database/database.js';
import { keyset, PageQuery } from '../../platform/http/paging.js';
import { findDrvm } from '../model/drvm-view.js';

export const AllocationQuery = PageQuery.extend({
  node: z.string().max(100).optional(),
  drvm: z.string().max(200).optional(),
});

/** What each DRVM holds on each node. */
@Injectable()
export class AllocationsService {
  constructor(private readonly database: Database) {}

  async list(actor: Actor, query: z.infer<typeof AllocationQuery>): Promise<Page<AllocationView>> {
    requirePermission(actor, 'drvm:read');
    const page = keyset(query, 'id', 'asc', z.uuid());
    return this.database.as(actor, async (tx) => {
      const nodeId = query.node === undefined ? undefined : (await findNode(tx, query.node)).id;
      const drvmId = query.drvm === undefined ? undefined : (await findDrvm(tx, query.drvm)).id;
      const rows = await tx.slice.findMany({
        ...page.args,
        where: { nodeId, drvmId, ...page.where },
        include: {
          drvm: { select: { name: true, replicas: true } },
          tenant: { select: { name: true } },
          node: { select: { name: true } },
        },
      });
      return page.of(rows, (row) => allocationViewOf(row, row.node.name));
    });
  }
}
