/** The tasks that are alive and the latest that have ended, with their journal. Pids are never reused. */
import { setTimeout as delay } from 'node:timers/promises';
import { BASE_TASK_SLOTS, DrvsError, MAX_TASKS, msg, RUN_TAIL_BYTES, unknownProcess } from '@drvs/contracts';
import { z } from 'zod';
import { type Claim, surplusOf } from '../../driver/fair-share.js';
import { logFailure } from '../../driver/log-failure.js';
import { listSegments, OutputLog } from '../../processes/output-log.js';
import type { StateFolder } from '../../processes/state-folder.js';
import { readTaskJournal, TaskJournal } from '../state/task-journal.js';
import { TaskRecord } from '../state/task-record.js';
import { OutputArchive } from './output-archive.js';
import { LiveState, Task, type TaskHandlers } from './task.js';
import { TaskIndex } from './task-index.js';
import { TaskLoads } from './task-loads.js';

/** Jobs leave these to logins and consoles. */
const SLOTS_OUTSIDE_JOBS = 64;
/** Runs whose output is kept are counted apart from the other tasks, so that many jobs do not displace them. */
const MAX_ENDED_TASKS = 1_000;
/** Of the ended tasks whose output is not kept whole: that of attached clients and of applications. */
const MAX_ENDED_OUTPUT_BYTES = 128 * 1_048_576;
/** What the smallest output takes in the pool. */
const BLOCK_BYTES = 4_096;
const SETTLE_RETRY_MS = 1_000;
/** The consoles share this much earlier output in a handover, which must fit in one message. */
const HANDED_SCREEN_BYTES = 10 * 1_048_576;

/** The table as the primary passes it to its successor, or as it is read from the pool. */
export const Handover = z.object({
  lastPid: z.int(),
  tasks: z.array(z.object({ record: TaskRecord, segments: z.array(z.number()), live: LiveState.optional() })),
});
export type Handover = z.infer<typeof Handover>;

/** The table of a primary that has ended. */
export async function readTable(state: StateFolder): Promise<Handover> {
  const { lastPid, records } = await readTaskJournal(state);
  const segments = await listSegments(state);
  const tasks = records.map((record) => ({ record, segments: segments.get(record.pid) ?? [] }));
  for (const { record, segments: starts } of tasks.filter((task) => !task.record.ending)) {
    const log = new OutputLog(state, record.pid, starts);
    await log.findEnd();
    record.outputEnd = log.end;
  }
  return { lastPid: [...segments.keys()].reduce((last, pid) => Math.max(last, pid), lastPid), tasks };
}

const succeeds = (work: Promise<void>): Promise<boolean> =>
  work.then(
    () => true,
    () => false,
  );

const hasKeptOutput = ({ record, log }: Task): boolean => record.keepsOutput === true && log.keptBytes > 0;

export class TaskTable {
  readonly loads = new TaskLoads();
  /** The least that a slice can route. */
  maxTasks = MAX_TASKS;
  readonly #alive = new Map<number, Task>();
  /** In the order in which they ended. */
  readonly #ended = new Map<number, Task>();
  readonly #byAccount = new TaskIndex(({ uid }) => uid);
  readonly #byCaller = new TaskIndex(({ record }) => record.container?.caller);
  readonly #byParent = new TaskIndex(({ record }) => record.ppid);
  readonly #byRequestKey = new Map<string, Task>();
  readonly #outsideJobsOrWithGpus = new Set<Task>();
  readonly #withScreens = new Set<Task>();
  readonly #slots = new Set<number>();
  readonly #journal: TaskJournal;
  readonly #archive: OutputArchive;
  /** The tasks that leave the table once the archive has their output. */
  readonly #archiving = new Map<Task, Promise<void>>();
  #lastPid: number;

