/** Up to release 0.5.0, a container was a task beside its caller, and shared that task's reservation. Saved ones still resume as such. */

import { DrvsError } from '@drvs/contracts';
import type { GuestStart } from '../../supervisor/guest-commands.js';
import type { Parts } from '../../supervisor/primary/parts.js';
import type { Task } from '../../supervisor/primary/task.js';

/** A resumed `apptainer` asks for its task again. */
export async function findContainer(
  { table }: Parts<'table'>,
  caller: Task,
  { requestKey }: GuestStart,
): Promise<Task> {
  const known = table
    .all()
    .find(({ record }) => record.ppid === caller.pid && record.requestKey?.endsWith(requestKey));
  if (known) return known;
  throw new DrvsError('StateConflict', 'it has ended');
}

/** At the end of a job's task: its containers end too, and a container's use and its kill for lack of memory count for its caller. */
export function settleContainers({ table, tasks }: Parts<'table' | 'tasks'>, ended: Task): void {
  const { record } = ended;
  if (!record.reservation) return;
  for (const { pid } of table.containersOf(ended.pid)) tasks.kill(pid, 'KILL');
  const caller = record.container && table.find(record.container.caller);
  if (!caller) return;
  caller.record.cpuMs += record.cpuMs + (ended.usage?.cpuMs ?? 0);
  caller.record.hasMemoryKills ||= record.hasMemoryKills;
  table.saveLater(caller);
}
