import { setTimeout as delay } from 'node:timers/promises';
import {
  capabilitiesOf,
  type DrainPreviewView,
  DrvsError,
  joinMessages,
  type Localizable,
  messageOf,
  msg,
  reviveMessage,
} from '@drvs/contracts';
import { forEachConcurrently } from '@drvs/drvmm-core/async';
import type { DrainMeasures } from '@drvs/policy';
import { Injectable } from '@nestjs/common';
import { AgentsService } from '../../drvms/agent-channel/agents.service.js';
import { accountHolders } from '../../drvms/people/account-holders.js';
import { SYSTEM } from '../../platform/access/actor.js';
import { Database } from '../../platform/database/database.js';
import { fallback } from '../../platform/errors/fallback.js';
import { aboutDrvm } from '../../platform/events/about-drvm.js';
import { recordEvent } from '../../platform/events/record-event.js';
import { queueMail } from '../../platform/mail/mail-dispatcher.js';
import type { PreviewOptions } from '../plans/drain-preview.js';
import { DrainPreviewService } from '../plans/drain-preview.service.js';
import { nameTasks, nameWith, reasonIn } from '../plans/stay-texts.js';
import { earlyMeasuresOf, type MaintainedNode, type MaintenanceWork } from './maintenance-work.js';

/** A check reads every task on the node, so the pause between two grows with the wait. */
const POLL = { leastMs: 2_000, mostMs: 30_000, ofWait: 0.1 };
const MAX_TASKS_NAMED = 10;
/** To find the tasks with an obstacle, then the rest of a slice that still stays, and to confirm the result. */
const MAX_PREVIEWS = 3;
const ENDED_AT_ONCE = 16;
/** Above the time that a primary gives its tasks to exit. */
const END_TIMEOUT_MS = 60_000;
const AT_LIMIT = {
  fail: '',
  requeue: 'Batch jobs that are still there then are requeued, and run again from their beginning.',
  save: 'Jobs that are still there then are saved, and continue when there is room.',
  end: 'Jobs that are still there then are saved if possible, and otherwise requeued or cancelled. Logins and other tasks that cannot move are ended, and lose their files in /tmp.',
};
const SUSPENSION = 'If the DRVM has nowhere else to run then, it is suspended until the node returns.';

type Staying = DrainPreviewView['drvms'][number];

/** Changes when a task or a slice may have become movable, or has ended. */
const markOf = ({ drvms }: DrainPreviewView): string =>
  JSON.stringify(
    drvms.map(({ id, stays, tasks }) => [
      id,
      stays,
      tasks.flatMap(({ pid, obstacle }) => (obstacle ? pid : [])),
    ]),
  );

/** What a drain with a time limit does between its attempts. */
@Injectable()
export class DrainWaits {
  constructor(
    private readonly database: Database,
    private readonly previews: DrainPreviewService,
    private readonly agents: AgentsService,
  ) {}

  /** Null if the node cannot be asked now. */
  async observe({ id }: MaintainedNode, options?: PreviewOptions): Promise<DrainPreviewView | null> {
    return this.previews
      .preview(SYSTEM, id, { ...options, leavesGpus: true })
      .catch(fallback(null, 'StateConflict'));
  }

  /** An operator who has returned the node to service expects no further attempt, and no requeued job. */
  async requireCordoned({ id, name }: MaintainedNode): Promise<void> {
    if ((await this.database.unrestricted.node.count({ where: { id, wantedState: 'active' } })) === 0) return;
    throw new DrvsError('StateConflict', msg`${name} was uncordoned, so its drain has ended`, {
      hint: 'To go on with the drain, retry its operation.',
    });
  }

  /** Resolves when another attempt is worthwhile, or at `untilMs`. @param before as observed before the last attempt */
  async untilChanged(
    node: MaintainedNode,
    before: DrainPreviewView | null,
    measures: DrainMeasures,
    untilMs: number,
    signal: AbortSignal,
  ): Promise<void> {
    const beganMs = Date.now();
    while (Date.now() < untilMs) {
      const pauseMs = Math.min(POLL.mostMs, Math.max(POLL.leastMs, POLL.ofWait * (Date.now() - beganMs)));
      await delay(Math.min(pauseMs, untilMs - Date.now()), undefined, { signal });
      const now = await this.observe(node, measures);
      await this.requireCordoned(node);
      if (now && (before === null || markOf(now) !== markOf(before))) return;
    }
  }

