/** Pids, process groups and sessions (MINIX's getset.c). */
import { EINVAL, EPERM, ESRCH, OK } from '@drvs/drvmm-core';
import type { PmCall, PmState } from './state.js';
import type { ProcessEntry } from './table.js';

export const getpid: PmCall = (pm, { endpoint, pid, ppid }) => pm.reply(endpoint, pid, ppid);

export const getpgid: PmCall = (pm, caller, { words }) => {
  const target = words[2] === 0 ? caller : pm.table.byPid(words[2]!);
  if (target === undefined || target.ending !== null) pm.reply(caller.endpoint, ESRCH);
  else pm.reply(caller.endpoint, target.pgid, target.sid);
};

export const setsid: PmCall = (pm, caller) => {
  const { endpoint, pid } = caller;
  if (hasGroup(pm, pid, null)) {
    pm.reply(endpoint, EPERM);
    return;
  }
  caller.sid = pid;
  caller.pgid = pid;
  pm.reply(endpoint, pid);
};

/** Also of a child that runs another program already: whoever spawns a pipeline has no earlier moment for it. */
export const setpgid: PmCall = (pm, caller, { words }) => {
  const target = words[2] === 0 ? caller : pm.table.byPid(words[2]!);
  const isOwn = target !== undefined && (target === caller || target.ppid === caller.pid);
  if (!isOwn || target.ending !== null) {
    pm.reply(caller.endpoint, ESRCH);
    return;
  }
  const pgid = words[3] === 0 ? target.pid : words[3]!;
  const status = pgid < 0 ? EINVAL : mayJoin(pm, caller, target, pgid) ? OK : EPERM;
  if (status === OK) target.pgid = pgid;
  pm.reply(caller.endpoint, status);
};

function mayJoin(pm: PmState, { sid }: ProcessEntry, target: ProcessEntry, pgid: number): boolean {
  if (target.sid === target.pid || target.sid !== sid) return false;
  return pgid === target.pid || hasGroup(pm, pgid, sid);
}

function hasGroup({ table }: PmState, pgid: number, sid: number | null): boolean {
  for (const entry of table.present())
    if (entry.pgid === pgid && (sid === null || entry.sid === sid)) return true;
  return false;
}
