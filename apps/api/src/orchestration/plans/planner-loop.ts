import { DrvsError, type PlannerKind } from '@drvs/contracts';
import { Injectable, Logger } from '@nestjs/common';
import { nodeRepository } from '../../cluster/nodes/node.repository.js';
import { sliceRepository } from '../../cluster/slices/slice.repository.js';
import { systemActor } from '../../platform/access/actor.js';
import { LedgerSession } from '../../platform/background-jobs/ledger-session.js';
import { Recurring } from '../../platform/background-jobs/recurring.js';
import { RecurringService } from '../../platform/background-jobs/recurring-service.js';
import { Database } from '../../platform/database/database.js';
import { PlanAdmission } from './plan-admission.js';
import { PlanRecords } from './plan-records.js';
import { type KeptSettings, modeOf, policyOf } from './planner-settings.js';
import { PlannerSettings } from './planner-settings.service.js';
import { quietBecause } from './planner-window.js';
import { PlansService } from './plans.service.js';

/** How often the load is sampled. */
const POLL_INTERVAL_MS = 15_000;
/** How often each planner that acts by itself is asked. */
const PLAN_EVERY_MS = 60_000;
/** What is missing is helped first, and what is too much is put away last. */
const ORDER: readonly PlannerKind[] = ['power', 'balance', 'reallocate', 'consolidate'];

const PLANNER = systemActor('planner');

/**
 * Balances, lends, consolidates and wakes without being asked, as far as the administrator lets it: only kinds that are
 * `automatic`, only inside their windows, one plan of a kind at a time, and within the policy's limits on churn. Of
 * several API processes one does it.
 */
@Injectable()
export class PlannerLoop extends RecurringService {
  readonly #logger = new Logger('Planner');
  readonly #askedAt = new Map<PlannerKind, number>();
  protected readonly rounds = new Recurring(
    POLL_INTERVAL_MS,
    (signal) => this.round(Date.now(), false, signal),
    this.#logger,
  );

  constructor(
    private readonly database: Database,
    private readonly session: LedgerSession,
    private readonly settings: PlannerSettings,
    private readonly plans: PlansService,
    private readonly admission: PlanAdmission,
    private readonly records: PlanRecords,
  ) {
    super();
  }

  /** One check and, where it is time for it, one plan of each kind. @param force asks each planner now */
  async round(nowMs = Date.now(), force = false, signal?: AbortSignal): Promise<void> {
    await this.session.alone('planner', (held) => this.#roundAlone(nowMs, force, held), signal);
  }

  async #roundAlone(nowMs: number, force: boolean, signal?: AbortSignal): Promise<void> {
    const kept = await this.settings.kept();
    // Plans act only on a load that has lasted, so each round notes since when nodes are hot or cold, and slices idle.
    const { hotUtilisation, coldUtilisation, reallocate } = policyOf(kept);
    await nodeRepository.markLoad(this.database.unrestricted, hotUtilisation, coldUtilisation);
    await sliceRepository.markIdle(this.database.unrestricted, reallocate);
    for (const kind of ORDER) {
      if (signal?.aborted) return;
      if (modeOf(kept, kind) !== 'automatic') continue;
      // By a clock that only goes forward: one that was put back would stop the planner for as long.
      const asked = this.#askedAt.get(kind);
      if (!force && asked !== undefined && performance.now() - asked < PLAN_EVERY_MS) continue;
      this.#askedAt.set(kind, performance.now());
      await this.#plan(kind, kept, nowMs);
    }
  }

  async #plan(kind: PlannerKind, { windows }: KeptSettings, nowMs: number): Promise<void> {
    if (quietBecause(windows, kind, nowMs) !== null) return;
    const underWay = await this.database.unrestricted.operation.findFirst({
      where: { kind: 'plan.apply', state: { in: ['queued', 'running'] }, subject: `plan/${kind}` },
      select: { id: true },
    });
    if (underWay) return;
    try {
      const plan = await this.plans.make(PLANNER, { kind }, 'automatic');
      if (plan.steps.length === 0) {
        // Plans that nobody asked for and that say nothing are not kept: there would be one a minute.
        await this.records.discardUnapplied(plan.id);
        return;
      }
      const { id } = await this.admission.apply(PLANNER, plan.id);
      this.#logger.log(`${kind}: ${plan.steps.length} steps, ${plan.gain.summary}; operation ${id}`);
    } catch (thrown) {
      const error = DrvsError.from(thrown);
      // Somebody else is at it, or the cluster has changed under the plan: the next round plans again.
      if (error.code === 'OperationUnderWay' || error.code === 'StaleGeneration') return;
      this.#logger.warn(`${kind}: ${error.code}: ${error.message}`);
    }
  }
}
