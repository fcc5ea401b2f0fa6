import { setTimeout as sleep } from 'node:timers/promises';

/**
 * A virtual machine may return free pages to its host some seconds after their last use, and touching one again then costs
 * several times as much. Without this wait before each side of a comparison, the second would reuse the pages of the first.
 */
export const settleMemory = () => sleep(process.argv.includes('--quick') ? 0 : 6_000);