  /** Records an event for each DRVM that stays, and mails its owner and the people whose tasks stay. Once for each operation. */
  async tellOwners(
    node: MaintainedNode,
    operation: string,
    until: Date,
    work: MaintenanceWork,
  ): Promise<void> {
    const { atLimit = 'fail', suspend } = work;
    for (const drvm of (await this.observe(node, earlyMeasuresOf(work)))?.drvms ?? []) {
      const where = {
        kind: 'maintenance.blocked',
        drvmId: drvm.id,
        nodeId: node.id,
        data: { path: ['operation'], equals: operation },
      };
      if (!drvm.stays || (await this.database.unrestricted.event.count({ where })) > 0) continue;
      const then = [AT_LIMIT[atLimit], suspend ? SUSPENSION : ''].join(' ').trim();
      const text = `${node.name} is being drained until ${until.toISOString()}, and waits for ${drvm.name}`;
      const names = drvm.tasks.flatMap(({ user, to }) => (user && to === null ? user : []));
      const holders = await accountHolders(this.database.unrestricted, this.agents, drvm.id, names);
      await this.database.system(async (tx) => {
        const row = await tx.drvm.findUnique({
          where: { id: drvm.id },
          select: { tenantId: true, ownerId: true },
        });
        if (row === null) return;
        const { tenantId, ownerId } = row;
        await recordEvent(tx, {
          kind: 'maintenance.blocked',
          ...aboutDrvm({ ...drvm, tenantId, tenant: { name: drvm.tenant } }),
          nodeId: node.id,
          node: node.name,
          text,
          data: { operation, until: until.toISOString() },
        });
        const owners = ownerId === null ? { role: 'tenant-admin' } : { id: ownerId };
        const people = await tx.user.findMany({
          where: {
            tenantId,
            disabled: false,
            email: { not: null },
            OR: [owners, { id: { in: [...holders.keys()] } }],
          },
          select: { id: true, email: true },
        });
        for (const { id, email } of people)
          await queueMail(tx, {
            origin: 'drain',
            name: node.name,
            tenantId,
            userId: id,
            to: email!,
            subject: `[DRVS] ${node.name} waits for ${drvm.name}`,
            body: [`${text}.`, ...causesFor(drvm, holders.get(id)), then].join('\n').toWellFormed(),
          });
      });
    }
  }

