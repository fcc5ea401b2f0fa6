/** After so many attempts a webhook delivery or a mail is given up: their pauses add up to 24 to 26 hours. */
export const MAX_ATTEMPTS = 22;
const FIRST_PAUSE_MS = 1_000;
const MAX_PAUSE_MS = 3 * 3_600_000;
const MAX_JITTER_MS = 5 * 60_000;

/**
 * Time until the next attempt: doubled with each that failed, less a random part of up to half, so that those
 * who failed together do not come back together.
 *
 * @param failures 1 after the first failed attempt
 * @param random in [0, 1)
 */
export function pauseMs(failures: number, random: number): number {
  const whole = Math.min(MAX_PAUSE_MS, FIRST_PAUSE_MS * 2 ** Math.min(failures - 1, 30));
  return Math.round(whole - Math.min(whole / 2, MAX_JITTER_MS) * (1 - random));
}
