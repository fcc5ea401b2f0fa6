/**
 * The life of tasks after their start.
 *
 *     starting ─▶ running ◀─▶ migrating
 *         ▲          │
 *         └─ lost ◀──┴──▶ ended
 */
import { DrvsError, type ExitCause, type ExitStatus, msg } from '@drvs/contracts';
import { within } from '@drvs/drvmm-core/async';
import { logFailure } from '../../driver/log-failure.js';
import {
  type Ending,
  type EndReason,
  endingOfSignal,
  failedBy,
  reasonFields,
} from '../../processes/ending.js';
import { exitCodeOfSignal, SIGCONT, SIGHUP, SIGKILL, SIGTERM, signalNamed } from '../../processes/signals.js';
import type { Basics } from './kind.js';
import type { Links } from './links.js';
import type { Nodes } from './nodes.js';
import type { Task } from './task.js';
import type { TaskTable } from './task-table.js';

/** An init that has not reported the exit this long after SIGKILL is removed with its container. */
const KILL_TIMEOUT_MS = 3_000;
/** How long an exit waits for the agent to say whether memory ran out. */
const DIAGNOSIS_TIMEOUT_MS = 30_000;
const OUT_OF_MEMORY = 'out of memory: the tasks on its node reached the slice’s limit';
const PROCESS_OUT_OF_MEMORY = 'out of memory: one of its processes was killed at the memory limit';
const OVER_RESERVATION = 'out of memory: it reached the limit that it had asked for';
/** How long a client that reads the exit status waits for the same. */
const LATE_DIAGNOSIS_TIMEOUT_MS = 10_000;
/** After SIGTERM, for a task that is given up. */
const GIVE_UP_GRACE_MS = 5_000;
const RECLAIMED = 'its borrowed memory was taken back';
export const DRVM_STOPPED: EndReason = { cause: 'drvm-stopped', reason: 'the DRVM was stopped' };

interface TasksDeps extends Basics<'places' | 'signal' | 'track' | 'announce' | 'uploads' | 'onEnd'> {
  readonly table: TaskTable;
  readonly links: Links;
  readonly nodes: Nodes;
  /** A task has begun to wait for its recovery. */
  onLost(): void;
}

export class Tasks {
  constructor(private readonly deps: TasksDeps) {}

  /** @param signalName a name or a number */
  kill(pid: number, signalName: string): { pid: number; signal: string } {
    const signal = signalNamed(signalName);
    if (signal === undefined)
      throw new DrvsError('InvalidInput', msg`there is no signal ${signalName}`, { field: 'signal' });
    const task = this.deps.table.known(pid);
    const { ending } = task.record;
    if (ending)
      throw new DrvsError('NotFound', msg`process ${pid} has already exited (exit code ${ending.exitCode})`);
    task.isSignalled ||= signal.action === 'terminate';
    task.changes.notify();
    if (task.state === 'running' || task.state === 'migrating') task.session.signal(signal.number);
    else if (signal.action === 'terminate') this.end(task, endingOfSignal(signal.number));
    if (signal.number === SIGKILL) {
      task.isTerminating = true;
      // On a node that is cut off it still runs, and gets the signal when that returns.
      setTimeout(
        () => this.deps.places.isUp(task.index) && this.end(task, endingOfSignal(SIGKILL)),
        KILL_TIMEOUT_MS,
      ).unref();
    }
    return { pid, signal: signal.name };
  }

  /** Asks a task to end for good. */
  terminate(task: Task, reason: EndReason = DRVM_STOPPED): void {
    if (task.isTerminating || task.record.suspended || task.record.queued?.checkpoint) return;
    task.isTerminating = true;
    task.record.isInterrupted = true;
    if (task.state === 'starting' || task.state === 'lost') {
      this.abort(task, reason);
      return;
    }
    task.isSignalled = true;
    task.changes.notify();
    // An interactive shell ignores SIGTERM.
    if (task.record.console) task.session.hangUp();
    else task.session.signal(SIGTERM);
    task.session.signal(SIGCONT);
  }

  async wait(pid: number, signal: AbortSignal): Promise<ExitStatus> {
    const { record, changes } = this.deps.table.known(pid);
    await changes.until(() => record.ending !== undefined, signal, this.deps.signal);
    return record.ending!;
  }

  /**
   * The status of a task that has ended. A process of it may have been killed just before, which only its removal reveals.
   * @param isUrgent a success is not held up for that
   */
  async diagnosed(task: Task, { isUrgent }: { isUrgent: boolean }): Promise<ExitStatus> {
    const { exitCode, reason } = task.record.ending!;
    if (reason === null && !(isUrgent && exitCode === 0))
      await within(LATE_DIAGNOSIS_TIMEOUT_MS, task.removed);
    return task.record.ending!;
  }

