import { expect, test } from '@jest/globals';
import { CpuAllowance } from './cpu-allowance.js';

const PERIOD_MS = 20;
const CALL_MS = 0.1;
/** From a reply to the next call, for a caller on another node. */
const WAY_MS = 0.3;

/**
 * A second of a container with `limit` of a CPU, in which a guest always computes and somebody calls a server, again after each reply.
 * The host holds all of the container for the rest of a period once its share of that is used.
 */
function second(limit: number, isAsked: boolean): { calls: number; guestMs: number } {
  const allowance = new CpuAllowance(0, 0);
  allowance.limit = limit;
  let now = 0;
  let cpuMs = 0;
  let guestMs = 0;
  let calls = 0;
  let periodEnds = PERIOD_MS;
  let left = limit * PERIOD_MS;
  let guestsAt = 0;
  let callAt = isAsked ? 0 : Number.POSITIVE_INFINITY;
  const use = (ms: number): void => {
    for (let rest = ms; rest > 0;) {
      if (now >= periodEnds) {
        periodEnds += PERIOD_MS * Math.ceil((now - periodEnds + 1e-9) / PERIOD_MS);
        left = limit * PERIOD_MS;
      }
      const part = Math.min(rest, left, periodEnds - now);
      now += part;
      left -= part;
      rest -= part;
      if (rest > 0 && left <= 0) now = periodEnds;
    }
    cpuMs += ms;
  };
  while (now < 1_000) {
    if (callAt <= now) {
      use(CALL_MS);
      calls++;
      callAt = now + WAY_MS;
    } else if (guestsAt <= now) {
      use(allowance.burstMs);
      guestMs += allowance.burstMs;
      guestsAt = now + allowance.charge(allowance.burstMs, now, cpuMs);
    } else now = Math.min(callAt, guestsAt);
  }
  return { calls, guestMs };
}

test.each([0.1, 0.2, 0.5, 0.9])(
  'with %d of a CPU, a server is not held by the host because guests compute',
  (limit) => {
    const asked = second(limit, true);
    // Between the bursts of a guest that is never held it would reply 200 times.
    expect(asked.calls).toBeGreaterThan(500);
    expect(asked.guestMs).toBeGreaterThan(0.45 * limit * 1_000);
    // While nobody asks, all is for guests.
    expect(second(limit, false).guestMs).toBeGreaterThan(0.99 * limit * 1_000);
  },
);

test('with a whole CPU nobody is held', () => {
  const allowance = new CpuAllowance(0, 0);
  allowance.limit = 1;
  expect(allowance.charge(1_000, 10, 1_000)).toBe(0);
});
