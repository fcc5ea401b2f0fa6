// A program of a given size that measures its own pauses.
import { chmodSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { timeUntil } from './stack.mjs';

/** Appends each gap of the wall clock, in ms, to the file `gaps`. */
const GUEST = `
import os, sys, time
memory = os.urandom(int(sys.argv[1]) << 20)
last = 0
while True:
    now = time.time()
    if now - last > 0.1:
        with open('gaps', 'a') as gaps: print((now - last) * 1000 if last else 0, file=gaps)
    last = now
    time.sleep(0.005)`;
export const commandOf = (mib) => ['/usr/bin/python3', '-c', GUEST, String(mib)];

export async function takeGap(home) {
  const gaps = () =>
    readFileSync(join(home, 'gaps'), { encoding: 'utf8', flag: 'a+' }).split('\n').slice(0, -1);
  await timeUntil('the guest runs', 60_000, () => gaps().length > 0);
  const longest = Math.max(...gaps().map(Number));
  clearGaps(home);
  return longest;
}

export function clearGaps(home) {
  writeFileSync(join(home, 'gaps'), '');
  chmodSync(join(home, 'gaps'), 0o666);
}
