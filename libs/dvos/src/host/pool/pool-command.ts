/** Programs that touch a storage pool. On a hung mount only the child blocks, where `node:fs` would hold one of our threads. */

import { spawn } from 'node:child_process';
import type { Socket } from 'node:net';
import { DrvsError, msg } from '@drvs/contracts';
import { within } from '@drvs/drvmm-core/async';

/** A pool that takes longer for one small operation counts as hung. */
export const POOL_TIMEOUT_MS = 10_000;
const TICK_MS = 1_000;
const MAX_OUTPUT_CHARACTERS = 65_536;
export const SHELL_OPTIONS = {
  cwd: '/',
  env: { PATH: '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin', LC_ALL: 'C' },
};

export interface CommandResult {
  /** Null when it was killed or could not start. */
  code: number | null;
  output: string;
  /** The first line of its standard error. */
  error: string;
}

/**
 * Runs a shell script with `$1`, `$2` and so on. It never rejects, and does not keep this process alive.
 * A process that opens files of the pool needs a PoolShell instead.
 */
export function runOnPool(script: string, ...args: string[]): Promise<CommandResult> {
  return new Promise((resolve) => {
    const child = spawn('/bin/sh', ['-c', script, 'sh', ...args], {
      stdio: ['ignore', 'pipe', 'pipe'],
      ...SHELL_OPTIONS,
    });
    const text = { stdout: '', stderr: '' };
    child.on('error', ({ message }) => resolve({ code: null, output: '', error: message }));
    child.on('close', (code) => resolve({ code, output: text.stdout, error: text.stderr.split('\n')[0]! }));
    child.unref();
    for (const name of ['stdout', 'stderr'] as const) {
      // Without streams when this process is out of descriptors.
      const stream = child[name] as Socket | undefined;
      stream?.unref().setEncoding('utf8');
      stream?.on('data', (piece: string) => {
        if (text[name].length < MAX_OUTPUT_CHARACTERS) text[name] += piece;
      });
    }
  });
}

export const poolHangs = (pool: string): DrvsError =>
  new DrvsError('Timeout', msg`the storage pool ${pool} is not responding`, {
    hint: 'Check its servers and the network to them. Work resumes when it responds again.',
  });

/**
 * Stops waiting after `timeoutMs`. The work itself cannot be interrupted.
 * It counts ticks, so that a process that was itself stopped or starved does not blame the pool.
 */
export async function unlessHung<T>(pool: string, work: Promise<T>, timeoutMs = POOL_TIMEOUT_MS): Promise<T> {
  const done = work.then((value) => ({ value }));
  for (let leftMs = timeoutMs; leftMs > 0; leftMs -= TICK_MS) {
    const outcome = await within(Math.min(TICK_MS, leftMs), done);
    if (outcome) return outcome.value;
  }
  throw poolHangs(pool);
}
