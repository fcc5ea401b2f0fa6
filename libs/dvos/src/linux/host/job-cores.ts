/**
 * Gives each job cores of its own, so that the bound threads of two jobs do not meet on one core. The claims are links
 * `CPU -> PID START_TIME` of a task's init, in one folder for all agents of the host. Each ends with its task.
 *
 * They are applied as affinity. In a cpuset, a program that has moved could not create a thread bound to a former core.
 */

import { existsSync, mkdirSync, readlinkSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { isAlive, readStat } from '../../host/processes.js';
import { listNames, readText } from '../../host/sysfs.js';
import { Task } from './task.js';

const CLAIMS = '/run/drvs/cores';
const NUMA_NODES = '/sys/devices/system/node';

/** The fullest NUMA node that has room; or else the emptiest ones. @returns null if too few are free */
export function chooseCores(
  count: number,
  free: readonly number[],
  numaNodeOf: (cpu: number) => unknown,
): number[] | null {
  if (free.length < count) return null;
  const groups = [...Map.groupBy(free, numaNodeOf).values()].sort((a, b) => a.length - b.length);
  return (groups.find(({ length }) => length >= count) ?? groups.reverse().flat()).slice(0, count);
}

/** @param usable the CPUs of the slice. @returns all of them where the host is overcommitted */
function claimCores(initPid: number, count: number, usable: readonly number[]): readonly number[] {
  const owner = `${initPid} ${readStat(initPid)?.startTicks}`;
  const pathOf = (cpu: number): string => join(CLAIMS, String(cpu));
  mkdirSync(CLAIMS, { recursive: true });
  const claims = new Map(listNames(CLAIMS).map((name) => [Number(name), readlinkSync(join(CLAIMS, name))]));
  const own = usable.filter((cpu) => claims.get(cpu) === owner);
  if (own.length === count) return own;
  const isLive = (claim = ''): boolean => {
    const [pid = 0, startTicks = 0] = claim.split(' ').map(Number);
    return isAlive({ pid, startTicks });
  };
  const free = usable.filter((cpu) => !isLive(claims.get(cpu)));
  const chosen = chooseCores(count, free, (cpu) =>
    listNames(NUMA_NODES).find((node) => existsSync(`${NUMA_NODES}/${node}/cpu${cpu}`)),
  );
  for (const cpu of chosen ?? []) {
    rmSync(pathOf(cpu), { force: true });
    symlinkSync(owner, pathOf(cpu));
  }
  return chosen ?? usable;
}

/** All that are usable for a task outside the queue. */
export function coresOf(
  { identity: { reservation }, group }: Task,
  usable: readonly number[],
): readonly number[] {
  const init =
    reservation &&
    group.pids().find((pid) => /^NSpid:.*\d\s+1$/m.test(readText(`/proc/${pid}/status`) ?? ''));
  try {
    return init ? claimCores(init, reservation.cpus, usable) : usable;
  } catch {
    // Another agent of this host has claimed one at the same moment.
    return usable;
  }
}
