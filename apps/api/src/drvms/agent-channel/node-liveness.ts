import type { ResourceAmounts } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { nodeRepository } from '../../cluster/nodes/node.repository.js';
import { Database } from '../../platform/database/database.js';
import { eachClass } from '../../platform/resources/amounts.js';
import { HeartbeatBatch } from './heartbeat-batch.js';

/**
 * Records that nodes are alive. A delay here gets healthy nodes cordoned, so this path shares no queue and no database
 * connection with other work, waits for no row lock, and calls no agent.
 */
@Injectable()
export class NodeLiveness {
  readonly #batch = new HeartbeatBatch<ResourceAmounts | undefined>(async (beats) => {
    const nodes = [...beats].map(([node_id, used]) => ({ node_id, used }));
    return new Set(await nodeRepository.recordHeartbeats(this.database.heartbeatPool, nodes));
  });

  constructor(private readonly database: Database) {}

  /** @returns false if the node has been removed */
  record(nodeId: string, used?: ResourceAmounts): Promise<boolean> {
    return this.#batch.add(nodeId, used && eachClass((name) => Math.round(used[name])));
  }
}
