import type { JobOutput } from '@drvs/contracts';
import type { TaskTable } from '../../../supervisor/primary/task-table.js';
import { formatInstant } from '../commands/times.js';
import type { Job } from '../records/job-record.js';
import { MAX_OUTPUT_BYTES, taskOutputOf } from '../running/task-output.js';

/** The end of the output of a service's latest runs, with a line for each start and end. */
export async function serviceLogOf(table: TaskTable, { upkeep, run }: Job): Promise<JobOutput> {
  const pids = new Set([...(upkeep?.pids ?? []), ...(run?.parts.map(({ pid }) => pid) ?? [])]);
  const log = { text: '', bytes: 0 };
  let leftBytes = MAX_OUTPUT_BYTES;
  for (const task of [...pids].flatMap((pid) => table.find(pid) ?? []).reverse()) {
    const { startedAt, endedAt, ending, pid } = task.record;
    log.bytes += task.log.end;
    if (leftBytes <= 0) continue;
    const { text } = await taskOutputOf(task, leftBytes);
    leftBytes -= task.log.end;
    const how = ending && [ending.signal ?? `exit code ${ending.exitCode}`, ending.reason].filter(Boolean);
    log.text = [
      `drvs: started at ${formatInstant(startedAt)} as task ${pid}\n`,
      text.replace(/[^\n]$/, '$&\n'),
      how ? `drvs: ended at ${formatInstant(endedAt)}: ${how.join(', ')}\n` : '',
      log.text,
    ].join('');
  }
  return log;
}
