/** The primary's view of the slices and guests. Each gets tasks once it has joined; a slice must also prove that it sees the same pool. */
import { setTimeout as delay } from 'node:timers/promises';
import { DrvsError, msg } from '@drvs/contracts';
import { within } from '@drvs/drvmm-core/async';
import { redirectTargetOf } from '../../driver/forwarded-call.js';
import { logFailure } from '../../driver/log-failure.js';
import { callPeer, type SliceReport } from '../slice/protocol.js';
import type { Basics } from './kind.js';
import type { NodeLoad } from './placement.js';
import type { Task } from './task.js';
import type { TaskTable } from './task-table.js';

const JOIN_RETRY_MS = 2_000;
/** A slice that joins waits this long for the others to list it. */
const HOSTS_WAIT_MS = 5_000;
/** Starts and exits are gathered for this long: the network floods an unknown address meanwhile. */
const ROUTE_AFTER_MS = 250;

/** Lasts for one transport session. */
interface Member {
  /** Set once it has removed the tasks that the table does not have there. */
  report?: SliceReport;
  isAdmitted?: boolean;
  failure?: DrvsError;
  /** The host list that it was last sent, as JSON. */
  hosts?: string;
}

interface NodesDeps
  extends Basics<
    | 'claim'
    | 'peers'
    | 'places'
    | 'files'
    | 'signal'
    | 'superseded'
    | 'isFrozen'
    | 'frozenFor'
    | 'people'
    | 'brake'
  > {
  readonly table: TaskTable;
  lose(task: Task, reason: string): void;
  onAdmitted(): void;
}

export class Nodes {
  readonly #members = new Map<number, Member>();
  #routeTimer: NodeJS.Timeout | undefined;

  constructor(private readonly deps: NodesDeps) {}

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
    const tasks = Map.groupBy(this.deps.table.alive(), ({ index }) => index);
    return this.deps.places.all().flatMap(({ index, nodeName, isClosed }) => {
      const { report, isAdmitted } = this.#members.get(index) ?? {};
      if (!report || !isAdmitted || report.isStopping) return [];
      const { cpuMilli, memoryLimitBytes } = report;
      const there = (tasks.get(index) ?? []).filter(({ state }) => state !== 'lost');
      const freeBytes = there.reduce((free, { committedBytes }) => free - committedBytes, memoryLimitBytes);
      const taskCpus = there.map(({ cpus }) => cpus);
      return [{ index, name: nodeName, cpuMilli, memoryLimitBytes, freeBytes, taskCpus, isOpen: !isClosed }];
    });
  }

  /** @throws DrvsError saying why it cannot run a task now */
  require(index: number): NodeLoad {
    const node = this.usable().find((each) => each.index === index);
    if (node !== undefined) return node;
    throw this.#members.get(index)?.failure ?? this.deps.places.unreachable(index);
  }

  /** @throws DrvsError if its release would drop what it does not know of jobs */
  requireJobs(index: number): void {
    if (this.reportOf(index)?.jobs) return;
    throw new DrvsError('StateConflict', msg`${this.deps.places.nameOf(index)} runs a release without jobs`, {
      hint: 'Finish the upgrade: drvs upgrade',
    });
  }

  /** Resolves after the first attempt. Further ones follow until it succeeds or the session ends. */
  async join(index: number): Promise<void> {
    const member: Member = {};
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
    const { places, table, lose, claim, files, isFrozen, signal } = this.deps;
    const kept = table.alive().filter((task) => task.index === index && task.state !== 'lost');
    const moving = kept.filter(({ state, record }) => state === 'running' && record.target !== undefined);
    const params = {
      claim,
      keep: kept.map(({ pid }) => pid),
      resume: moving.map(({ pid }) => pid),
      staysFrozen: isFrozen(),
      frozenFor: this.deps.frozenFor?.(),
    };
    const { pids, proof, report } = await places.join(index, params, signal);
    if (!isCurrent()) return;
    member.report = report;
    for (const task of kept.filter((each) => each.index === index && !pids.includes(each.pid)))
      lose(task, `node lost: the slice on ${places.nameOf(index)} has failed or was restarted`);
    for (const task of moving.filter(({ state }) => state === 'running')) {
      task.record.target = undefined;
      table.saveLater(task);
    }
    if (proof !== null) await files.verifyProof(proof, places.nameOf(index));
    member.isAdmitted = true;
    await this.sendSettings();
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
    this.#members.delete(index);
    void this.#sendHosts();
  }

  reported(index: number, report: SliceReport): void {
    const member = this.#members.get(index);
    if (member?.report) member.report = { ...report, tasks: null };
    void this.#sendHosts();
  }

  /** Resolves when the slices have them, or after some time. */
  async sendSettings(): Promise<void> {
    await within(HOSTS_WAIT_MS, this.#sendHosts());
  }

  /** Updates the accounts, the host lists of Open MPI and GNU parallel, and what df shows, where they are out of date. A failure is retried at the next report. */
  async #sendHosts(): Promise<void> {
    const { places, signal } = this.deps;
    const nodes = this.usable().map(({ name, cpuMilli, isOpen }) => ({ name, cpuMilli, isOpen }));
    const accounts = this.deps.people.table?.all.map(({ name, uid, gid }) => ({ name, uid, gid }));
    const settings = { nodes, disk: this.deps.files.disk, accounts, ...this.deps.brake?.() };
    const hosts = JSON.stringify(settings);
    const sends = [...this.#members].map(async ([index, member]) => {
      if (!member.isAdmitted || member.hosts === hosts || signal.aborted) return;
      member.hosts = hosts;
      await places.sendHosts?.(index, settings).catch((error: unknown) => {
        member.hosts = undefined;
        logFailure(`writing the host lists on ${places.nameOf(index)}`)(error);
      });
    });
    await Promise.all(sends);
  }

  /** Sends the tasks' locations to every slice. Resolves when all have applied it or failed. */
  async route(): Promise<void> {
    clearTimeout(this.#routeTimer);
    this.#routeTimer = undefined;
    const { places, table, signal } = this.deps;
    if (signal.aborted) return;
    const placed = table.alive().filter(({ state }) => state !== 'lost');
    const tasks = placed.map(({ pid, slot, index, record }) => ({
      pid,
      slot,
      index,
      uid: record.account?.uid,
    }));
    const joined = [...this.#members.keys()].filter((index) => this.hasJoined(index));
    await Promise.all(
      joined.map((index) =>
        places.sendRoutes?.(index, { tasks }).catch((error: unknown) => {
          logFailure(`routing on ${places.nameOf(index)}`)(error);
          this.routeLater(JOIN_RETRY_MS);
        }),
      ),
    );
  }

  /** Once for all starts of this turn. */
  routeSoon(): void {
    clearTimeout(this.#routeTimer);
    this.#routeTimer = undefined;
    this.routeLater(0);
  }

  routeLater(afterMs = ROUTE_AFTER_MS): void {
    this.#routeTimer ??= setTimeout(() => void this.route(), afterMs).unref();
  }
}
