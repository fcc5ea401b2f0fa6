/** One attempt to move, save or resume a task, as the primary runs it. */
import { randomUUID } from 'node:crypto';
import {
  DrvsError,
  msg,
  type RpcCallOptions,
  reviveMessage,
  type TaskIdentity,
  textFields,
} from '@drvs/contracts';
import { within } from '@drvs/drvmm-core/async';
import { logFailure } from '../../driver/log-failure.js';
import type { Parts } from '../../supervisor/primary/parts.js';
import type { Task } from '../../supervisor/primary/task.js';
import { NO_TIMEOUT } from '../../supervisor/slice/protocol.js';
import { callPeer, type Method, type Params, type Result } from './peer-methods.js';
import { reportingStall, STALL_MS, unlessStalled, type WatchedNode } from './stall-watch.js';

/** An init closes its link at once, but its slice may have very little CPU. */
const DETACH_TIMEOUT_MS = 60_000;
/** A node that takes longer finishes in the background. */
const DISCARD_WAIT_MS = 10_000;

export type AttemptDeps = Parts<'peers' | 'signal' | 'tasks' | 'announce'>;

export class Attempt implements Disposable {
  readonly id = randomUUID();
  readonly identity: TaskIdentity;
  readonly #over = new AbortController();
  readonly #isGone: () => boolean;
  readonly #disconnections: number;

  constructor(
    private readonly deps: AttemptDeps,
    private readonly task: Task,
  ) {
    const { session } = task;
    this.identity = task.identity;
    this.#disconnections = task.disconnections;
    this.#isGone = () =>
      this.isCutOff || task.session !== session || task.state === 'ended' || task.state === 'lost';
    const end = (): void => this[Symbol.dispose]();
    task.changes.until(this.#isGone, deps.signal, this.#over.signal).then(end, end);
  }

  /** The task's node has stopped responding since. It ends the attempt by itself when it joins again. */
  get isCutOff(): boolean {
    return this.task.disconnections !== this.#disconnections;
  }

  /** The task has ended, was lost or was cut off since, or this is no longer the primary. */
  get isObsolete(): boolean {
    return this.#isGone() || this.deps.signal.aborted;
  }

  /** It has no time limit, but fails as soon as the attempt is obsolete or the node is lost. */
  async call<M extends Method>(index: number, method: M, params: Omit<Params<M>, 'id'>): Promise<Result<M>> {
    if (method === 'migration.revert') await this.deps.tasks.settleRecords();
    this.requireCurrent();
    const options = { ...NO_TIMEOUT, signal: this.#over.signal };
    const { peers } = this.deps;
    return callPeer(peers, index, method, { ...params, id: this.id } as Params<M>, options).catch(
      (error: unknown) => {
        throw peers.isUp(index) ? error : peers.unreachable(index);
      },
    );
  }

  /** For a call that saves or restores checkpoint `id`. @throws DrvsError Timeout when none of these nodes makes progress */
  watch<T>(indexes: readonly number[], call: Promise<T>, id: string = this.id): Promise<T> {
    return unlessStalled(
      call,
      indexes.map((index) => this.#watched(index, id)),
    );
  }

  /** For a call that has the task's only copy. It is awaited also after a stall. */
  watchToEnd<T>(index: number, call: Promise<T>, onStall: (error: DrvsError) => void): Promise<T> {
    return reportingStall(call, [this.#watched(index, this.id)], onStall);
  }

  #watched(index: number, id: string): WatchedNode {
    const { peers } = this.deps;
    return {
      name: peers.nameOf(index),
      progress: () => callPeer(peers, index, 'migration.progress', { id }, { timeoutMs: STALL_MS }),
    };
  }

  /** Restores the task from a stored checkpoint and holds it. */
  async load(index: number, params: Omit<Params<'checkpoint.load'>, 'id'>): Promise<void> {
    const { warning } = await this.call(index, 'checkpoint.load', params);
    if (warning === undefined) return;
    const text = `process ${this.task.pid} resumes from a checkpoint, but ${warning}. Check its results.`;
    this.deps.announce('process.at-risk', this.task, text);
  }

  requireCurrent(): void {
    if (this.isObsolete) throw new DrvsError('Cancelled', 'it has ended or was lost');
  }

  /** CRIU cannot save a task that is connected to anything outside it. */
  async disconnect(): Promise<void> {
    this.requireCurrent();
    const { session } = this.task;
    const detached = this.#listen(false)
      .then(() => session.detach())
      .then(() => true);
    if (await within(DETACH_TIMEOUT_MS, detached)) return;
    throw new DrvsError('Timeout', msg`its init did not respond within ${DETACH_TIMEOUT_MS / 1_000} s`);
  }

  /** Lets the init connect again, on the node where the table has the task. */
  async connect(): Promise<void> {
    this.requireCurrent();
    await this.#listen(true, NO_TIMEOUT);
  }

  #listen(isOpen: boolean, options?: RpcCallOptions): Promise<unknown> {
    const { index, pid } = this.task;
    return callPeer(this.deps.peers, index, 'task.listen', { pid, isOpen }, options);
  }

  /** Never throws: a node that cannot be reached does the same when it joins again. */
  async discard(index: number, withTask: boolean): Promise<void> {
    const { peers, signal } = this.deps;
    const isLeftToJoin = signal.aborted || (this.isCutOff && index === this.task.index);
    if (!peers.isUp(index) || isLeftToJoin) return;
    const discarding = callPeer(peers, index, 'migration.discard', { id: this.id, withTask }, NO_TIMEOUT);
    await within(
      DISCARD_WAIT_MS,
      discarding.catch(logFailure(`discarding a checkpoint of task ${this.task.pid}`)),
    );
  }

  [Symbol.dispose](): void {
    this.#over.abort();
  }
}

/** Why the task cannot be saved, if that is what `error` says. */
export function pinnedBy(error: unknown): string | undefined {
  const reason = DrvsError.from(error).details?.pinned;
  return typeof reason === 'string' ? reason : undefined;
}

/** Records on the task why it cannot be saved. @returns false if `error` does not say that */
export function notePinned({ record }: Task, error: unknown): boolean {
  const pinned = pinnedBy(error);
  if (pinned === undefined) return false;
  const { texts, details } = DrvsError.from(error);
  const isRefusedByCriu = details?.isRefusedByCriu === true || undefined;
  Object.assign(record, textFields('pinned', reviveMessage(pinned, texts.message)), { isRefusedByCriu });
  return true;
}