  /** Once per task. */
  noteMemoryKill(task: Task): void {
    const { record, command } = task;
    if (record.hasMemoryKills) return;
    record.hasMemoryKills = true;
    if (record.ending?.reason === null) record.ending = { ...record.ending, ...memoryKillOf(task) };
    this.deps.table.saveLater(task);
    const text = `${command}: a process was killed because ${record.reservation ? 'its job' : record.node} ran out of memory`;
    this.deps.announce('process.limited', task, text);
  }

  /** Only its agent knows this, and the task may have ended of it already. */
  noteReclaimed(task: Task): void {
    task.record.isReclaimed = true;
    if (task.state === 'ended') this.deps.table.saveLater(task);
    else this.abort(task, RECLAIMED);
  }

  /** Ends a task as if it were lost, but with time to clean up. Resolves when nothing of it runs on a node that responds. */
  async giveUp(task: Task, reason: EndReason, graceMs = GIVE_UP_GRACE_MS): Promise<void> {
    if (!task.isRecoverable) {
      task.givenUpBecause = reason;
      this.terminate(task);
      await within(graceMs, this.wait(task.pid, this.deps.signal));
    }
    this.lose(task, reason);
    if (this.deps.places.isUp(task.index)) await this.deps.places.removeTask(task.index, task.pid);
  }

  /** The command has exited, or its init has vanished. Only the agent knows whether a SIGKILL was for lack of memory. */
  exited(task: Task, ending: Ending): void {
    if (ending.exitCode !== exitCodeOfSignal(SIGKILL) || task.isTerminating) {
      this.end(task, ending);
      return;
    }
    task.isTerminating = true;
    const diagnose = async (): Promise<void> => {
      // A successor would take the removed task for lost, and start it again.
      const last = await within(
        DIAGNOSIS_TIMEOUT_MS,
        this.deps.table.confirmTerm().then(() => this.deps.places.removeTask(task.index, task.pid)),
      ).catch(logFailure('removing a task'));
      if (last?.isReclaimed) return this.noteReclaimed(task);
      task.usage = last ?? task.usage;
      if (!task.usage?.memoryKills) return this.end(task, ending);
      task.record.hasMemoryKills = true;
      this.end(task, { ...ending, ...memoryKillOf(task, OUT_OF_MEMORY) });
    };
    void this.deps.track(diagnose());
  }

  /** Kills a task for a reason of the DRVM's own. */
  abort(task: Task, reason: EndReason): void {
    if (task.state !== 'ended') task.record.isInterrupted = true;
    this.end(task, endingOfSignal(SIGKILL, reason));
  }

  /** Its node has failed, or its container is beyond use. It ends, or waits to start again (recovery.ts). */
  lose(task: Task, reason: EndReason): void {
    if (task.state === 'ended' || task.state === 'lost') return;
    if (task.record.suspended || task.record.queued) {
      // Its checkpoint is all that it has, and its session stays for that.
      task.state = 'lost';
      task.changes.notify();
    } else if (task.isTerminating) this.end(task, endingOfSignal(SIGKILL));
    else if (task.isRecoverable) this.#awaitRecovery(task, reason);
    else this.end(task, endingOfSignal(SIGKILL, reason), reason);
  }

