import { DrvsError, joinMessages, msg, type OperationView } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { nodeState } from '../../cluster/nodes/node-view.js';
import { findNode } from '../../cluster/nodes/nodes.service.js';
import { PowerService } from '../../cluster/power/power.service.js';
import { operationRepository } from '../../operations/operation.repository.js';
import { OperationsService } from '../../operations/operations.service.js';
import { type Actor, actorLabel } from '../../platform/access/actor.js';
import { requirePermission } from '../../platform/access/permissions.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { Database, type Transaction, toJson } from '../../platform/database/database.js';
import { PlanWork } from '../plans/plan-work.js';
import { HealthGate } from './health-gate.js';
import { awaitedOf } from './maintenance-awaits.js';
import { type ContinueRequest, MAX_NODES, type MaintenanceRequest } from './maintenance-request.js';
import { type MaintenanceWork, maintenanceOf, measuresOf } from './maintenance-work.js';
import { RebootStep } from './reboot-step.js';

/** Each waits in a place of the queue for as long as people take. */
const MAX_IN_PROGRESS = 16;

/** Has a list of nodes maintained, so many at a time, by an operation that lasts as long as that takes. */
@Injectable()
export class NodeMaintenance {
  constructor(
    private readonly database: Database,
    private readonly operations: OperationsService,
    private readonly power: PowerService,
    private readonly reboots: RebootStep,
    private readonly gate: HealthGate,
    private readonly audit: AuditService,
  ) {}

  /**
   * @throws DrvsError StateConflict for a node that is not up, or that is to be switched or rebooted and cannot be;
   * OperationUnderWay when one of them is being maintained already
   */
  async begin(actor: Actor, { nodes, all, ...request }: MaintenanceRequest): Promise<OperationView> {
    requirePermission(actor, 'node:write');
    const chosen = nodes ? { nodes: await this.#named(actor, nodes) } : await this.#inService();
    if (request.work.kind === 'power-cycle') await this.#requireDrivers(chosen.nodes);
    if (request.work.kind === 'reboot') await this.reboots.requirePossible(chosen.nodes);
    const couldMigrate = await this.gate.findAbleToMigrate(chosen.nodes);
    return this.accept(actor, { ...request, ...chosen, couldMigrate, whenReady: request.whenReady ?? all });
  }

  /** Somebody may be working on a cordoned node, so it is left out like one that is down. */
  async #inService(): Promise<Pick<MaintenanceWork, 'nodes' | 'leftOut'>> {
    const rows = await this.database.unrestricted.node.findMany({
      select: { id: true, name: true, wantedState: true, lastSeenAt: true },
      orderBy: { name: 'asc' },
    });
    const all = rows.map((row) => ({ ...row, state: nodeState(row, 0, Date.now()) }));
    const nodes = all.flatMap(({ id, name, state }) => (state === 'up' ? { id, name } : []));
    if (nodes.length === 0)
      throw new DrvsError('StateConflict', 'no node is in service', { hint: 'See `drvs node list`.' });
    if (nodes.length > MAX_NODES)
      throw new DrvsError('InvalidInput', msg`a maintenance takes at most ${MAX_NODES} nodes`, {
        hint: 'Name the nodes, and add --when-ready.',
      });
    const leftOut = all.flatMap(({ name, state }) =>
      state === 'up' ? [] : { name, state: state === 'drained' ? 'cordoned' : state },
    );
    return { nodes, leftOut };
  }

