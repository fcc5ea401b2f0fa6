import { capabilitiesOf, type DrainPreviewView, DrvsError, type UnfitJob } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { findNode } from '../../cluster/nodes/nodes.service.js';
import { AgentsService } from '../../drvms/agent-channel/agents.service.js';
import type { Actor } from '../../platform/access/actor.js';
import { requirePermission } from '../../platform/access/permissions.js';
import { Database } from '../../platform/database/database.js';
import { forEachConcurrently } from '../../platform/jobs/for-each-concurrently.js';
import { type Gains, previewDrain, type TaskChecks } from './drain-preview.js';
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
  ) {}

  async preview(actor: Actor, reference: string, leavesGpus = false): Promise<DrainPreviewView> {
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
    return previewDrain(
      { ...seen, leavesGpus },
      policyOf(kept),
      node.id,
      checks,
      new Map(owners),
      (id, gains) => this.#unfitJobs(id, node.name, gains),
    );
  }

  /** None for a DRVM of an earlier release. */
  async #unfitJobs(id: string, node: string, gains: Gains): Promise<UnfitJob[]> {
    try {
      return (await this.agents.containerCall(id, 'primary', 'job.listUnfit', { node, gains })).result;
    } catch (error) {
      if (!(error instanceof DrvsError)) throw error;
      return [];
    }
  }

  /** The tasks of a DRVM that does not respond, or runs an earlier release, are shown as not checked. */
  async #check(drvms: readonly { id: string }[], node: string): Promise<TaskChecks> {
    const checks = new Map<string, NonNullable<ReturnType<TaskChecks['get']>>>();
    await forEachConcurrently(CHECKS_AT_ONCE, drvms, async ({ id }) => {
      try {
        const options = { timeoutMs: CHECK_TIMEOUT_MS };
        checks.set(
          id,
          (await this.agents.containerCall(id, 'primary', 'task.checkMoves', { node }, options)).result,
        );
      } catch (error) {
        if (!(error instanceof DrvsError)) throw error;
      }
    });
    return checks;
  }
}
