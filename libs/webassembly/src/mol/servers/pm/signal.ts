/** kill and sigaction (MINIX's signal.c). What signals do is decided by the kernel that has the process. */
import { EINVAL, EPERM, ESRCH, OK } from '@drvs/drvmm-core';
import { SIGCONT, signalByNumber } from '@drvs/dvos/processes';
import { mayGovern } from './credentials.js';
import type { PmCall, PmState } from './state.js';
import type { ProcessEntry } from './table.js';

export const kill: PmCall = (pm, caller, { words }) => {
  const [, , pid, signal] = words as unknown as [number, number, number, number];
  const { endpoint } = caller;
  const isKnown = signal === 0 || signalByNumber(signal) !== undefined;
  const found = isKnown ? targetsOf(pm, caller, pid) : [];
  // Within a session anybody may have a job go on.
  const targets = found.filter(
    (target) => mayGovern(caller, target) || (signal === SIGCONT && target.sid === caller.sid),
  );
  if (targets.length === 0) {
    pm.reply(endpoint, !isKnown ? EINVAL : found.length === 0 ? ESRCH : EPERM);
    return;
  }
  const alive = signal === 0 ? [] : targets.filter(({ ending }) => ending === null);
  if (alive.includes(caller) && pm.actions.repeatsKill?.(caller)) {
    pm.reply(endpoint, OK);
    return;
  }
  const delivered =
    pid > 0 && alive.length > 0
      ? pm.actions.signal(alive[0]!, signal)
      : pm.actions.signalGroup(alive, signal);
  // A signal to oneself has its effect before the call returns; the others' are not waited for.
  if (alive.includes(caller)) void delivered.then(() => pm.reply(endpoint, OK));
  else pm.reply(endpoint, OK);
};

export const sigaction: PmCall = (pm, caller, { words }) => {
  caller.onChild = words[2]!;
  pm.reply(caller.endpoint, OK);
};

/** Zombies are found too, as POSIX has it; nothing reaches them. */
function targetsOf({ table }: PmState, caller: ProcessEntry, pid: number): ProcessEntry[] {
  if (pid > 0) {
    const target = table.byPid(pid);
    return target !== undefined && (target.ending === null || table.isZombie(target)) ? [target] : [];
  }
  if (pid === -1) return [...table.alive()].filter((entry) => entry !== caller);
  return [...table.present()].filter(({ pgid }) => pgid === (pid === 0 ? caller.pgid : -pid));
}