  async #named(actor: Actor, nodes: readonly string[]): Promise<MaintenanceWork['nodes']> {
    const found = await this.database.as(actor, async (tx) => {
      const rows = [];
      for (const reference of nodes) rows.push(await findNode(tx, reference));
      return rows;
    });
    const twice = found.find(({ id }, index) => found.findIndex((node) => node.id === id) !== index);
    if (twice) throw new DrvsError('InvalidInput', msg`${twice.name} is named twice`, { field: 'nodes' });
    const now = Date.now();
    const away = found
      .map((node) => ({ name: node.name, state: nodeState(node, 0, now) }))
      .filter(({ state }) => state === 'down' || state === 'off');
    if (away.length > 0) {
      const summary = joinMessages(
        away.map(({ name, state }) => msg`${name} is ${state}`),
        ', ',
      );
      throw new DrvsError('StateConflict', msg`${summary}: only nodes that are up can be drained`, {
        hint: 'Name the others only, or bring these back first.',
        details: { nodes: away },
      });
    }
    return found.map(({ id, name }) => ({ id, name }));
  }

  /** The nodes that an operation drains, with what it may do to their jobs and DRVMs. */
  async drainsOf(actor: Actor, id: string): Promise<{ node: string; saveJobs: boolean; suspend: boolean }[]> {
    const row = await this.database.as(actor, (tx) => tx.operation.findUnique({ where: { id } }));
    const maintenance = maintenanceOf(row?.params);
    if (maintenance) {
      const { saveJobs = false, suspend = false } = measuresOf(maintenance);
      return maintenance.nodes.map(({ name }) => ({ node: name, saveJobs, suspend }));
    }
    const plan = PlanWork.safeParse(row?.params).data;
    return plan?.kind === 'drain' && plan.node ? [{ node: plan.node, saveJobs: false, suspend: false }] : [];
  }

  /** @throws DrvsError OperationUnderWay when one of the nodes is being maintained already */
  async accept(actor: Actor, request: Omit<MaintenanceWork, 'by'>): Promise<OperationView> {
    const { userId, tokenId, name } = actor;
    const maintenance: MaintenanceWork = { ...request, by: { userId, tokenId, name } };
    const { atOnce, work, mode, upgrade } = request;
    const names = maintenance.nodes.map((node) => node.name);
    const subject = names.length === 1 ? `node/${names[0]}` : `maintenance/${names.length} nodes`;
    const id = await this.database.system(async (tx) => {
      await tx.$queryRaw`SELECT pg_advisory_xact_lock(hashtext('drvs.maintenance'))::text`;
      await requireNotMaintained(tx, maintenance);
      const operation = await this.operations.start(tx, {
        kind: 'node.maintain',
        subject: upgrade ? `upgrade/${upgrade.version}` : subject,
        tenantId: null,
        drvmId: null,
        params: toJson({ maintenance }),
        actor,
      });
      await this.audit.append(tx, actor, 'node.maintain', `operation/${operation.id}`, null, {
        nodes: names,
        atOnce,
        ...(request.whenReady && { whenReady: true }),
        work: work.kind,
        mode,
        ...(request.drainWithinSeconds && {
          drainWithinSeconds: request.drainWithinSeconds,
          atLimit: request.atLimit ?? 'fail',
        }),
        ...measuresOf(maintenance),
        ...(upgrade && { version: upgrade.version, restarts: upgrade.restarts.map((drvm) => drvm.name) }),
      });
      return operation.id;
    });
    return this.operations.show(actor, id);
  }

  /**
   * Confirms that the work on nodes is done, or reports why it failed.
   * @throws DrvsError StateConflict when it does not wait for that
   */
  async proceed(actor: Actor, id: string, { nodes, failure }: ContinueRequest): Promise<OperationView> {
    requirePermission(actor, 'node:write');
    await this.operations.show(actor, id);
    await this.database.system(async (tx) => {
      await tx.$queryRaw`SELECT 1 FROM operation WHERE id = ${id}::uuid FOR UPDATE`;
      const row = await tx.operation.findUniqueOrThrow({
        where: { id },
        include: { steps: { orderBy: { position: 'asc' } } },
      });
      const awaited = awaitedOf(row);
      const summary =
        nodes === undefined
          ? awaited
          : nodes.map((reference) => {
              const node = awaited.find((one) => one.name === reference || one.id === reference);
              if (node) return node;
              throw new DrvsError(
                'StateConflict',
                msg`The operation is not waiting for the work on ${reference}`,
                {
                  hint:
                    awaited.length === 0
                      ? msg`See its progress: drvs op show ${id}`
                      : msg`It waits for ${awaited.map(({ name }) => name).join(', ')}.`,
                },
              );
            });
      if (summary.length === 0) {
        throw new DrvsError(
          'StateConflict',
          msg`The operation is ${row.state} and is not waiting for any node`,
          {
            hint: msg`See its progress: drvs op show ${id}`,
          },
        );
      }
      const confirmation = { by: actorLabel(actor), at: new Date().toISOString(), failure };
      await operationRepository.addConfirmations(
        tx,
        id,
        Object.fromEntries(summary.map((node) => [node.id, confirmation])),
      );
      await this.audit.append(tx, actor, 'operation.continue', `operation/${id}`, null, {
        nodes: summary.map(({ name }) => name),
        ...(failure === undefined ? {} : { failure }),
      });
    });
    return this.operations.show(actor, id);
  }

  async #requireDrivers(nodes: readonly { id: string; name: string }[]): Promise<void> {
    const without: string[] = [];
    for (const { id, name } of nodes) {
      const { driver } = await this.power.driver(id);
      if (driver.name === 'none') without.push(name);
    }
    if (without.length === 0) return;
    throw new DrvsError(
      'StateConflict',
      msg`${without.join(', ')}: no power driver can switch ${without.length === 1 ? 'it' : 'them'}`,
      {
        hint: 'Set one: drvs node power set NODE --driver …; or do the work manually.',
        details: { nodes: without },
      },
    );
  }
}

async function requireNotMaintained(tx: Transaction, { nodes }: MaintenanceWork): Promise<void> {
  const open = await tx.operation.findMany({
    where: { kind: 'node.maintain', state: { in: ['queued', 'running'] } },
    select: { id: true, params: true },
    orderBy: { id: 'asc' },
  });
  for (const { id, params } of open) {
    const other = maintenanceOf(params);
    const common = nodes.find((node) => other?.nodes.some((one) => one.id === node.id));
    if (!common) continue;
    throw new DrvsError('OperationUnderWay', msg`${common.name} is being maintained already`, {
      hint: msg`Wait for it (\`drvs op wait ${id}\`) or stop it (\`drvs op cancel ${id}\`).`,
      details: { operation: id, node: common.name },
    });
  }
  if (open.length < MAX_IN_PROGRESS) return;
  throw new DrvsError(
    'StateConflict',
    msg`${open.length} maintenance operations are in progress, which is the limit`,
    {
      hint: 'Wait until one has ended: drvs op list --kind node.maintain --state running',
    },
  );
}