  /** What would stay on the node in spite of these measures. Null if they apply to nothing there. */
  async blockersOf(node: MaintainedNode, measures: DrainMeasures): Promise<Localizable[] | null> {
    if (!measures.saveJobs && !measures.suspend) return null;
    if (!(await this.#runningOn(node)).some(({ dvos }) => capabilitiesOf(dvos).pooledFiles)) return null;
    const staying = (await this.observe(node, measures))?.drvms.filter(({ stays }) => stays);
    return staying?.map((drvm) => nameWith(`${drvm.name}@${node.name}`, obstaclesOf(drvm))) ?? null;
  }

  /** Whether the node could be emptied once its jobs are requeued. */
  async wouldRequeueHelp(node: MaintainedNode, measures: DrainMeasures): Promise<boolean> {
    const without = new Map<string, number[]>();
    for (const { id, dvos } of await this.#runningOn(node))
      if (capabilitiesOf(dvos).slurmJobs) without.set(id, await this.#requeueablePids(id, node.name));
    return (await this.observe(node, { ...measures, without }))?.isComplete ?? false;
  }

  /** By DRVM id, the tasks that must end for the node to become empty. Null if it would not become empty even then. */
  async tasksToEnd(node: MaintainedNode, measures: DrainMeasures): Promise<Map<string, number[]> | null> {
    const without = new Map<string, number[]>();
    for (const { id, dvos } of await this.#runningOn(node)) {
      if (!capabilitiesOf(dvos).slurmJobs) continue;
      // The preview does not know the obstacles that only the last attempt has found.
      const reply = await this.agents.containerCall(id, 'primary', 'process.list', {}).catch(fallback(null));
      if (reply === null) return null;
      without.set(
        id,
        reply.result.flatMap((row) => (row.node === node.name && row.pinned ? row.pid : [])),
      );
    }
    for (let round = 0; round < MAX_PREVIEWS; round++) {
      const preview = await this.observe(node, { ...measures, without });
      if (!preview || preview.isComplete) return preview && without;
      for (const { id, stays, tasks } of preview.drvms) {
        const stuck = tasks.filter(({ obstacle }) => obstacle !== null);
        // No task has an obstacle of its own if the whole slice finds no compatible CPU.
        const ending = stuck.length > 0 ? stuck : tasks.filter(({ to }) => to === null);
        if (stays) without.get(id)?.push(...ending.map(({ pid }) => pid));
      }
    }
    return null;
  }

  /** @returns a line about each DRVM whose tasks were ended */
  async end(node: MaintainedNode, tasks: ReadonlyMap<string, number[]>): Promise<Localizable[]> {
    const lines: Localizable[] = [];
    await forEachConcurrently(ENDED_AT_ONCE, await this.#runningOn(node), async ({ id, name }) => {
      const pids = tasks.get(id) ?? [];
      if (pids.length === 0) return;
      try {
        await this.agents.containerCall(
          id,
          'primary',
          'job.endTasksOn',
          { node: node.name, pids },
          { timeoutMs: END_TIMEOUT_MS },
        );
        lines.push(msg`${name}: ended task ${pids.join(', ')}`);
      } catch (error) {
        lines.push(msg`${name}: no task was ended: ${messageOf(error)}`);
      }
    });
    return lines;
  }

  /** None if the primary does not respond. */
  #requeueablePids(drvmId: string, node: string): Promise<number[]> {
    return this.agents.containerCall(drvmId, 'primary', 'job.previewRequeue', { node }).then(
      ({ result }) => result,
      () => [],
    );
  }

  #runningOn({ id }: MaintainedNode): Promise<{ id: string; name: string; dvos: string }[]> {
    return this.database.unrestricted.drvm.findMany({
      where: { slices: { some: { nodeId: id, parking: null } }, wantedState: 'running' },
      select: { id: true, name: true, dvos: true },
    });
  }

  /** @returns a line about each DRVM that has requeued jobs */
  async requeue(maintained: MaintainedNode): Promise<Localizable[]> {
    const [node, drvms] = [maintained.name, await this.#runningOn(maintained)];
    const lines: Localizable[] = [];
    for (const drvm of drvms.filter(({ dvos }) => capabilitiesOf(dvos).slurmJobs)) {
      try {
        const { result } = await this.agents.containerCall(drvm.id, 'primary', 'job.requeueOn', { node });
        if (result.length > 0) lines.push(msg`${drvm.name}: requeued job ${result.join(', ')}`);
      } catch (error) {
        lines.push(msg`${drvm.name}: no job was requeued: ${messageOf(error)}`);
      }
    }
    return lines;
  }
}

function obstaclesOf({ tasks, reasons }: Staying): Localizable {
  const stuck = tasks.filter(({ obstacle }) => obstacle !== null);
  return (
    nameTasks(stuck, ({ obstacle, obstacleText }) => reviveMessage(obstacle!, obstacleText)) ||
    joinMessages(reasons.map(reasonIn), ', ')
  );
}

/** A reason may name files, so only a task's own person gets it. */
function causesFor({ tasks }: Staying, person: string | undefined): string[] {
  return tasks
    .filter(({ to }) => to === null)
    .slice(0, MAX_TASKS_NAMED)
    .map(({ pid, user, obstacle }) =>
      user && user === person && obstacle
        ? `Your task ${pid}: ${obstacle}`
        : `Task ${pid}${user ? ` of ${user}` : ''} cannot move now.`,
    );
}
