/** The standard streams of tasks: their output is on the pool, and their input goes to their inits. */
import { type Attach, DrvsError, type InputStatus, msg } from '@drvs/contracts';
import type { Params } from '../../driver/methods.js';
import { AttachedStreams, type OutputRequest, type OutputSource } from '../../processes/streams.js';
import type { Basics } from './kind.js';
import type { Task } from './task.js';
import type { TaskTable } from './task-table.js';
import type { Tasks } from './tasks.js';

export class TaskStreams extends AttachedStreams {
  constructor(private readonly deps: Basics<'places' | 'signal'> & { table: TaskTable; tasks: Tasks }) {
    super(deps.signal);
    for (const { pid } of deps.table.alive()) this.expectClient(pid);
  }

  /** From now on the task waits for a client to acknowledge its output. */
  attach(task: Task, { stdin }: Pick<Attach, 'stdin'>): void {
    Object.assign(task.streams, { acknowledged: task.log.end, isInputStreamed: stdin });
    task.pace();
    this.expectClient(task.pid);
  }

  protected sourceOf({ pid, attached }: OutputRequest, signal: AbortSignal): OutputSource {
    const task = this.deps.table.known(pid);
    const { log, record, changes } = task;
    return {
      end: () => log.end,
      hasEnded: () => record.ending !== undefined,
      exit: async () => {
        const status = await this.deps.tasks.diagnosed(task, { isUrgent: attached === true });
        if (attached && status.exitCode === 0 && (await task.hasSupersededStdout())) throw mixedOutput(pid);
        return status;
      },
      read: (offset) => {
        this.closed.throwIfAborted();
        return task.readOutput(offset);
      },
      until: (isMet) => changes.until(isMet, signal, this.closed),
    };
  }

  acknowledge({ pid, offset, close }: Params<'process.acknowledge'>): void {
    const task = this.deps.table.known(pid);
    const { streams, session, log } = task;
    streams.acknowledged = Math.max(streams.acknowledged ?? 0, Math.min(offset, log.end));
    if (close && !streams.isOutputClosed) {
      streams.isOutputClosed = true;
      session.closeOutput('stdout');
      session.closeOutput('stderr');
    }
    // What is still in transit must pass, or the exit would never follow.
    if (streams.isOutputClosed) streams.acknowledged = null;
    task.pace();
    this.expectClient(task.pid);
  }

  input({ pid, offset, end }: Params<'process.input'>, bytes: Uint8Array): InputStatus {
    const task = this.deps.table.known(pid);
    const { streams, session, state, record } = task;
    const received = streams.inputOffset ?? 0;
    if (state === 'ended') return { nextOffset: offset, closed: true };
    // A session without an init does not pass to the next primary.
    if (record.queued && bytes.length > 0) return { nextOffset: 0, closed: false };
    if (streams.isOrphaned) throw this.deps.places.unreachable(task.index);
    if (!streams.isInputStreamed || session.isInputClosed) return { nextOffset: received, closed: true };
    if (offset > received) {
      throw new DrvsError('InvalidInput', msg`offset ${offset} leaves a gap in the input of process ${pid}`, {
        field: 'offset',
        hint: msg`Continue at offset ${received}.`,
      });
    }
    const rest = bytes.subarray(received - offset);
    const taken = session.write(rest);
    streams.inputOffset = received + taken;
    if (end && streams.inputOffset === offset + bytes.length) {
      session.endInput();
      record.attached = { stdin: true, inputEnd: streams.inputOffset };
      this.deps.table.saveLater(task);
    }
    return { nextOffset: streams.inputOffset, closed: session.isInputClosed };
  }

  protected untilInputRoom(pid: number, signal: AbortSignal): Promise<void> {
    const task = this.deps.table.known(pid);
    return task.changes.until(
      () => task.state === 'ended' || (task.session.hasInputRoom && !task.record.queued),
      signal,
      this.closed,
    );
  }

  /** Unfinished input stays open. */
  protected release(pid: number): void {
    const task = this.deps.table.find(pid);
    if (task === undefined) return;
    task.streams.acknowledged = null;
    task.pace();
  }

  override expectClient(pid: number): void {
    if (typeof this.deps.table.find(pid)?.streams.acknowledged === 'number') super.expectClient(pid);
  }
}

const mixedOutput = (pid: number): DrvsError =>
  new DrvsError(
    'StateConflict',
    msg`process ${pid} has exited with 0, but the standard output that was sent here includes text of a lost run`,
    { hint: 'Read the output without that text with `drvs logs`.' },
  );
