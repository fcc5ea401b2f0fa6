import type { DvosDriver, Launch } from '../driver/driver.js';

/** The supervisor's heap holds only the task table and buffers in transit. */
const HEAP_MIB = 96;
/** With less, relaying output causes a full garbage collection every few MiB, at three times the CPU time. */
const INITIAL_HEAP_MIB = 64;
/** Processes and threads of all tasks on one node, with the supervisor's own. */
const MAX_PIDS = 8_192;

export const supervisorLaunch = (heapMiB: number): Launch => ({
  nodeFlags: [
    `--max-old-space-size=${heapMiB}`,
    `--initial-old-space-size=${INITIAL_HEAP_MIB}`,
    '--max-semi-space-size=1',
  ],
  maxPids: MAX_PIDS,
});

export const supervisorDriver: Pick<DvosDriver, 'fingerprint' | 'launch'> = {
  fingerprint: () => (process.platform === 'linux' && process.getuid?.() === 0 ? [] : null),
  launch: () => supervisorLaunch(HEAP_MIB),
};
