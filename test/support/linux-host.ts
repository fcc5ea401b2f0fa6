// What the `linux` DRVMs of a stack have on the host.
import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, realpathSync } from 'node:fs';
import { join } from 'node:path';

const CGROUPS = '/sys/fs/cgroup';

/** The agent's name in /run/drvs and in the cgroups. */
export const scopeOf = (node: string, agentData: string): string =>
  `${node}-${createHash('sha256').update(realpathSync(agentData)).digest('hex').slice(0, 8)}`;

/** The file of a process's own cgroup, by its name in version 1 or else 2. */
export function cgroupFile(pid: number, controller: string, v1: string, v2 = v1): string {
  const lines = readFileSync(`/proc/${pid}/cgroup`, 'utf8').split('\n');
  const pathOf = (name: string) =>
    lines.map((line) => line.split(':')).find(([, names]) => names?.split(',').includes(name))?.[2];
  const path = pathOf(controller);
  return path ? join(CGROUPS, controller, path, v1) : join(CGROUPS, pathOf('')!, v2);
}

/** Mounts, folders and cgroups below `scope/drvmId`. Every process is in such a cgroup, and every link belongs to one. */
export function tracesOf(scope: string, drvmId?: string): string[] {
  const folder = join('/run/drvs', scope, drvmId ?? '');
  const group = join('drvs', scope, drvmId ? `drvms/${drvmId}` : '');
  const mounts = spawnSync('grep', ['-lsF', folder, ...mountTables()], { encoding: 'utf8' }).stdout;
  return [
    ...mounts.split('\n').filter(Boolean),
    ...[folder, ...['', ...readdirSync(CGROUPS)].map((name) => join(CGROUPS, name, group))].filter(
      existsSync,
    ),
  ];
}

/** Of all mount namespaces. */
const mountTables = (): string[] =>
  readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name))
    .map((pid) => `/proc/${pid}/mountinfo`);