  #awaitRecovery(task: Task, reason: EndReason): void {
    task.state = 'lost';
    const { reason: lost, cause: lostCause } = reasonFields(reason);
    if (task.record.lost === undefined) Object.assign(task.record, { lost, lostCause });
    for (const member of this.#familyOf(task)) {
      for (const index of placesOf(member))
        task.suspects.set(index, [...(task.suspects.get(index) ?? []), member.pid]);
      if (member !== task)
        this.abort(member, failedBy('node-lost', `task ${task.pid}, which started it, was lost`));
    }
    task.session.close();
    task.settleUsage();
    task.changes.notify();
    this.deps.table.saveLater(task);
    queueMicrotask(() => this.deps.onLost());
  }

  /** A task and its descendants that may still run, the youngest first. Its next run would start them again. */
  #familyOf(task: Task): Task[] {
    const pids = new Set([task.pid]);
    const all = this.deps.table.all().sort((a, b) => a.pid - b.pid);
    for (const { pid, record } of all) if (pids.has(record.ppid)) pids.add(pid);
    const mayRun = ({ record: { ending } }: Task) => ending === undefined || ending.cause === 'node-lost';
    return all.filter((member) => pids.has(member.pid) && mayRun(member)).reverse();
  }

  /** @param loss why, if a failure of the DRVM has ended it */
  end(task: Task, status: Ending, loss = task.givenUpBecause): void {
    const { table, signal, uploads } = this.deps;
    if (task.state === 'ended' || signal.aborted) return;
    const { record, command } = task;
    const { temporaryFiles = [] } = record;
    const failure = loss === undefined ? undefined : reasonFields(loss);
    const lost = failure?.reason;
    const why = failure ?? (record.hasMemoryKills ? memoryKillOf(task) : undefined);
    const ending = status.reason === null ? { ...status, ...why } : status;
    const indexes = placesOf(task);
    const countedMs = task.usage?.cpuMs ?? 0;
    const { hasExited } = task.session;
    this.deps.onEnd?.(task);
    task.state = 'ended';
    this.#hangUpChildren(task);
    // The history must not hold on to frames that were in transit.
    task.renewSession();
    task.session.close();
    task.settleUsage();
    Object.assign(record, {
      ending,
      endedAt: Date.now(),
      isInterrupted: record.isInterrupted || lost !== undefined || undefined,
      queued: undefined,
      restart: undefined,
      lost: undefined,
      lostCause: undefined,
      suspended: undefined,
      target: undefined,
      pinned: undefined,
    });
    const stored = table.retire(task, signal);
    task.changes.notify();
    // Until then, its init can give the last output and the status to a later primary.
    const isSafe = hasExited ? stored : Promise.resolve();
    task.removed = isSafe.then(() => this.#cleanUp(task, indexes, countedMs));
    const inUse = new Set(temporaryFiles.length > 0 ? table.filesInUse() : []);
    const unused = temporaryFiles.filter((path) => !inUse.has(path));
    if (unused.length > 0) void uploads.removeTemporary(unused, record.account?.uid);
    // As for a shell's children, the exit of an `on` command is reported to its caller only, unless the DRVM has ended it.
    if (record.ppid !== 0 && ending.reason === null && !task.isTerminating) return;
    if (record.isSilent && lost === undefined) return;
    const text = `${command} ended: ${ending.signal ?? `exit code ${ending.exitCode}`}${ending.reason ? `, ${ending.reason}` : ''}`;
    const data = { command, ending: ending.signal ?? String(ending.exitCode), ...(lost && { lost }) };
    this.deps.announce('process.exited', task, text, data);
  }

  /** Their connections to its `on` commands may never close by themselves. */
  #hangUpChildren({ pid }: Task): void {
    for (const child of this.deps.table.childrenOf(pid)) {
      if (child.state === 'starting') this.end(child, endingOfSignal(SIGHUP));
      else child.session.hangUp();
    }
  }

  /** A node that cannot be reached removes the task when it joins again. */
  async #cleanUp(task: Task, indexes: number[], countedMs: number): Promise<void> {
    const { table, nodes, places, signal } = this.deps;
    // The next primary's table decides which tasks the slices keep.
    if (signal.aborted) return;
    const removals = indexes
      .filter((index) => places.isUp(index))
      .map((index) => places.removeTask(index, task.pid));
    const [last] = await Promise.all(
      removals.map((removal) => removal.catch(logFailure(`removing task ${task.pid}`))),
    );
    table.releaseSlot(task);
    nodes.routeLater();
    if (!last || signal.aborted) return;
    task.peakBytes = Math.max(task.peakBytes, last.peakBytes ?? 0);
    if (last.memoryKills > 0) this.noteMemoryKill(task);
    if (last.isReclaimed) this.noteReclaimed(task);
    if (last.cpuMs <= countedMs) return;
    task.record.cpuMs += last.cpuMs - countedMs;
    table.saveLater(task);
  }

  /** From now on a copy may exist on `target`. Call `finishMove` in the end, also after a failure. */
  async beginMove(task: Task, target: number): Promise<void> {
    task.state = 'migrating';
    Object.assign(task.record, { target, isMoveResumable: true });
    await this.deps.table.save(task);
  }

  /** Makes it a task of the target. Store that before it runs there. */
  commitMove(task: Task): void {
    const { record, index: source } = task;
    const { places, nodes } = this.deps;
    if (task.state !== 'migrating' || record.target === undefined)
      throw new DrvsError('StateConflict', msg`process ${task.pid} has ended or was lost while it migrated`);
    // The source stays on record until `finishMove`: the stopped original may still be there.
    Object.assign(record, { index: record.target, node: places.nameOf(record.target), target: source });
    task.settleUsage();
    void nodes.route();
  }

  /** Call it before a frozen task continues: a write that failed may have told a successor to continue it elsewhere. */
  settleRecords(): Promise<void> {
    return this.deps.table.settle(this.deps.signal);
  }

  /** Its node does not respond. It may run on there, and that node finishes its move when it joins again. */
  cutOff(task: Task): void {
    task.state = 'running';
    task.disconnections++;
    this.deps.links.disconnect(task);
    task.changes.notify();
  }

  /** Ends a move, committed or not. The copy on the other node must be gone, or unable to run. */
  finishMove(task: Task): void {
    if (task.state !== 'migrating') return;
    task.state = 'running';
    task.missedReports = 0;
    task.record.target = undefined;
    task.changes.notify();
    this.deps.table.saveLater(task);
  }
}

/** The nodes on which a container of the task may exist. */
const placesOf = ({ record: { index, target } }: Task): number[] =>
  target === undefined ? [index] : [index, target];

const memoryKillOf = (
  { record }: Task,
  reason = PROCESS_OUT_OF_MEMORY,
): { cause: ExitCause; reason: string } => ({
  cause: 'out-of-memory',
  reason: record.reservation ? OVER_RESERVATION : reason,
});
