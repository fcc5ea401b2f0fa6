import type { PlannerPolicy } from '@drvs/policy';
import { Injectable } from '@nestjs/common';
import { nodeRepository } from '../../cluster/nodes/node.repository.js';
import { sliceRepository } from '../../cluster/slices/slice.repository.js';
import { Database } from '../../platform/database/database.js';

/**
 * Notes since when a node has been hot or cold, and since when a slice has used clearly less than it holds, from what
 * the agents measured last. So that no plan acts on a moment: a mark that is left is gone at once, and begins anew.
 */
@Injectable()
export class LoadMarks {
  constructor(private readonly database: Database) {}

  async check({ hotUtilisation, coldUtilisation, reallocate }: PlannerPolicy): Promise<void> {
    await nodeRepository.markLoad(this.database.unrestricted, hotUtilisation, coldUtilisation);
    await sliceRepository.markIdle(this.database.unrestricted, reallocate);
  }
}
