// CPU time, user and system, from /proc/PID/stat (proc(5)).
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

const TICKS_PER_SECOND = 100;

/** @returns null if the process has ended */
function timesOf(pid) {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
    const fields = stat
      .slice(stat.lastIndexOf(')') + 2)
      .split(' ')
      .map(Number);
    const seconds = (at) => (fields[at] + fields[at + 1]) / TICKS_PER_SECOND;
    return { pid, parent: fields[1], own: seconds(11), endedChildren: seconds(13) };
  } catch (error) {
    if (error.code === 'ENOENT' || error.code === 'ESRCH') return null;
    throw error;
  }
}

/** Seconds used by the commands that this process has run to their end. */
export const commandsCpu = () => timesOf(process.pid).endedChildren;

/** Seconds used by a stack's supervisor and all its descendants, including PostgreSQL and those that have ended. */
export function stackCpu({ folder }) {
  const { supervisor } = JSON.parse(readFileSync(join(folder, 'data/run.json'), 'utf8'));
  const all = readdirSync('/proc')
    .map(Number)
    .filter(Boolean)
    .flatMap((pid) => timesOf(pid) ?? []);
  const total = ({ pid, own, endedChildren }) =>
    all
      .filter(({ parent }) => parent === pid)
      .reduce((sum, child) => sum + total(child), own + endedChildren);
  return total(timesOf(supervisor.pid));
}
