import { capabilitiesOf, type DrainPreviewView, type JobDrainPlan, type UnfitJob } from '@drvs/contracts';
import { forEachConcurrently } from '@drvs/drvmm-core/async';
import { Injectable } from '@nestjs/common';
import { findNode } from '../../cluster/nodes/nodes.service.js';
import { AgentsService } from '../../drvms/agent-channel/agents.service.js';
import { type Emptying, SliceEmptier } from '../../drvms/drain/slice-emptier.js';
import type { Actor } from '../../platform/access/actor.js';
import { requirePermission } from '../../platform/access/permissions.js';
import { Database } from '../../platform/database/database.js';
import { fallback } from '../../platform/errors/fallback.js';
import { type Gains, type PreviewOptions, previewDrain, type TaskChecks } from './drain-preview.js';
import { LiveStates } from './live-state.service.js';
import { policyOf } from './planner-settings.js';
import { PlannerSettings } from './planner-settings.service.js';

const CHECKS_AT_ONCE = 8;
/** Above the primary's own limit for its checks. */
const CHECK_TIMEOUT_MS = 25_000;

/** Foresees a drain. It pauses no task, and neither cordons the node nor stores a plan. */
@Injectable()
export class DrainPreviewService {
  constructor(
    private readonly database: Database,
    private readonly states: LiveStates,
    private readonly settings: PlannerSettings,
    private readonly agents: AgentsService,
    private readonly emptier: SliceEmptier,
  ) {}

  async preview(
    actor: Actor,
    reference: string,
    options: PreviewOptions & { leavesGpus?: boolean } = {},
  ): Promise<DrainPreviewView> {
    requirePermission(actor, 'node:write');
    const node = await this.database.as(actor, (tx) => findNode(tx, reference));
    const drvms = await this.database.unrestricted.drvm.findMany({
      where: { slices: { some: { nodeId: node.id } } },
      select: {
        id: true,
        dvos: true,
        state: true,
        tenant: { select: { name: true } },
        owner: { select: { name: true } },
      },
    });
    const withTasks = drvms.filter(
      ({ dvos, state }) => capabilitiesOf(dvos).slurmJobs && state !== 'stopped',
    );
    const [seen, checks, kept] = await Promise.all([
      this.states.observe(actor),
      this.#check(withTasks, node.name),
      this.settings.kept(),
    ]);
    const owners = drvms.map(
      ({ id, tenant, owner }) => [id, { tenant: tenant.name, owner: owner?.name ?? null }] as const,
    );
    const { leavesGpus = options.saveJobs || options.suspend } = options;
    return previewDrain({ ...seen, leavesGpus }, policyOf(kept), node.id, {
      ...options,
      checks,
      owners: new Map(owners),
      unfitJobsOf: (id, gains) => this.#unfitJobs(id, node.name, gains),
      queuePlanOf: (slice) => this.#queuePlan(slice),
    });
  }

  /** Null if the primary does not respond. */
  #queuePlan(slice: Emptying): Promise<JobDrainPlan | null> {
    const limits = { withinMs: CHECK_TIMEOUT_MS, signal: new AbortController().signal };
    return this.emptier.plan(slice, limits).catch(fallback(null));
  }

  /** None if the primary does not respond. */
  async #unfitJobs(id: string, node: string, gains: Gains): Promise<UnfitJob[]> {
    const reply = this.agents.containerCall(id, 'primary', 'job.listUnfit', { node, gains });
    return (await reply.catch(fallback(null)))?.result ?? [];
  }

  /** The tasks of a DRVM that does not respond are shown as not checked. */
  async #check(drvms: readonly { id: string }[], node: string): Promise<TaskChecks> {
    const checks = new Map<string, NonNullable<ReturnType<TaskChecks['get']>>>();
    await forEachConcurrently(CHECKS_AT_ONCE, drvms, async ({ id }) => {
      const reply = await this.agents
        .containerCall(id, 'primary', 'task.checkMoves', { node }, { timeoutMs: CHECK_TIMEOUT_MS })
        .catch(fallback(null));
      if (reply) checks.set(id, reply.result);
    });
    return checks;
  }
}
