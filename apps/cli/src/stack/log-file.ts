/** Logs of the parts: written by the parts themselves (so that they go on when their supervisor dies), kept bounded by it. */
import { type ChildProcess, type SpawnOptions, spawn } from 'node:child_process';
import { closeSync, openSync, readSync, statSync } from 'node:fs';
import { copyFile, stat, truncate } from 'node:fs/promises';
import { valueOr } from '@drvs/contracts';

/** A log larger than this is copied to NAME.1 (replacing the one before) and begun again. */
const MAX_LOG_BYTES = 16 * 1024 * 1024;

/** Starts a program in `/`. It appends its output to the log, so after a truncation it goes on at the beginning. */
export function spawnLogged(
  path: string,
  { command, args, ...options }: SpawnOptions & { command: string; args: string[] },
): ChildProcess {
  const log = openSync(path, 'a', 0o640);
  try {
    return spawn(command, args, { ...options, cwd: '/', stdio: ['ignore', log, log] });
  } finally {
    closeSync(log);
  }
}

export async function rotate(path: string): Promise<void> {
  const size = (await stat(path).catch(() => null))?.size ?? 0;
  if (size <= MAX_LOG_BYTES) return;
  await copyFile(path, `${path}.1`);
  await truncate(path, 0);
}

const TAIL_BYTES = 16 * 1024;

/** The last lines of a log, for an error message. */
export function tail(path: string, lines: number, since = 0): string {
  const file = valueOr(() => openSync(path, 'r'), null);
  if (file === null) return '';
  try {
    const { size } = statSync(path);
    const from = Math.max(size < since ? 0 : since, size - TAIL_BYTES);
    const buffer = Buffer.alloc(Math.max(0, size - from));
    const read = readSync(file, buffer, 0, buffer.length, from);
    return buffer.subarray(0, read).toString('utf8').trimEnd().split('\n').slice(-lines).join('\n');
  } finally {
    closeSync(file);
  }
}

export function sizeOf(path: string): number {
  return valueOr(() => statSync(path).size, 0);
}
