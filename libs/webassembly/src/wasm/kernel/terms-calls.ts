/** Calls of the `dvos` module about priorities, limits and nodes. PM serves them. */
import { EFAULT, OK, PM, SUSPENDED } from '@drvs/drvmm-core';
import {
  HARD,
  PM_GETAFFINITY,
  PM_GETPRIORITY,
  PM_GETRLIMIT,
  PM_SETAFFINITY,
  PM_SETPRIORITY,
  PM_SETRLIMIT,
  SOFT,
} from '../../abi/pm-calls.js';
import { isInside } from '../wasi/guest-memory.js';
import type { Caller } from './caller.js';
import { askPm } from './process-calls.js';

/** Two u64, all bits set where there is no limit. */
const RLIMIT_BYTES = 16;
const NONE = 2n ** 64n - 1n;
/** Bytes of a bit for each node that there can be. */
const MAX_AFFINITY_BYTES = 128;

export const termsCalls = {
  getpriority: (c: Caller, pid: number) => askPm(c, PM_GETPRIORITY, pid),
  setpriority: (c: Caller, pid: number, nice: number) => askPm(c, PM_SETPRIORITY, pid, nice),

  getrlimit(c: Caller, resource: number, pointer: number): number {
    if (!isInside(c, pointer, RLIMIT_BYTES)) return EFAULT;
    const status = askPm(c, PM_GETRLIMIT, resource);
    if (status !== OK) return status;
    for (const [place, word] of [SOFT, HARD].entries()) {
      const value = c.message.doubles[word]!;
      c.view().setBigUint64((pointer >>> 0) + 8 * place, value < 0 ? NONE : BigInt(Math.floor(value)), true);
    }
    return OK;
  },

  setrlimit(c: Caller, resource: number, pointer: number): number {
    if (c.step === 0) {
      if (!isInside(c, pointer, RLIMIT_BYTES)) return EFAULT;
      c.message.clear();
      c.message.type = PM_SETRLIMIT;
      c.message.words[2] = resource;
      for (const [place, word] of [SOFT, HARD].entries()) {
        const value = c.view().getBigUint64((pointer >>> 0) + 8 * place, true);
        c.message.doubles[word] = value === NONE ? -1 : Number(value);
      }
      c.step = 1;
      if (c.sendrec(PM) === SUSPENDED) return SUSPENDED;
    }
    return c.outcome < 0 ? c.outcome : c.message.type;
  },

  getaffinity(c: Caller, pid: number, pointer: number, length: number): number {
    if (!isInside(c, pointer, length)) return EFAULT;
    const status = askPm(c, PM_GETAFFINITY, pid);
    if (status !== OK) return status;
    const bits = c.replyData().subarray(0, length >>> 0);
    c.bytes().set(bits, pointer >>> 0);
    return bits.length;
  },

  setaffinity(c: Caller, pid: number, pointer: number, length: number): number {
    if (!isInside(c, pointer, length)) return EFAULT;
    const at = pointer >>> 0;
    const bits = c.bytes().slice(at, at + Math.min(length >>> 0, MAX_AFFINITY_BYTES));
    return askPm(c, PM_SETAFFINITY, pid, 0, bits);
  },
};
