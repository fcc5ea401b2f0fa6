import { randomFillSync } from 'node:crypto';
import { KNOWN_IMPORTS } from '../../loader/imports.js';
import type { SystemCall } from '../kernel/caller.js';
import { clock_res_get, clock_time_get, poll_oneoff, unstable_poll_oneoff } from './clocks.js';
import * as descriptors from './descriptors.js';
import * as environment from './environment.js';
import * as paths from './paths.js';
import { proc_exit, proc_raise, randomCall, sched_yield } from './process.js';
import * as sockets from './sockets.js';
import * as unstable from './unstable.js';

/** All of wasi_snapshot_preview1. `random` fills the bytes given to it, at most 64 KiB at a time. */
export function createWasiCalls(random: (target: Uint8Array) => void): Record<string, SystemCall> {
  // These modules export each call under its name in WASI.
  const exported: Record<string, unknown> = {
    ...descriptors,
    ...environment,
    ...paths,
    ...sockets,
    clock_res_get,
    clock_time_get,
    poll_oneoff,
    proc_exit,
    proc_raise,
    sched_yield,
    random_get: randomCall(random),
  };
  const calls = KNOWN_IMPORTS.filter(({ module }) => module === 'wasi_snapshot_preview1');
  return Object.fromEntries(calls.map(({ name }) => [name, exported[name] as SystemCall]));
}

/** What the kernel binds to imports from `wasi_snapshot_preview1`. */
export const wasiCalls: Record<string, SystemCall> = createWasiCalls((target) => {
  randomFillSync(target);
});

export const wasiUnstableCalls: Record<string, SystemCall> = {
  ...wasiCalls,
  fd_seek: unstable.unstable_fd_seek,
  fd_filestat_get: unstable.unstable_fd_filestat_get,
  path_filestat_get: unstable.unstable_path_filestat_get,
  poll_oneoff: unstable_poll_oneoff,
};
