import { type DrainPreviewView, describeOutage } from '@drvs/contracts';
import { formatBytes, formatMs } from '../quantities.js';
import { onOneLine, renderTable } from './table.js';

const MAX_COMMAND_LENGTH = 40;

export function renderDrainPreview({ node, isComplete, seconds, drvms }: DrainPreviewView): string {
  const rows = drvms.flatMap(({ name, tenant, owner, to, stays, parking, tasks }) => [
    [
      `${tenant}~${name}`,
      owner ?? '-',
      '',
      stays ? 'stays' : parking === 'suspend' ? 'suspended' : parking ? 'parked' : to.join(', '),
      '',
      '',
    ],
    ...tasks.map((task) => [
      '',
      task.user ?? '',
      `${task.pid} ${task.command.slice(0, MAX_COMMAND_LENGTH)}`,
      task.to ?? (task.isSaved ? 'saved' : 'stays'),
      task.pauseMs === null ? '' : formatMs(task.pauseMs),
      task.obstacle ?? '',
    ]),
  ]);
  const notes = drvms.flatMap(({ name: drvm, reasons, outages, unfitJobs = [], savedJobs = [] }) => [
    ...reasons.map(({ what, reason, advice }) => `${what}: ${reason}${advice ? `; ${advice}` : ''}`),
    ...outages.map(describeOutage),
    ...savedJobs.map(
      ({ job, name, user, bytes }) =>
        `${drvm}: job ${job} (${name}, ${user}, ${formatBytes(bytes)}) would be saved, and continue when there is room`,
    ),
    ...unfitJobs.map(
      ({ job, name, user }) =>
        `${drvm}: job ${job} (${name}, ${user}) would fit no slice, and wait until ${node} is back`,
    ),
  ]);
  if (drvms.some(({ stays, parking }) => stays && parking === 'park'))
    notes.push('with --then save, the jobs that fit nowhere are saved to the pool, and continue later');
  return [
    rows.length > 0 ? renderTable(['DRVM', 'OWNER', 'TASK', 'TO', 'PAUSE', 'OBSTACLE'], rows) : '',
    ...notes.map((note) => `${onOneLine(note)}\n`),
    isComplete
      ? `${node} would be empty in about ${formatMs(seconds * 1_000)}\n`
      : `${node} would not be empty\n`,
  ].join('');
}
