import { spawnSync } from 'node:child_process';
import { expect, test } from '@jest/globals';

/** Keeps buffers until a collection is overdue, and exits while V8 compiles functions in the background. */
const PROGRAM = `
import { preventExitDeadlock } from '${new URL('garbage-collector.ts', import.meta.url)}';
preventExitDeadlock();
const body = 's = (s * 3 + a) % 1001;'.repeat(200);
const functions = Array.from({ length: 300 }, (_, i) => new Function('a', 'let s = ' + i + ';' + body + 'return s'));
for (const f of functions) f(1);
globalThis.buffers = Array.from({ length: process.argv[1] * 16 }, () => Buffer.allocUnsafeSlow(65536));
for (const f of functions) for (let i = 0; i < 20; i++) f(i);
process.exit(7);
`;

test.each([28, 28.5, 29, 29.5, 30, 30.5, 31])(
  'a process that holds %d MiB of new buffers exits',
  (mebibytes) => {
    const { status, signal } = spawnSync(
      process.execPath,
      ['--input-type=module', '--eval', PROGRAM, String(mebibytes)],
      { timeout: 20_000, killSignal: 'SIGKILL' },
    );
    expect({ status, signal }).toEqual({ status: 7, signal: null });
  },
);
