import { messageOf, NODE_DOWN_AFTER_MS } from '@drvs/contracts';
import { Injectable, Logger } from '@nestjs/common';
import { nodeRepository } from '../../cluster/nodes/node.repository.js';
import { PowerService } from '../../cluster/power/power.service.js';
import { isReadOff } from '../../cluster/power/power-state.js';
import type { NodeFailure, Prisma } from '../../gen/client.js';
import { SYSTEM } from '../../platform/access/actor.js';
import { LedgerSession } from '../../platform/background-jobs/ledger-session.js';
import { Recurring } from '../../platform/background-jobs/recurring.js';
import { RecurringService } from '../../platform/background-jobs/recurring-service.js';
import { Database } from '../../platform/database/database.js';
import { PlanAdmission } from '../plans/plan-admission.js';
import { PlansService } from '../plans/plans.service.js';
import {
  fenceIfReadOff,
  lockRecord,
  type NamedNode,
  recordEvacuation,
  writeStep,
} from './failure-records.js';
import { recordOf } from './failure-rows.js';
import { FailureSettings } from './failure-settings.js';
import {
  advance,
  type FailureAction,
  type FailureMode,
  type FailureRecord,
  type FailureSight,
  type FailureStep,
  type Verdict,
  WELL,
} from './failure-state.js';
import { REPLACE_PRIMARY_AFTER_MS, SilentPrimaries } from './silent-primaries.js';
import { Witnesses } from './witnesses.js';

const POLL_INTERVAL_MS = 2_000;
/** A check this late means that this API process was itself stalled. */
const AWAY_AFTER_MS = 10_000;
/** After it was away, agents get so long to connect again before their silence is theirs. */
const RECONNECT_MS = 15_000;
const LOCK = 'failure-watch';
const FENCE_WITHIN_MS = 55_000;
const OFF_ON_PURPOSE: ReadonlySet<string> = new Set([
  'powering-off',
  'off',
  'powering-on',
  'joining',
  'quarantined',
]);
const UNFENCED: ReadonlySet<string> = new Set(['suspect', 'confirmed', 'fencing']);
const SUSPECTS = {
  name: 'suspect-nodes',
  text: `SELECT 1 FROM node WHERE last_seen_at < $1 UNION ALL SELECT 1 FROM node_failure WHERE phase <> 'well'`,
};

const watched = {
  id: true,
  name: true,
  lastSeenAt: true,
  wantedState: true,
  rebootUntil: true,
  power: true,
  failure: true,
  _count: { select: { slices: { where: { parking: null } } } },
} satisfies Prisma.NodeSelect;
type WatchedNode = Prisma.NodeGetPayload<{ select: typeof watched }>;

/** What came of an action that takes time, until the next check takes it. */
interface Findings {
  verdict: Verdict | null;
  fence: FailureSight['fence'];
}

/**
 * Checks all nodes every two seconds, and does what the state machine says about those that fell silent. Of several API
 * processes one does it. What takes time (asking others, cutting power) goes on beside the checks; what it found is taken
 * by the next one.
 */
@Injectable()
export class FailureWatch extends RecurringService {
  readonly #logger = new Logger('Failure');
  readonly #findings = new Map<string, Findings>();
  readonly #underWay = new Map<string, Promise<void>>();
  protected readonly rounds = new Recurring(
    POLL_INTERVAL_MS,
    () => this.#check(),
    (error) => this.#warn(error),
  );
  #checkedAt: number | null = null;
  #judgesFrom = 0;
  #asked = 0;

  constructor(
    private readonly database: Database,
    private readonly session: LedgerSession,
    private readonly settings: FailureSettings,
    private readonly witnesses: Witnesses,
    private readonly power: PowerService,
    private readonly plans: PlansService,
    private readonly admission: PlanAdmission,
    private readonly primaries: SilentPrimaries,
  ) {
    super();
    admission.beforeEvacuation = fenceIfReadOff;
  }

