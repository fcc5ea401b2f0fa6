/** Calls of the `dvos` module about what a process does when signals come. */
import { EINTR, EINVAL, PM, SUSPENDED } from '@drvs/drvmm-core';
import { SIGCHLD } from '@drvs/dvos/processes';
import { PM_SIGACTION } from '../../abi/pm-calls.js';
import type { GuestProcess } from './process.js';
import { DEFAULT, IGNORE } from './signal-state.js';

const HOW_BLOCK = 0;
const HOW_UNBLOCK = 1;
const HOW_SET = 2;
const HOW_ASK = -1;

export const signalCalls = {
  sigaction(process: GuestProcess, signal: number, disposition: number): number {
    if (process.step === 0) {
      if (disposition < DEFAULT || (disposition > IGNORE && !process.hasHandler(disposition))) return EINVAL;
      const former = process.signals.setDisposition(signal, disposition);
      if (former === null) return EINVAL;
      if (signal !== SIGCHLD) return former;
      // Of this one PM must know: who ignores it has no zombies, and who does not catch it needs no word.
      process.step = 1;
      process.scratch[0] = former;
      process.message.clear();
      process.message.type = PM_SIGACTION;
      process.message.words[2] = Math.min(disposition, IGNORE + 1);
      if (process.sendrec(PM) === SUSPENDED) return SUSPENDED;
    }
    return process.outcome < 0 ? process.outcome : process.scratch[0]!;
  },

  sigprocmask(process: GuestProcess, how: number, set: number): number {
    const { signals } = process;
    const former = signals.mask;
    if (how === HOW_BLOCK) signals.setMask(former | set);
    else if (how === HOW_UNBLOCK) signals.setMask(former & ~set);
    else if (how === HOW_SET) signals.setMask(set);
    else if (how !== HOW_ASK) return EINVAL;
    // What has come meanwhile has its effect before the caller goes on.
    if (signals.due !== 0) process.host.processor.attend();
    return former;
  },

  pause(process: GuestProcess): number {
    if (process.step !== 0) return EINTR;
    process.step = 1;
    return process.sleepUntil(Number.POSITIVE_INFINITY);
  },

  alarm: (process: GuestProcess, ms: number) => process.host.setAlarm(process, ms >>> 0),
} as const;
