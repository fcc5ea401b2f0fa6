import { NODE_DOWN_AFTER_MS } from '@drvs/contracts';
import { Injectable, Logger } from '@nestjs/common';
import { nodeRepository } from '../../cluster/nodes/node.repository.js';
import { ApiProcesses } from '../../platform/api-processes/api-processes.js';
import { Recurring } from '../../platform/background-jobs/recurring.js';
import { RecurringService } from '../../platform/background-jobs/recurring-service.js';
import { Database } from '../../platform/database/database.js';
import { type NewEvent, recordEvents } from '../../platform/events/record-event.js';
import { DrvmConditions } from '../conditions/drvm-conditions.js';

const POLL_INTERVAL_MS = 2_000;
const KINDS = { up: 'node.up', down: 'node.down' } as const;
type State = keyof typeof KINDS;
/** A node that is off on purpose is not missed. */
const WATCHED = {
  name: 'watched-nodes',
  text: `SELECT id, name, last_seen_at AS "lastSeenAt" FROM node WHERE last_seen_at IS NOT NULL AND wanted_state <> 'off'`,
};

/**
 * Notices that a node went down or came back, records an event once (however many API processes run: the last event about the
 * node decides), and judges the DRVMs on it again.
 */
@Injectable()
export class NodeWatch extends RecurringService {
  readonly #logger = new Logger('Nodes');
  readonly #known = new Map<string, State>();
  protected readonly rounds = new Recurring(POLL_INTERVAL_MS, () => this.#check(), this.#logger);

  constructor(
    private readonly database: Database,
    private readonly conditions: DrvmConditions,
    private readonly processes: ApiProcesses,
  ) {
    super();
  }

  async #check(): Promise<void> {
    if (this.processes.isAway) return;
    const downSince = Date.now() - NODE_DOWN_AFTER_MS;
    const nodes = await this.database.readSystem<{ id: string; name: string; lastSeenAt: Date }>(WATCHED, []);
    const heard = nodes.some(({ lastSeenAt }) => lastSeenAt.getTime() < downSince)
      ? await nodeRepository.heardWhileLocked(this.database.pool, new Date(downSince))
      : new Set();
    const changed = nodes
      .map(({ id, name, lastSeenAt }) => {
        const now: State = lastSeenAt.getTime() < downSince && !heard.has(id) ? 'down' : 'up';
        return { id, name, now };
      })
      .filter(({ id, now }) => this.#known.get(id) !== now);
    if (changed.length === 0) return;
    await this.#record(changed);
    for (const { id, now } of changed) this.#known.set(id, now);
  }

  /** All at once: after a power cut they are many. */
  async #record(changed: readonly { id: string; name: string; now: State }[]): Promise<void> {
    const ids = changed.map(({ id }) => id);
    await this.database.system(async (tx) => {
      await tx.$queryRaw`SELECT 1 AS locked FROM (SELECT pg_advisory_xact_lock(hashtext('drvs.node-watch'))) AS lock`;
      const rows = await tx.$queryRaw<{ id: string; kind: string }[]>`
        SELECT n.id, last.kind FROM unnest(${ids}::uuid[]) AS n (id), LATERAL (
          SELECT kind FROM event WHERE node_id = n.id AND kind IN ('node.up', 'node.down') ORDER BY event.id DESC LIMIT 1
        ) AS last`;
      const reported = new Map(rows.map(({ id, kind }) => [id, kind]));
      const events = changed
        .filter(({ id, now }) => reported.get(id) !== KINDS[now])
        .map(
          ({ id, name, now }): NewEvent => ({
            kind: KINDS[now],
            nodeId: id,
            node: name,
            text: textOf(name, now),
          }),
        );
      await recordEvents(tx, events);
    });
    const slices = await this.database.unrestricted.slice.findMany({
      where: { nodeId: { in: ids } },
      select: { drvmId: true },
      distinct: ['drvmId'],
    });
    await this.conditions.refresh(slices.map(({ drvmId }) => drvmId));
  }
}

const textOf = (node: string, now: State): string =>
  now === 'up' ? `${node} is up` : `${node} is down: no heartbeat for ${NODE_DOWN_AFTER_MS / 1000} s`;
