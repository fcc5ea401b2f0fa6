import { readFileSync } from 'node:fs';
import { join } from 'node:path';

/** Call it before a fork bomb. @throws unless the kernel limits the tasks of this supervisor's slice to `most` processes */
export function requirePidsLimit(supervisorPid, most) {
  const groups = readFileSync(`/proc/${supervisorPid}/cgroup`, 'utf8');
  const [, hierarchy, path] = /:(pids):(.*)/.exec(groups) ?? /^0:():(.*)/m.exec(groups);
  const limit = readFileSync(join('/sys/fs/cgroup', hierarchy, path, '../guests/pids.max'), 'utf8');
  if (!(Number(limit) <= most)) throw new Error(`the slice's limit of processes is ${limit}`);
}
