/**
 * Checks the health of nodes, and takes those that fail out of service (docs/operating/health.md).
 *
 *     check ─fails─▶ check again, with two other nodes ─own fault, within the limit─▶ cordon and drain
 *       └─passes for five minutes─▶ uncordon and restore
 *
 * Heartbeats time the checks, so the API process that holds a node's channel makes them.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { type ContainerEvent, DrvsError, type HealthItem, type HealthNeeds } from '@drvs/contracts';
import { KeyedQueue } from '@drvs/drvmm-core/async';
import { type BeforeApplicationShutdown, Injectable, Logger } from '@nestjs/common';
import { AgentLinks } from '../../cluster/agents/agent-links.js';
import { HealthRequests } from '../../cluster/agents/health-requests.js';
import { Heartbeats } from '../../cluster/agents/heartbeats.js';
import { HEALTH_CHECK } from '../../cluster/nodes/cordon.js';
import { Database } from '../../platform/database/database.js';
import { DrainsService } from '../plans/drains.service.js';
import { FailureSettings } from './failure-settings.js';
import { drvmsOf, needsOf } from './health-needs.js';
import { faultsIn, verdictOn } from './health-policy.js';
import { type CheckOutcome, inService, recordCheck, recordPlan } from './health-records.js';

const CHECK_EVERY_MS = 60_000;
/** Between two checks that jobs have caused. */
const MIN_PAUSE_MS = 5_000;
/** Lets a brief fault pass, and a job with a failing prolog reach the other nodes. */
const CONFIRM_AFTER_MS = 2_000;
const COMPARED_NODES = 2;
/** The agent gives each part up before this. */
const RESPONSE_WITHIN_MS = 90_000;

interface NamedNode {
  id: string;
  name?: string;
}

@Injectable()
export class NodeHealth implements BeforeApplicationShutdown {
  readonly #logger = new Logger('NodeHealth');
  readonly #stop = new AbortController();
  readonly #turns = new KeyedQueue();
  /** By node, when its last check ended; infinite while one is under way. */
  readonly #checkedAtMs = new Map<string, number>();

  constructor(
    private readonly database: Database,
    private readonly links: AgentLinks,
    private readonly drains: DrainsService,
    private readonly settings: FailureSettings,
    heartbeats: Heartbeats,
    requests: HealthRequests,
  ) {
    heartbeats.subscribe(({ nodeId, heartbeat, receivedAt }) => {
      this.#checkedAtMs.getOrInsert(nodeId, receivedAt);
      this.#checkAfter(nodeId, heartbeat.needsCheck ? MIN_PAUSE_MS : CHECK_EVERY_MS);
    });
    requests.onCheck = (node) => this.check(node).catch((error: unknown) => this.#log(node, error));
    requests.onCheckWanted = (event) => this.#checkSuspect(event);
  }

  async beforeApplicationShutdown(): Promise<void> {
    this.#stop.abort();
    await this.#turns.settled();
  }

  /**
   * Checks a node now, through any API process, and acts on the result.
   * @param isRequested a node that a health check has cordoned returns at once if it passes
   * @returns the parts that apply to the node. @throws DrvsError if its agent does not respond
   */
  check(node: NamedNode, isRequested = true): Promise<HealthItem[]> {
    return this.#turns.run(node.id, async () => {
      this.#stop.signal.throwIfAborted();
      this.#checkedAtMs.set(node.id, Number.POSITIVE_INFINITY);
      let earlierMs = 0;
      try {
        const outcome = { ...(await this.#examine(node)), isRequested };
        const plan = await this.database.system((tx) => recordCheck(tx, node.id, outcome));
        if (plan === 'restore-later') earlierMs = isRequested ? CHECK_EVERY_MS - MIN_PAUSE_MS : 0;
        else if (plan) await this.#begin(node, plan).catch((error: unknown) => this.#log(node, error));
        return outcome.items;
      } finally {
        this.#checkedAtMs.set(node.id, performance.now() - earlierMs);
      }
    });
  }

  #checkAfter(id: string, pauseMs: number): void {
    if (performance.now() - (this.#checkedAtMs.get(id) ?? Number.NEGATIVE_INFINITY) < pauseMs) return;
    this.#checkedAtMs.set(id, Number.POSITIVE_INFINITY);
    this.check({ id }, false).catch((error: unknown) => this.#log({ id }, error));
  }

  async #checkSuspect({ drvmId, node: name }: ContainerEvent): Promise<void> {
    const where = { name, slices: { some: { drvmId } } };
    const node = await this.database.unrestricted.node.findFirst({ where, select: { id: true } });
    if (node) this.#checkAfter(node.id, MIN_PAUSE_MS);
  }

  async #examine(node: NamedNode): Promise<Omit<CheckOutcome, 'isRequested'>> {
    const { unrestricted } = this.database;
    const needs = await needsOf(unrestricted, node.id);
    const first = await this.#ask(node, needs, false);
    if (faultsIn(first).length === 0) return { items: first };
    if ((await unrestricted.node.count({ where: { id: node.id, wantedState: 'active' } })) === 0)
      return { items: first };
    if ((await this.settings.kept()).mode === 'off') return { items: first, verdict: 'off' };
    await delay(CONFIRM_AFTER_MS, undefined, { signal: this.#stop.signal });
    const others = await this.#nodesLike(node);
    const [items, ...compared] = await Promise.all([
      this.#ask(node, needs, true),
      // A node that does not respond says nothing about the fault.
      ...others.map((other) => this.#ask(other, { ...needs, gpus: [] }, true).catch(() => [])),
    ]);
    if (faultsIn(items).length === 0) return { items };
    return { items, verdict: verdictOn(items, compared) };
  }

  /** Other nodes in service. Those that share a DRVM with this one come first, since they need the same. */
  async #nodesLike({ id }: NamedNode): Promise<NamedNode[]> {
    const sharing = { slices: { some: { drvm: drvmsOf({ id }) } } };
    const found: NamedNode[] = [];
    for (const where of [sharing, { NOT: sharing }])
      found.push(
        ...(await this.database.unrestricted.node.findMany({
          where: { ...where, ...inService(), id: { not: id } },
          select: { id: true, name: true },
          orderBy: { name: 'asc' },
          take: COMPARED_NODES - found.length,
        })),
      );
    return found;
  }

  #ask(node: NamedNode, needs: HealthNeeds, isProbe: boolean): Promise<HealthItem[]> {
    const options = { timeoutMs: RESPONSE_WITHIN_MS, signal: this.#stop.signal };
    return this.links.call(node, 'node.checkHealth', { ...needs, isProbe }, options);
  }

  async #begin({ id }: NamedNode, plan: 'drain' | 'restore'): Promise<void> {
    const { slice, departure } = this.database.unrestricted;
    const where = { nodeId: id };
    if (plan === 'drain' && (await slice.count({ where })) > 0) await this.drains.drain(HEALTH_CHECK, id);
    if (plan === 'restore' && (await departure.count({ where })) > 0)
      await this.drains.restore(HEALTH_CHECK, id);
    await this.database.system((tx) => recordPlan(tx, id, plan));
  }

  /** An agent before 0.6 lacks the method. */
  #log({ id, name }: NamedNode, error: unknown): void {
    const { code, message } = DrvsError.from(error);
    if (!this.#stop.signal.aborted && code !== 'NotFound') this.#logger.warn(`${name ?? id}: ${message}`);
  }
}
