/**
 * How a primary takes over the tasks of one that has failed. It has their records and stored output; the rest comes from each
 * task's init, which keeps its output until that is stored. Whether a task still exists shows when its node joins (nodes.ts).
 */

import { failedBy } from '../../processes/ending.js';
import type { Parts } from './parts.js';
import type { Task, TaskHandlers } from './task.js';

const PRIMARY_GONE = 'the DRVM’s primary was restarted or replaced';
const PRIMARY_LOST = failedBy('node-lost', PRIMARY_GONE);

/** For a task without a session. */
export function adopt(
  { isStorageOnly, table, tasks, streams }: Parts<'isStorageOnly' | 'table' | 'tasks' | 'streams'>,
  task: Task,
): void {
  const { suspended, lost, target, isMoveResumable, attached, queued, job, checkpoints } = task.record;
  if (queued && attached) streams.attach(task, attached);
  if (queued && attached?.inputEnd === 0) task.session.endInput();
  // Its client got no response, and may try again.
  if (queued && !queued.checkpoint && job === undefined) {
    table.releaseRequestKey(task);
    tasks.abort(task, PRIMARY_LOST);
  } else if (
    isStorageOnly ||
    suspended ||
    queued ||
    lost !== undefined ||
    // Only the former primary knew how much of a lost run's output it had repeated.
    checkpoints?.isRepeating ||
    (target !== undefined && !isMoveResumable)
  ) {
    tasks.lose(task, PRIMARY_LOST);
  } else if (task.state === 'starting') {
    task.state = 'running';
    task.streams.isOrphaned = true;
    if (attached) streams.attach(task, attached);
  }
}

/** What happens when an init enters a session: after a start, a restore from a checkpoint, or a failover. A task may exist before `deps`. */
export const joinHandlers = (
  deps: () => Parts<'table' | 'tasks' | 'launcher'>,
  task: Task,
): Pick<TaskHandlers, 'joined' | 'resumesOutput'> => ({
  resumesOutput(offset) {
    const { record, log, streams } = task;
    const last = record.checkpoints?.last;
    if (offset === undefined && last?.outputBase !== undefined && !last.output)
      task.notice('the task began under release 0.2.0, so its output since the checkpoint may appear twice');
    if (offset === undefined || record.console) return 0;
    if (streams.isOrphaned && record.outputBase !== undefined) {
      const next = record.outputBase + offset;
      // Readers see what the pool has lost as a gap.
      log.end = Math.max(log.end, next);
      return log.end - next;
    }
    if (record.outputBase === undefined) task.markResumedOutput(offset);
    const received = Math.max(offset, task.receivedBefore ?? 0);
    if (record.outputBase !== log.end - received) {
      record.outputBase = log.end - received;
      deps().table.saveLater(task);
    }
    return received - offset;
  },

  joined({ isStarted, inputOffset }) {
    const { record, streams, session, changes } = task;
    if (streams.isOrphaned) {
      streams.isOrphaned = false;
      if (!isStarted) return deps().tasks.lose(task, PRIMARY_LOST);
      const inputEnd = record.attached?.inputEnd;
      // An end of file would pass for complete input.
      if (inputEnd !== undefined && inputEnd > inputOffset)
        return deps().tasks.lose(
          task,
          failedBy('node-lost', `${PRIMARY_GONE}, and some of the task’s input was lost with it`),
        );
      if (inputEnd !== undefined) session.endInput();
      if (streams.isInputStreamed) streams.inputOffset = inputOffset;
      changes.notify();
    }
    if (streams.inputOffset === null) deps().launcher.feed(task, inputOffset);
  },
});
