import { setTimeout as sleep } from 'node:timers/promises';

/** Each poll takes CPU time from the work that it waits for, so the pause grows with the wait, to four times `firstMs`. */
export const pollPause = (beganMs: number, firstMs: number) =>
  sleep(Math.min(4 * firstMs, Math.max(firstMs, (Date.now() - beganMs) / 10)));
