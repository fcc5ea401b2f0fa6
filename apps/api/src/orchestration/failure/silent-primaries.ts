import { NODE_DOWN_AFTER_MS, type OperationKind } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { AgentLinks } from '../../cluster/agents/agent-links.js';
import { lockDrvm } from '../../drvms/model/drvm-view.js';
import { primarySliceOf } from '../../drvms/model/primary-slice.js';
import { failOver, isHeard, successorsOf } from '../../drvms/pool/pool-failover.js';
import { type SpecifiedDrvm, specifiedDrvm, WITH_SPEC } from '../../drvms/specs/container-spec.js';
import { SpecPush } from '../../drvms/specs/spec-push.js';
import { Database, type Transaction } from '../../platform/database/database.js';

/** A failover ends the DRVM's SSH sessions, so a shorter silence is waited out. */
export const REPLACE_PRIMARY_AFTER_MS = 20_000;
const MAX_ASKED_SLICES = 5;
const STATUS_TIMEOUT_MS = 3_000;
/** During these the primary may replace /home, or save and resume all tasks. Only a fence stops that work. */
const NEEDS_FENCE = [
  'drvm.create',
  'drvm.start',
  'drvm.suspend',
  'drvm.restore',
  'drvm.import',
] satisfies OperationKind[];
/** For this long after such an operation has failed, its work may go on in the primary. */
const LINGERS_MS = 60_000;

/**
 * Replaces the primaries of `linux` DRVMs on a silent node, without a fence. A wrong suspicion loses no data: the successor locks
 * the former primary out of the state folder, and the node's tasks are not restarted. The witnesses' verdict is of no use here,
 * because the kernel of a hung node still accepts connections.
 */
@Injectable()
export class SilentPrimaries {
  constructor(
    private readonly database: Database,
    private readonly links: AgentLinks,
    private readonly specs: SpecPush,
  ) {}

  async replaceOn(nodeId: string): Promise<void> {
    const drvms = await this.database.unrestricted.drvm.findMany({
      where: { dvos: 'linux', wantedState: 'running', slices: { some: { nodeId, isHome: true } } },
      include: WITH_SPEC,
    });
    for (const drvm of drvms) {
      if (!(await mayFailOver(this.database.unrestricted, drvm))) continue;
      const index = await this.#chooseSuccessor(drvm);
      if (index !== undefined) await this.#appoint(drvm, index);
    }
  }

  /** @returns undefined if a slice still reaches the primary: then only the agent is away, and the queue works */
  async #chooseSuccessor(drvm: SpecifiedDrvm): Promise<number | undefined> {
    const asking = successorsOf(drvm)
      .slice(0, MAX_ASKED_SLICES)
      .map(({ node }) =>
        this.links.callContainer(node, drvm.id, 'container.status', {}, { timeoutMs: STATUS_TIMEOUT_MS }),
      );
    const statuses = (await Promise.allSettled(asking)).flatMap((reply) =>
      reply.status === 'fulfilled' ? reply.value.result : [],
    );
    const isReached = statuses.some(({ links }) =>
      links.some(({ index, state, isStalled }) => index === drvm.homeIndex && state === 'up' && !isStalled),
    );
    return isReached ? undefined : statuses.find(({ storage }) => !storage?.isLost)?.index;
  }

  async #appoint({ id, homeEpoch }: SpecifiedDrvm, index: number): Promise<void> {
    const nodeId = await this.database.system(async (tx) => {
      await lockDrvm(tx, id, 'NO KEY UPDATE');
      const drvm = await specifiedDrvm(tx, id);
      const successor = successorsOf(drvm).find((slice) => slice.index === index);
      if (!successor || drvm.homeEpoch !== homeEpoch || !(await mayFailOver(tx, drvm))) return undefined;
      const silent = primarySliceOf(drvm).node.name;
      await failOver(
        tx,
        drvm,
        successor,
        `${silent} is not responding; the tasks there wait until it returns or is fenced`,
      );
      return successor.nodeId;
    });
    // Reconciliation sends no spec while an operation, such as a drain, works on the DRVM.
    if (nodeId !== undefined) await this.specs.push(id, nodeId);
  }
}

async function mayFailOver(tx: Pick<Transaction, 'operation'>, drvm: SpecifiedDrvm): Promise<boolean> {
  const primary = primarySliceOf(drvm);
  if (drvm.wantedState !== 'running' || isHeard(primary)) return false;
  const seenAtMs = primary.node.lastSeenAt?.getTime() ?? 0;
  const aroundLastHeartbeat = {
    createdAt: { lt: new Date(seenAtMs + NODE_DOWN_AFTER_MS) },
    endedAt: { gt: new Date(seenAtMs - LINGERS_MS) },
  };
  const unfinished = await tx.operation.count({
    where: {
      drvmId: drvm.id,
      kind: { in: NEEDS_FENCE },
      state: { not: 'succeeded' },
      OR: [{ endedAt: null }, aroundLastHeartbeat],
    },
  });
  return unfinished === 0;
}