  override async stop(): Promise<void> {
    await super.stop();
    await Promise.allSettled(this.#underWay.values());
    await this.session.unlock(LOCK);
  }

  async #check(): Promise<void> {
    if (!(await this.session.lead(LOCK))) {
      // They would be stale by the time this process leads again.
      this.#findings.clear();
      return;
    }
    const held = this.session.whileHeld(LOCK);
    const now = Date.now();
    if (!this.#wasHereBefore(now)) return;
    const silentSince = new Date(now - NODE_DOWN_AFTER_MS);
    if (!(await this.database.exists(SUSPECTS, [silentSince]))) return;
    const nodes = await this.database.unrestricted.node.findMany({
      where: {
        lastSeenAt: { not: null },
        OR: [{ lastSeenAt: { lt: silentSince } }, { failure: { phase: { not: 'well' } } }],
      },
      select: watched,
    });
    if (nodes.length === 0) return;
    const { mode } = await this.settings.kept();
    const isApiAlone = await this.#isApiAlone(silentSince);
    const heard = await nodeRepository.heardWhileLocked(this.database.pool, silentSince);
    for (const node of nodes) {
      held.throwIfAborted();
      // Judged as of the read, so that a slow pass does not age the heartbeats.
      const isAlive = isHeard(node, now);
      if (!isAlive && heard.has(node.id)) continue;
      await this.#step(node, isAlive, isApiAlone, mode).catch((error: unknown) => this.#warn(error));
    }
  }

  /**
   * Whether agents had the time to be heard by this process: those that it could not hear, since it began only now or
   * was asleep, have not come back when it hears them, and are not held out for coming and going.
   */
  #wasHereBefore(now: number): boolean {
    const wasAway = this.#checkedAt === null || now - this.#checkedAt > AWAY_AFTER_MS;
    this.#checkedAt = now;
    if (wasAway) this.#judgesFrom = now + RECONNECT_MS;
    // A clock that was set back makes nobody wait for longer.
    this.#judgesFrom = Math.min(this.#judgesFrom, now + RECONNECT_MS);
    return now >= this.#judgesFrom;
  }

