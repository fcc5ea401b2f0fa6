import { forEachConcurrently } from '@drvs/drvmm-core/async';
import { Injectable, Logger } from '@nestjs/common';
import { AgentLinks } from '../../cluster/agents/agent-links.js';
import { Database } from '../../platform/database/database.js';
import { findSpecifiedDrvm, specOf } from './container-spec.js';

/** An agent that does not take it in this time gets it with its next report. */
const UPDATE_TIMEOUT_MS = 3_000;
/** Each push reads its DRVM from the database. */
const PUSHES_AT_ONCE = 16;

/**
 * Gives the container of a DRVM on a node its specification as the ledger has it now, by whichever process holds the
 * channel of the node. Who cannot be reached, or refuses, gets it with the next report (Reconciliation); one that does
 * not run, when it starts.
 */
@Injectable()
export class SpecPush {
  readonly #logger = new Logger('SpecPush');

  constructor(
    private readonly database: Database,
    private readonly links: AgentLinks,
  ) {}

  /** @returns whether every slice's container has applied its spec */
  async pushAll(slices: readonly { drvmId: string; nodeId: string }[]): Promise<boolean> {
    let applied = 0;
    await forEachConcurrently(PUSHES_AT_ONCE, slices, async ({ drvmId, nodeId }) => {
      if (await this.push(drvmId, nodeId)) applied++;
    });
    return applied === slices.length;
  }

  /** Does not throw for an agent that is away or refuses. @returns whether the container has applied it */
  async push(drvmId: string, nodeId: string): Promise<boolean> {
    const agent = await this.links.reach(nodeId).catch(() => null);
    if (!agent) return false;
    const drvm = await findSpecifiedDrvm(this.database.unrestricted, drvmId);
    const slice = drvm?.slices.find((each) => each.nodeId === nodeId && !each.leaving);
    if (!drvm || !slice?.certificate || drvm.wantedState === 'stopped' || slice.containerState === 'absent')
      return false;
    try {
      await agent.call('drvm.update', specOf(drvm, slice.index), { timeoutMs: UPDATE_TIMEOUT_MS });
      return true;
    } catch (error) {
      this.#logger.debug(`${drvm.name} on ${slice.node.name}: ${(error as Error).message}`);
      return false;
    }
  }
}