  constructor(
    private readonly state: StateFolder,
    private readonly handlersOf: (task: Task) => TaskHandlers,
    { lastPid, tasks }: Handover,
  ) {
    this.#lastPid = lastPid;
    this.#archive = new OutputArchive(state);
    this.#journal = new TaskJournal(state, () => ({
      lastPid: this.#lastPid,
      records: this.all().map(({ record }) => record),
    }));
    for (const { record, segments, live } of tasks)
      this.#insert(
        record,
        new OutputLog(state, record.pid, segments, record.outputEnd),
        live ?? LiveState.safeParse(record.suspended?.live).data,
      );
    this.#prune();
  }

  alive(): Task[] {
    return [...this.#alive.values()];
  }

  get aliveCount(): number {
    return this.#alive.size;
  }

  /** The living tasks of an account. @param uid undefined for the shared account */
  ofAccount(uid: number | undefined): Task[] {
    return this.#byAccount.get(uid);
  }

  /** The living tasks that the `apptainer` commands of a task have started. */
  containersOf(pid: number): Task[] {
    return this.#byCaller.get(pid);
  }

  /** The living tasks that a task has started. */
  childrenOf(pid: number): Task[] {
    return this.#byParent.get(pid);
  }

  /** The living tasks that are outside jobs or have GPUs, and perhaps some others. Most tasks of a large DRVM are neither. */
  outsideJobsOrWithGpus(): Task[] {
    return [...this.#outsideJobsOrWithGpus];
  }

  /** The tasks of consoles to which a viewer can attach, including those that have ended. */
  withScreens(): Task[] {
    for (const task of this.#withScreens) if (task.screen === null) this.#withScreens.delete(task);
    return [...this.#withScreens];
  }

  findByRequestKey(key: string): Task | undefined {
    return this.#byRequestKey.get(key);
  }

  /** Lets the key of the task's request start another task. */
  releaseRequestKey({ record }: Task): void {
    if (record.requestKey !== undefined) this.#byRequestKey.delete(record.requestKey);
    record.requestKey = undefined;
  }

  /** The uploads that tasks still need. */
  filesInUse(): string[] {
    return this.alive().flatMap(({ record }) => record.temporaryFiles ?? []);
  }

  /** The stored output that counts toward the disk limit. */
  async keptOutputs(): Promise<{ uid?: number; bytes: number }[]> {
    const archived = (await this.#archive.list()).filter(({ pid }) => !this.find(pid));
    const own = this.all()
      .filter(hasKeptOutput)
      .map(({ uid, log }) => ({ uid, bytes: log.keptBytes }));
    return [...archived, ...own].map(({ uid, bytes }) => ({ uid, bytes: Math.max(bytes, BLOCK_BYTES) }));
  }

  /** Also of a run that has left the table. @throws DrvsError NotFound */
  async logOf(pid: number): Promise<OutputLog> {
    return this.find(pid)?.log ?? (await this.#archive.logOf(pid)) ?? this.known(pid).log;
  }

  async deleteOutput(pid: number): Promise<void> {
    await this.find(pid)?.log.clear();
    await this.#archive.delete(pid);
  }

  /** Of a run from a backup. @throws DrvsError StateConflict */
  importOutput(pid: number, uid: number | undefined, offset: number, bytes: Uint8Array): Promise<void> {
    if (this.find(pid)) throw new DrvsError('StateConflict', msg`the DRVM already has a process ${pid}`);
    this.#lastPid = Math.max(this.#lastPid, pid);
    return this.#archive.import(pid, uid, offset, bytes);
  }

  /** For jobs. */
  get freeSlots(): number {
    return this.maxTasks - SLOTS_OUTSIDE_JOBS - this.#slots.size;
  }

  /** Oldest first. */
  ended(): Task[] {
    return [...this.#ended.values()];
  }

  all(): Task[] {
    return [...this.#ended.values(), ...this.#alive.values()];
  }

  find(pid: number): Task | undefined {
    return this.#alive.get(pid) ?? this.#ended.get(pid);
  }

  /** @throws DrvsError NotFound */
  known(pid: number): Task {
    const task = this.find(pid);
    if (task !== undefined) return task;
    throw unknownProcess(
      pid,
      msg`\`drvs ps\` lists the running tasks; the last ${MAX_ENDED_TASKS} that ended are kept.`,
    );
  }

  /** @throws DrvsError InsufficientResources */
  add(fields: Omit<TaskRecord, 'pid' | 'slot'>): Task {
    if (this.#slots.size >= this.maxTasks) {
      throw new DrvsError(
        'InsufficientResources',
        msg`the DRVM has ${this.maxTasks} tasks, which is its limit`,
        {
          hint: 'Start more when some have ended.',
        },
      );
    }
    // In rotation, so that an address stays unused for as long as possible.
    const range = this.#slots.size < BASE_TASK_SLOTS ? BASE_TASK_SLOTS : MAX_TASKS;
    let slot = this.#lastPid % range;
    while (this.#slots.has(slot)) slot = (slot + 1) % range;
    const pid = ++this.#lastPid;
    return this.#insert({ ...fields, pid, slot }, new OutputLog(this.state, pid));
  }

  #insert(record: TaskRecord, log: OutputLog, live?: LiveState): Task {
    const task = new Task(record, log, this.handlersOf, live);
    (record.ending ? this.#ended : this.#alive).set(record.pid, task);
    if (record.requestKey !== undefined) this.#byRequestKey.set(record.requestKey, task);
    if (task.screen) this.#withScreens.add(task);
    if (record.ending) return task;
    this.#slots.add(record.slot);
    this.#byAccount.add(task);
    this.#byCaller.add(task);
    this.#byParent.add(task);
    if (record.reservation?.gpus.length !== 0) this.#outsideJobsOrWithGpus.add(task);
    return task;
  }

  /** Resolves when its record is durable. */
  save(task: Task): Promise<void> {
    const { record, log } = task;
    this.loads.update(task);
    record.outputEnd = log.end;
    return this.#journal.append(record);
  }

  /** A failure is made up for by the next write. */
  saveLater(task: Task): void {
    this.save(task).catch(logFailure('storing the task table'));
  }

  /** Moves a task that has ended to the history. It holds its slot until `releaseSlot`. Resolves as `settle` does. */
  async retire(task: Task, closed: AbortSignal): Promise<void> {
    this.#alive.delete(task.pid);
    this.#byAccount.delete(task);
    this.#byCaller.delete(task);
    this.#byParent.delete(task);
    this.#outsideJobsOrWithGpus.delete(task);
    this.loads.update(task);
    this.#ended.set(task.pid, task);
    await task.log.flush();
    this.#prune();
    this.saveLater(task);
    await this.settle(closed);
  }

  /**
   * Waits until the saved records are durable, a pool that responds has refused them, or the term is `closed`. While the pool
   * does not respond, this node may be cut off, and a successor may be acting on other records than these.
   */
  async settle(closed: AbortSignal): Promise<void> {
    let wasLatest = false;
    while (!closed.aborted && !(await succeeds(this.#journal.flush()))) {
      const isLatest = await succeeds(this.confirmTerm());
      if (isLatest && wasLatest) return;
      wasLatest = isLatest;
      if (!isLatest) await delay(SETTLE_RETRY_MS, undefined, { ref: false });
    }
  }

  /** @throws DrvsError if this primary has a successor, or the pool does not respond */
  confirmTerm(): Promise<void> {
    return this.state.guard(async () => {});
  }

  releaseSlot({ slot }: Task): void {
    this.#slots.delete(slot);
  }

  /** @throws DrvsError if the table could not be stored */
  async flush(): Promise<void> {
    await Promise.all(this.all().map(({ log }) => log.flush()));
    await Promise.all(this.#archiving.values());
    await this.#journal.flush();
  }

  /** The sessions must be disconnected. Resolves when the output is on the pool, or has been refused by it. */
  async handover(): Promise<Handover> {
    const isLive = (task: Task) =>
      task.state === 'running' || (task.state === 'ended' && task.screen !== null);
    const screenBytes = Math.floor(HANDED_SCREEN_BYTES / this.withScreens().length);
    const tasks = this.all().map((task) => ({
      record: Object.assign(task.record, { outputEnd: task.log.end }),
      segments: task.log.starts,
      live: isLive(task) ? task.save(screenBytes) : undefined,
    }));
    await this.flush().catch(logFailure('storing the task table'));
    return { lastPid: this.#lastPid, tasks };
  }

  #prune(): void {
    const { kept = [], others = [] } = Object.groupBy(this.ended(), (task) =>
      hasKeptOutput(task) ? 'kept' : 'others',
    );
    // A run with more stays until its output is deleted. The disk limit bounds their number.
    const small = kept.filter(({ log }) => log.keptBytes <= RUN_TAIL_BYTES);
    const surplus = (tasks: Task[]): Task[] => surplusOf(MAX_ENDED_TASKS, tasks, ({ uid }) => ({ uid }));
    for (const task of surplus(small)) this.#moveToArchive(task);
    for (const task of surplus(others)) {
      this.#forget(task);
      void task.log.clear();
    }
    const outputOf = ({ uid, log }: Task): Claim => ({ uid, amount: log.keptBytes });
    for (const { log } of surplusOf(MAX_ENDED_OUTPUT_BYTES, others, outputOf)) void log.clear();
  }

  /** After a failure the task stays, and the next end of a task tries again. */
  #moveToArchive(task: Task): void {
    const { pid, uid, log } = task;
    if (this.#archiving.has(task) || log.storedEnd < log.end) return;
    const moving = this.#archive
      .add(pid, uid, log)
      .then(() => this.#forget(task), logFailure(`archiving the output of task ${pid}`))
      .finally(() => this.#archiving.delete(task));
    this.#archiving.set(task, moving);
  }

  #forget(task: Task): void {
    this.#ended.delete(task.pid);
    this.#withScreens.delete(task);
    this.releaseRequestKey(task);
  }
}
