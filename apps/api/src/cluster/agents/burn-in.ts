import { DrvsError, msg, type NodeCheck, type NodeCheckItem, textFields } from '@drvs/contracts';
import { Injectable, Logger } from '@nestjs/common';
import type { Prisma } from '../../gen/client.js';
import { Recurring } from '../../platform/background-jobs/recurring.js';
import { RecurringService } from '../../platform/background-jobs/recurring-service.js';
import { Database } from '../../platform/database/database.js';
import { recordEvent } from '../../platform/events/record-event.js';
import { nodeRepository } from '../nodes/node.repository.js';
import type { AgentCalls, AgentLink } from './agent-link.js';
import { AgentLinks } from './agent-links.js';
import { HealthRequests } from './health-requests.js';

const CHECK_WITHIN_MS = 120_000;
/** How often requested checks are polled for; one that has just joined is checked at once. */
const POLL_INTERVAL_MS = 2_000;
/** A node whose clock is further from the API's reports unusable times. */
const MAX_CLOCK_SKEW_MS = 5_000;
const PENDING = { name: 'pending-nodes', text: `SELECT id FROM node WHERE probation = 'pending'` };

/**
 * Makes the burn-in check of nodes on probation, by the process that holds the node's channel. A check that could not
 * be made (the channel broke) leaves the node pending, and is made when the agent is back.
 */
@Injectable()
export class BurnIn extends RecurringService {
  readonly #logger = new Logger('BurnIn');
  readonly #underWay = new Map<string, Promise<void>>();
  protected readonly rounds = new Recurring(POLL_INTERVAL_MS, () => this.#checkPending(), this.#logger);

  constructor(
    private readonly database: Database,
    private readonly links: AgentLinks,
    private readonly health: HealthRequests,
  ) {
    super();
  }

  override async stop(): Promise<void> {
    await super.stop();
    await Promise.all(this.#underWay.values());
  }

  /** Checks the node of this link if it is on probation; once at a time. Does not throw. */
  checkIfPending(link: AgentLink): Promise<void> {
    return this.#underWay.getOrInsertComputed(link.nodeId, () =>
      this.#check(link)
        .catch((error: unknown) => this.#logger.warn(`${link.nodeName}: ${(error as Error).message}`))
        .finally(() => this.#underWay.delete(link.nodeId)),
    );
  }

  async #checkPending(): Promise<void> {
    for (const { id } of await this.database.readSystem<{ id: string }>(PENDING, [])) {
      const link = this.links.get(id);
      if (link) void this.checkIfPending(link);
    }
  }

  async #check(link: AgentLink): Promise<void> {
    const { nodeId } = link;
    const node = await this.database.unrestricted.node.findUnique({
      where: { id: nodeId },
      select: { probation: true },
    });
    if (node?.probation !== 'pending') return;
    let items: NodeCheckItem[];
    try {
      items = await checkNow(link, CHECK_WITHIN_MS);
    } catch (error) {
      if (link.peer.isClosed) throw error;
      const text = msg`the check could not run: ${DrvsError.from(error).texts.message}`;
      items = [{ name: 'cpu', passed: false, ...textFields('detail', text), figures: {} }];
    }
    // Whoever waits for the end of the probation finds both results.
    await this.health.onCheck?.({ id: nodeId, name: link.nodeName });
    await this.#record(link, items);
  }

  async #record({ nodeId, nodeName }: AgentLink, items: NodeCheckItem[]): Promise<void> {
    const failed = items.filter(({ passed }) => !passed);
    const probation = failed.length === 0 ? 'passed' : 'failed';
    await this.database.system(async (tx) => {
      // Somebody may have accepted the node meanwhile: the result is kept, and the acceptance stands.
      await nodeRepository.setCheckResult(tx, nodeId, items as unknown as Prisma.InputJsonArray);
      const { count } = await nodeRepository.reviseIf(
        tx,
        { id: nodeId, probation: 'pending' },
        { probation },
      );
      if (count === 0) return;
      const text =
        failed.length === 0
          ? `${nodeName} passed its check and accepts DRVMs`
          : `${nodeName} failed its check and accepts no new work: ${failed.map(({ name, detail }) => `${name}: ${detail}`).join('; ')}`;
      await recordEvent(tx, {
        kind: `node.check-${probation}`,
        nodeId,
        node: nodeName,
        text,
        data: { failed: failed.map(({ name }) => name).join(', ') },
      });
    });
  }
}

/** Has the agent check its node, and compares its clock with the API's. */
export async function checkNow(agent: AgentCalls, timeoutMs: number): Promise<NodeCheckItem[]> {
  const sentAt = Date.now();
  const asked = performance.now();
  const { result } = await agent.call('node.check', {}, { timeoutMs });
  return withSkew(result, sentAt, performance.now() - asked - result.tookMs);
}

/** The agent read its clock when it was asked: half the time on the way after that was sent. */
function withSkew({ at, items }: NodeCheck, sentAt: number, onTheWayMs: number): NodeCheckItem[] {
  const skewMs = Math.round(Date.parse(at) - (sentAt + Math.max(0, onTheWayMs) / 2));
  return items.map((item) => {
    if (item.name !== 'clock') return item;
    const isFar = Math.abs(skewMs) > MAX_CLOCK_SKEW_MS + Math.max(0, onTheWayMs) / 2;
    return {
      ...item,
      passed: item.passed && !isFar,
      ...(isFar &&
        textFields('detail', msg`it differs from the API's clock by ${skewMs} ms; synchronize it with NTP`)),
      figures: { ...item.figures, skewMs },
    };
  });
}
