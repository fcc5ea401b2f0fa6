import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { promisify } from 'node:util';

/** The CPUs that a process may run on, ascending. */
export function affinityOf(pid: number): number[] {
  const [, list = ''] =
    /^Cpus_allowed_list:\s*(\S+)/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8')) ?? [];
  return list.split(',').flatMap((range) => {
    const [first = 0, last = first] = range.split('-').map(Number);
    return Array.from({ length: last - first + 1 }, (_, at) => first + at);
  });
}

/** Those of `wanted` that the agent itself may use. Empty: the container is not pinned. */
export const usableCpus = (wanted: readonly number[] | null | undefined): number[] =>
  wanted ? affinityOf(process.pid).filter((cpu) => wanted.includes(cpu)) : [];

/** Pins all threads of a process, and so those that they start; with no CPUs it is set free. @throws Error of taskset(1) */
export async function pin(pid: number, cpus: readonly number[]): Promise<void> {
  const list = (cpus.length > 0 ? cpus : affinityOf(process.pid)).join(',');
  if (list !== affinityOf(pid).join(','))
    await promisify(execFile)('taskset', ['-a', '-c', '-p', list, String(pid)]);
}
