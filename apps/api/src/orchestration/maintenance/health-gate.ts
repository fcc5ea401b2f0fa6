import { setTimeout as delay } from 'node:timers/promises';
import { DrvsError, type Localizable, msg, NodeInventory, notesOf } from '@drvs/contracts';
import { Deadline } from '@drvs/drvmm-core/async';
import { Injectable } from '@nestjs/common';
import { cordon } from '../../cluster/nodes/cordon.js';
import { cordonOf } from '../../cluster/nodes/node-rules.js';
import { nodeState } from '../../cluster/nodes/node-view.js';
import type { OperationContext } from '../../operations/step-executor.js';
import { Database } from '../../platform/database/database.js';
import { faultsIn, HealthRecord, reasonFor } from '../failure/health-policy.js';
import { NodeHealth } from '../failure/node-health.js';
import { maintenanceSteps } from './maintenance-steps.js';
import type { MaintainedNode } from './maintenance-work.js';
import { workOf } from './step-support.js';

/** After a boot, mounts and daemons may come up later than the agent. */
const AFTER_BOOT_MS = 60_000;
const RECHECK_MS = 5_000;

/** Keeps a bad update from returning to service, and from spreading. An upgrade of the agents is not checked. */
@Injectable()
export class HealthGate {
  constructor(
    private readonly database: Database,
    private readonly health: NodeHealth,
  ) {}

  /** Before a node is restored. @throws DrvsError StateConflict, and gives its cordon the reason */
  async requireHealthy(node: MaintainedNode, context: OperationContext, signal: AbortSignal): Promise<void> {
    const { work, upgrade } = workOf(context);
    if (upgrade || !(await this.#isCordoned(node))) return;
    const grace = new Deadline(work.kind === 'reboot' || work.kind === 'power-cycle' ? AFTER_BOOT_MS : 0);
    for (;;) {
      const [fault] = faultsIn(await this.health.check(node, false).catch(withoutResult));
      const reason = fault ? reasonFor(fault, []) : await this.#lostMigration(node, context);
      if (!reason) return;
      if (grace.hasPassed) {
        await this.keepCordoned(node, context, reason);
        throw new DrvsError('StateConflict', msg`${node.name} failed its health check: ${reason}`, {
          hint: msg`It stays cordoned. Repair it until \`drvs node check ${node.name}\` passes, and retry the operation.`,
        });
      }
      await delay(RECHECK_MS, undefined, { signal });
    }
  }

  /** @returns the ids of those whose agents report no obstacle to saving and restoring tasks */
  async findAbleToMigrate(nodes: readonly { id: string }[]): Promise<string[]> {
    const rows = await this.database.unrestricted.node.findMany({
      where: { id: { in: nodes.map(({ id }) => id) } },
      select: { id: true, inventory: true },
    });
    return rows.flatMap(({ id, inventory }) => {
      const { data } = NodeInventory.safeParse(inventory);
      return data && notesOf(data).some(({ code }) => code === 'no-migration') ? [] : id;
    });
  }

  /** A new kernel can break CRIU and nothing else. The tasks of the next nodes would then find no target, and could be ended. */
  async #lostMigration(node: { id: string }, context: OperationContext): Promise<Localizable | undefined> {
    if (!workOf(context).couldMigrate?.includes(node.id)) return undefined;
    const able = await this.findAbleToMigrate([node]);
    return able.length > 0 ? undefined : msg`it can no longer save and restore tasks`;
  }

  /** @param reason every user of the node can read it */
  async keepCordoned(node: MaintainedNode, context: OperationContext, reason: Localizable): Promise<void> {
    if (await this.#isCordoned(node))
      await this.database.system((tx) => cordon(tx, node.id, context.requestedBy, reason));
  }

  /**
   * Some faults only show under load. A node that an administrator has cordoned since does not count.
   * @returns an error if a node that this maintenance has returned to service has failed since
   */
  async findRelapse(context: OperationContext): Promise<DrvsError | undefined> {
    const work = workOf(context);
    if (work.upgrade) return undefined;
    const { operationStep, node } = this.database.unrestricted;
    const rows = await operationStep.findMany({
      where: { operationId: context.operationId, state: 'succeeded' },
      select: { position: true },
    });
    const done = new Set(rows.map(({ position }) => position));
    const ids = maintenanceSteps(work).flatMap(({ action, position, nodes }) =>
      action === 'maintain-check' && done.has(position) ? nodes.map(({ id }) => id) : [],
    );
    const returned = await node.findMany({
      where: { id: { in: ids } },
      select: {
        id: true,
        name: true,
        wantedState: true,
        lastSeenAt: true,
        cordon: true,
        health: true,
        failure: true,
      },
    });
    // An agent may finish its trial of CRIU only after its node has returned.
    const able = await this.findAbleToMigrate(returned);
    const failed = returned.find((row) =>
      row.wantedState === 'active'
        ? nodeState(row, 0, Date.now()) === 'down' ||
          (work.couldMigrate?.includes(row.id) && !able.includes(row.id)) ||
          faultsIn(HealthRecord.safeParse(row.health).data?.items ?? []).length > 0
        : cordonOf(row)?.isAutomatic || (row.failure?.phase ?? 'well') !== 'well',
    );
    return (
      failed &&
      new DrvsError('StateConflict', msg`${failed.name} has failed since its maintenance`, {
        hint: msg`See \`drvs node show ${failed.name}\`. Repair it, or cordon it yourself, and retry the operation.`,
      })
    );
  }

  async #isCordoned({ id }: MaintainedNode): Promise<boolean> {
    return (
      (await this.database.unrestricted.node.count({ where: { id, wantedState: { not: 'active' } } })) > 0
    );
  }
}

/** An agent before 0.6 has no health check. A check that the API's shutdown has aborted is repeated with its step. */
function withoutResult(error: unknown): [] {
  const { code } = DrvsError.from(error);
  if (code === 'NotFound') return [];
  if (code !== 'Cancelled' && (error as Error).name !== 'AbortError') throw error;
  throw new DrvsError('Timeout', 'the health check was interrupted');
}
