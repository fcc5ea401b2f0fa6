/**
 * A job's task and its containers share one reservation, so they move as a group. The job's task goes first, since its containers
 * take its cores. It holds room on both nodes until the end, so that those who have left can return if one cannot follow.
 */
import { DrvsError, type Localizable, type MigrationResult, msg } from '@drvs/contracts';
import { logFailure } from '../../driver/log-failure.js';
import type { Parts } from '../../supervisor/primary/parts.js';
import type { Task } from '../../supervisor/primary/task.js';
import { callPeer } from './peer-methods.js';

/** Some obstacles last only a moment. */
const MAX_CHECKS = 4;
const START_WAIT_MS = 60_000;
/** A node sees the end of a container before the primary does. */
const EXIT_WAIT_MS = 1_000;

type Deps = Parts<'table' | 'peers' | 'signal' | 'announce'>;
type MoveOne = (task: Task, target: number) => Promise<MigrationResult>;

/** The tasks that move with `task`, each before its containers. Most tasks are alone in their group. */
export function groupOf({ table }: Parts<'table'>, task: Task): Task[] {
  const caller = task.movesWith === undefined ? undefined : table.find(task.movesWith);
  if (caller !== undefined && caller.state !== 'ended') return groupOf({ table }, caller);
  const containers = table
    .alive()
    .filter(({ movesWith, state }) => movesWith !== undefined && state !== 'lost');
  const group = [task];
  for (const { pid } of group) group.push(...containers.filter(({ movesWith }) => movesWith === pid));
  return group;
}

export class GroupMove {
  readonly #moved: { task: Task; result: MigrationResult }[] = [];
  readonly #claimed = new Set<Task>();

  /** @param leader the first of its group */
  constructor(
    private readonly deps: Deps,
    private readonly leader: Task,
    private readonly moveOne: MoveOne,
  ) {}

  /** @returns the result of each task that has moved */
  async run(target: number): Promise<MigrationResult[]> {
    const source = this.leader.index;
    try {
      const leaving = this.#claim(target);
      for (const task of leaving.slice(1)) await this.#requireUnpinned(task);
      await this.#gather(target);
      return this.#moved.map(({ result }) => result);
    } catch (error) {
      if (this.#moved[0]?.task === this.leader && this.leader.state === 'running')
        await this.#gather(source).catch(logFailure(`moving task ${this.leader.pid} back to its container`));
      throw error;
    } finally {
      for (const task of this.#claimed) task.destination = undefined;
    }
  }

  /** @returns the members that are not on `target` yet */
  #claim(target: number): Task[] {
    const elsewhere = groupOf(this.deps, this.leader).filter(({ index }) => index !== target);
    for (const task of elsewhere) {
      task.destination = target;
      this.#claimed.add(task);
    }
    return elsewhere;
  }

  /** The group is listed again after each move, as the job starts and ends containers meanwhile. */
  async #gather(target: number): Promise<void> {
    const { signal } = this.deps;
    for (let [task] = this.#claim(target); task !== undefined; [task] = this.#claim(target)) {
      const member = task;
      try {
        if (member.state === 'starting')
          await member.changes.within(START_WAIT_MS, () => member.state !== 'starting', signal);
        this.#moved.push({ task, result: await this.moveOne(task, target) });
      } catch (error) {
        if (member === this.leader) throw error;
        await member.changes.within(EXIT_WAIT_MS, () => member.state === 'ended', signal);
        const hasExited = member.state === 'ended' && !member.record.ending?.reason;
        if (!hasExited) throw this.#keptBy(member, DrvsError.from(error));
      }
    }
  }

  /** Spares the job two pauses. If the check itself fails, the move finds out why. */
  async #requireUnpinned(container: Task): Promise<void> {
    const { peers, table } = this.deps;
    for (let checks = 1; container.state === 'running'; checks++) {
      const check = await callPeer(peers, container.index, 'migration.check', {
        task: container.identity,
      }).catch(logFailure(`checking whether task ${container.pid} can move`));
      if (!check?.obstacle) return;
      if (checks < MAX_CHECKS) continue;
      const error = new DrvsError('MigrationFailed', check.obstacle as Localizable);
      container.record.pinned = error.message;
      table.saveLater(container);
      throw this.#keptBy(container, error);
    }
  }

  #keptBy({ pid }: Task, { texts }: DrvsError): DrvsError {
    const failure = new DrvsError(
      'MigrationFailed',
      msg`process ${this.leader.pid} stays with its container, process ${pid}: ${texts.message}`,
      { hint: texts.hint },
    );
    this.deps.announce('process.migration-failed', this.leader, failure.message);
    return failure;
  }
}
