/** The primary's view of the slices and guests. Each gets tasks once it has joined; a slice must also prove that it sees the same pool. */
import { setTimeout as delay } from 'node:timers/promises';
import { BASE_TASK_SLOTS, DrvsError } from '@drvs/contracts';
import { within } from '@drvs/drvmm-core/async';
import { redirectTargetOf } from '../../driver/forwarded-call.js';
import { logFailure } from '../../driver/log-failure.js';
import { type EndReason, failedBy } from '../../processes/ending.js';
import { callPeer, type SliceReport } from '../slice/protocol.js';
import type { Basics } from './kind.js';
import type { NodeLoad } from './placement.js';
import type { PrimaryMemory } from './primary-memory.js';
import { Routes } from './routes.js';
import { SliceSettings } from './slice-settings.js';
import type { Task } from './task.js';
import type { TaskTable } from './task-table.js';

const JOIN_RETRY_MS = 2_000;
/** A slice that joins waits this long for the others to list it. */
const HOSTS_WAIT_MS = 5_000;

/** Lasts for one transport session. */
interface Member {
  /** Set once it has removed the tasks that the table does not have there. */
  report?: SliceReport;
  isAdmitted?: boolean;
  failure?: DrvsError;
}

interface NodesDeps
  extends Basics<
    | 'claim'
    | 'peers'
    | 'places'
    | 'files'
    | 'signal'
    | 'superseded'
    | 'frozenFor'
    | 'people'
    | 'brake'
    | 'serviceHosts'
  > {
  readonly table: TaskTable;
  readonly memory: PrimaryMemory;
  lose(task: Task, reason: EndReason): void;
  onAdmitted(): void;
}

/** Tasks outside the queue may use what their slice has lent: the agent then takes it back from the borrowers. */
const withLentMemory = (report: SliceReport): SliceReport => ({
  ...report,
  memoryLimitBytes: report.memoryLimitBytes + (report.jobs?.loans?.lent.memoryMiB ?? 0) * 1_048_576,
});

export class Nodes {
  readonly #members = new Map<number, Member>();
  readonly #routes: Routes;
  readonly #settings: SliceSettings;

  constructor(private readonly deps: NodesDeps) {
    this.#routes = new Routes(deps);
    this.#settings = new SliceSettings(deps, () => this.usable());
  }

  /** Nothing runs there that the primary does not know of. */
  hasJoined(index: number): boolean {
    return this.#members.get(index)?.report !== undefined;
  }

  reportOf(index: number): SliceReport | undefined {
    return this.#members.get(index)?.report;
  }

  isStopping(index: number): boolean {
    return this.#members.get(index)?.report?.isStopping === true;
  }

  /** The nodes that can run a task now, those being drained included. */
  usable(): NodeLoad[] {
    const { table } = this.deps;
    table.loads.countAll(table.alive());
    return this.lastCounted();
  }

  /** As `usable`, without a pass over all tasks. It may miss a change of a task that has not been stored yet. */
  lastCounted(): NodeLoad[] {
    return this.deps.places.all().flatMap(({ index, nodeName: name, isClosed }) => {
      const { report, isAdmitted } = this.#members.get(index) ?? {};
      if (!report || !isAdmitted || report.isStopping) return [];
      const { cpuMilli, memoryLimitBytes } = report;
      const { committedBytes, usedBytes, taskCpus } = this.deps.table.loads.on(index);
      const roomBytes = memoryLimitBytes - this.primaryBytesOn(index);
      const [freeBytes, unusedBytes] = [roomBytes - committedBytes, roomBytes - usedBytes];
      return { index, name, cpuMilli, memoryLimitBytes, freeBytes, unusedBytes, taskCpus, isOpen: !isClosed };
    });
  }

  /** What the primary takes of the memory for tasks on that node. */
  primaryBytesOn(index: number): number {
    return index === this.deps.claim.index ? this.deps.memory.extraBytes : 0;
  }

