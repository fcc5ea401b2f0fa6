import { expect } from '@jest/globals';

/**
 * A shell script for `mol` and `linux`. Until /home/stop exists, it prints a sequence of which each number needs the one
 * before, and appends it to /home/$0.
 */
export const COUNTER =
  'x=1; until [ -e /home/stop ]; do x=$((x * 75 % 65537)); echo $x; echo $x >> /home/$0; sleep 0.1; done';

export function expectSequence(text: string): void {
  let x = 1;
  const expected = text
    .split('\n')
    .slice(1)
    .map(() => {
      x = (x * 75) % 65_537;
      return `${x}\n`;
    });
  expect(expected.length).toBeGreaterThan(0);
  expect(text).toBe(expected.join(''));
}
