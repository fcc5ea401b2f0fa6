import type { ProcessRow } from '@drvs/contracts';

/** A process with the containers that the primary moves along. Its use is their sum, and it is pinned if one of them is. */
export type MoveGroup = ProcessRow & { pids: number[] };

/** A container whose job is on another node, where an earlier release may have put it, is a group of its own. */
export function moveGroupsOf(processes: readonly ProcessRow[]): MoveGroup[] {
  const byPid = new Map(processes.map((row) => [row.pid, row]));
  const leaderOf = (row: ProcessRow): ProcessRow => {
    const caller = row.movesWith === undefined ? undefined : byPid.get(row.movesWith);
    return caller?.node === row.node && caller.state !== 'zombie' ? leaderOf(caller) : row;
  };
  return [...Map.groupBy(processes, leaderOf)].map(([leader, members]) => ({
    ...leader,
    pids: members.map(({ pid }) => pid),
    cpuMs: members.reduce((sum, { cpuMs }) => sum + cpuMs, 0),
    memoryBytes: members.reduce((sum, { memoryBytes }) => sum + memoryBytes, 0),
    pinned: members.find(({ pinned }) => pinned)?.pinned,
  }));
}