  /** It hears less than half of the nodes that should be up. */
  async #isApiAlone(silentSince: Date): Promise<boolean> {
    const [counts] = await this.database.unrestricted.$queryRaw<{ wanted: number; heard: number }[]>`
      SELECT count(*)::int AS wanted, (count(*) FILTER (WHERE n.last_seen_at >= ${silentSince}::timestamptz))::int AS heard
      FROM node n LEFT JOIN node_power p ON p.node_id = n.id
      WHERE n.last_seen_at IS NOT NULL AND n.wanted_state <> 'off'
        AND NOT coalesce(p.state = ANY(${[...OFF_ON_PURPOSE]}), false)`;
    return counts !== undefined && counts.heard * 2 < counts.wanted;
  }

  async #step(node: WatchedNode, isAlive: boolean, isApiAlone: boolean, mode: FailureMode): Promise<void> {
    const now = Date.now();
    const { failure } = node;
    const record = failure ? recordOf(failure) : { ...WELL, sinceMs: now, lookedAtMs: now };
    const findings = this.#findings.get(node.id);
    this.#findings.delete(node.id);
    const silentMs = now - (node.lastSeenAt?.getTime() ?? now);
    const step = advance(
      record,
      node.name,
      {
        isHeard: isAlive,
        silentMs,
        isExpectedAway: isExpectedAway(node),
        isApiAlone,
        verdict: findings?.verdict ?? null,
        fence: findings?.fence ?? null,
        canFence: record.phase === 'confirmed' && (await this.power.driver(node.id)).driver.canCut,
        evacuation: await this.#evacuation(failure),
        isEmpty: node._count.slices === 0,
      },
      now,
      mode,
    );
    const isWritten = await this.database.system(async (tx) => {
      const current = await lockRecord(tx, node.id);
      // If it has changed since it was read, the next pass decides again.
      if (failure ? current.generation !== failure.generation : current.phase !== 'well') return false;
      await writeStep(tx, node, step);
      return true;
    });
    if (!isWritten) return;
    for (const action of step.actions) this.#begin(action, node.id);
    const isOverdue = UNFENCED.has(step.record.phase) && silentMs >= REPLACE_PRIMARY_AFTER_MS;
    if (isOverdue && mode !== 'off' && !isApiAlone)
      this.#once(`${node.id} primaries`, () => this.primaries.replaceOn(node.id));
  }

  /**
   * Applies an operator's decision to the node's current record. The record is locked meanwhile, since each pass of the
   * watch writes it too. @param decide returns null to change nothing
   */
  async apply(node: NamedNode, decide: (record: FailureRecord) => FailureStep | null): Promise<void> {
    const step = await this.database.system(async (tx) => {
      const step = decide(recordOf(await lockRecord(tx, node.id)));
      if (step) await writeStep(tx, node, step);
      return step;
    });
    for (const action of step?.actions ?? []) this.#begin(action, node.id);
  }

  /** Begins what takes time, once at a time for a node. */
  #begin(action: FailureAction, nodeId: string): void {
    if (action !== 'close' && action !== 'open') this.#once(nodeId, () => this.#do(action, nodeId));
  }

  #once(key: string, begin: () => Promise<void>): void {
    if (this.#underWay.has(key)) return;
    const work = begin()
      .catch((error: unknown) => this.#warn(error))
      .finally(() => this.#underWay.delete(key));
    this.#underWay.set(key, work);
  }

  async #do(action: Exclude<FailureAction, 'close' | 'open'>, nodeId: string): Promise<void> {
    const { signal } = this.rounds;
    switch (action) {
      case 'ask-witnesses': {
        const key = `witness.${nodeId}.${Date.now()}.${this.#asked++}`;
        this.#found(nodeId, { verdict: await this.witnesses.ask(nodeId, key, signal) });
        return;
      }
      case 'fence': {
        const within = AbortSignal.any([signal, AbortSignal.timeout(FENCE_WITHIN_MS)]);
        const fence = await this.power
          .fence(nodeId, within)
          .catch((error: unknown) => ({ isOff: false, says: messageOf(error) }));
        signal.throwIfAborted();
        this.#found(nodeId, { fence });
        return;
      }
      case 'evacuate':
        await this.#evacuate(nodeId);
    }
  }

  #found(nodeId: string, found: Partial<Findings>): void {
    this.#findings.set(nodeId, { verdict: null, fence: null, ...this.#findings.get(nodeId), ...found });
  }

  async #evacuate(nodeId: string): Promise<void> {
    const plan = await this.plans.make(SYSTEM, { kind: 'evacuate', node: nodeId }, 'automatic');
    if (plan.steps.length === 0) {
      const why = plan.rejected.map(({ what, reason }) => `${what}: ${reason}`).join('; ');
      this.#logger.warn(`no slice of ${plan.node} can be rebuilt on another node: ${why}`);
      return;
    }
    const { id } = await this.admission.apply(SYSTEM, plan.id);
    await recordEvacuation(this.database.unrestricted, nodeId, id);
  }

  async #evacuation(failure: NodeFailure | null): Promise<FailureSight['evacuation']> {
    if (!failure?.operationId || (failure.phase !== 'fenced' && failure.phase !== 'evacuating')) return null;
    const operation = await this.database.unrestricted.operation.findUnique({
      where: { id: failure.operationId },
      select: { state: true, createdAt: true },
    });
    if (!operation) return null;
    if (operation.state === 'queued' || operation.state === 'running') return 'under-way';
    return operation.state === 'succeeded' ? 'succeeded' : 'failed';
  }

  #warn(error: unknown): void {
    if (!this.rounds.signal.aborted) this.#logger.warn((error as Error).message);
  }
}

/** The last heartbeats of a node that was switched off are no sign of its return. */
function isHeard({ lastSeenAt, power }: WatchedNode, nowMs: number): boolean {
  return !isReadOff(power) && lastSeenAt !== null && nowMs - lastSeenAt.getTime() <= NODE_DOWN_AFTER_MS;
}

function isExpectedAway({ wantedState, power, rebootUntil }: WatchedNode): boolean {
  if (rebootUntil !== null && rebootUntil.getTime() > Date.now()) return true;
  return wantedState === 'off' || (power !== null && OFF_ON_PURPOSE.has(power.state));
}