  /** @throws DrvsError saying why it cannot run a task now */
  require(index: number): NodeLoad {
    const node = this.usable().find((each) => each.index === index);
    if (node !== undefined) return node;
    throw this.#members.get(index)?.failure ?? this.deps.places.unreachable(index);
  }

  /** Resolves after the first attempt. Further ones follow until it succeeds or the session ends. */
  async join(index: number): Promise<void> {
    const member: Member = {};
    this.#forget(index);
    this.#members.set(index, member);
    const isCurrent = (): boolean => this.#members.get(index) === member && !this.deps.signal.aborted;
    const attempt = async (): Promise<void> => {
      try {
        await this.#join(index, member, isCurrent);
      } catch (error) {
        if (!isCurrent()) return;
        if (redirectTargetOf(error) !== null) return this.deps.superseded();
        member.failure = DrvsError.from(error);
        this.#admit(index, member.failure.message).catch(logFailure('refusing a slice'));
        void delay(JOIN_RETRY_MS, undefined, { ref: false }).then(() =>
          isCurrent() ? attempt() : undefined,
        );
      }
    };
    await attempt();
  }

  async #join(index: number, member: Member, isCurrent: () => boolean): Promise<void> {
    const { places, table, lose, claim, files, signal } = this.deps;
    const kept = table.alive().filter((task) => task.index === index && task.state !== 'lost');
    const moving = kept.filter(({ state, record }) => state === 'running' && record.target !== undefined);
    const params = {
      claim,
      keep: kept.map(({ pid }) => pid),
      resume: moving.map(({ pid }) => pid),
      frozenFor: this.deps.frozenFor?.(),
    };
    const { pids, proof, report } = await places.join(index, params, signal);
    if (!isCurrent()) return;
    member.report = withLentMemory(report);
    const reports = this.#members.values().flatMap((each) => (each.report ? [each.report] : []));
    table.maxTasks = Math.min(...reports.map(({ maxTasks = BASE_TASK_SLOTS }) => maxTasks));
    this.#routes.add(index);
    for (const task of kept.filter((each) => each.index === index && !pids.includes(each.pid)))
      lose(task, failedBy('node-lost', `the slice on ${places.nameOf(index)} has failed or was restarted`));
    for (const task of moving.filter(({ state }) => state === 'running')) {
      task.record.target = undefined;
      table.saveLater(task);
    }
    if (proof !== null) await files.verifyProof(proof, places.nameOf(index));
    if (!isCurrent()) return;
    member.isAdmitted = true;
    await within(HOSTS_WAIT_MS, this.#settings.add(index));
    await this.#admit(index, null);
    this.routeLater();
    this.deps.onAdmitted();
  }

  /** A slice shows the decision in its status. */
  async #admit(index: number, refusal: string | null): Promise<void> {
    const { peers } = this.deps;
    if (peers.has(index)) await callPeer(peers, index, 'slice.admit', { refusal });
  }

  left(index: number): void {
    this.#forget(index);
    void this.#settings.send();
  }

  #forget(index: number): void {
    this.#members.delete(index);
    this.#routes.remove(index);
    this.#settings.remove(index);
  }

  reported(index: number, report: SliceReport): void {
    const member = this.#members.get(index);
    if (member?.report) member.report = { ...withLentMemory(report), tasks: null };
    this.#settings.sendSoon();
  }

  /** Resolves when the slices have them, or after some time. */
  async sendSettings(): Promise<void> {
    await within(HOSTS_WAIT_MS, this.#settings.send());
  }

  /** Sends the tasks' locations to every slice. Resolves when all have applied it or failed. */
  route(): Promise<void> {
    return this.#routes.send();
  }

  /** As `route`, to the slices that must know a new task at once. */
  routeFor(task: Task): Promise<void> {
    return this.#routes.sendFor(task);
  }

  /** Tells the slices if the people who may reach a service have changed. */
  routeServices(): void {
    this.#routes.checkServices();
  }

  routeLater(): void {
    this.#routes.sendLater();
  }
}
