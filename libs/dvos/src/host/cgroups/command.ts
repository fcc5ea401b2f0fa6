import type { Cgroup } from './cgroup-tree.js';

/** Guests' files are in one process; each host file of the DVOS may be open. */
const MAX_OPEN_FILES = 65_536;

const JOIN_AND_EXEC =
  'n=$1; shift; while [ "$n" -gt 0 ]; do echo $$ > "$1" || exit 71; shift; n=$((n-1)); done; ' +
  `ulimit -c 0; ulimit -n ${MAX_OPEN_FILES} 2>/dev/null || ulimit -n "$(ulimit -H -n)"; umask 077; exec "$@"`;

/** Runs `command` inside the group; without a usable group just with the resource limits of the shell. */
export function commandInGroup(group: Cgroup | null, command: readonly string[]): string[] {
  const files = group?.procsFiles ?? [];
  return ['/bin/sh', '-c', JOIN_AND_EXEC, 'sh', String(files.length), ...files, ...command];
}
