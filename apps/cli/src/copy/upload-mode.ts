import { closeSync, openSync, readSync, type Stats } from 'node:fs';
import { localPaths } from './path-rules.js';
import { copiedMode } from './transfer.js';

/** How a script, a Linux executable and a WebAssembly module begin. */
const PROGRAM_MAGIC = ['#!', '\x7fELF', '\0asm'];

/** The mode that a local file gets in a DRVM. Windows has no modes: Node reports 666 or 444 there, also for a directory. */
export function uploadMode(path: string, stats: Stats, isWindows = localPaths.isWindows): number {
  if (!isWindows) return copiedMode(stats.mode, stats.isDirectory() ? 'directory' : 'file');
  if (stats.isSymbolicLink()) return 0o777;
  return stats.isDirectory() || (stats.isFile() && isProgram(path)) ? 0o755 : 0o644;
}

function isProgram(path: string): boolean {
  const head = Buffer.alloc(4);
  const file = openSync(path, 'r');
  try {
    const text = head.toString('latin1', 0, readSync(file, head));
    return PROGRAM_MAGIC.some((magic) => text.startsWith(magic));
  } finally {
    closeSync(file);
  }
}
