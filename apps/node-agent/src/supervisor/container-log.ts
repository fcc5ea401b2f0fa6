/** The file that a container's standard output and error go to. */
import { closeSync, existsSync, openSync, readSync, renameSync, statSync, truncateSync } from 'node:fs';

const MAX_LOG_BYTES = 4 * 1024 * 1024;
const LOG_TAIL_BYTES = 600;

/** The last line that the container wrote, which says why it ended. */
export function logTail(log: string): string {
  try {
    const fd = openSync(log, 'r');
    try {
      const size = statSync(log).size;
      const bytes = Buffer.alloc(Math.min(size, LOG_TAIL_BYTES));
      readSync(fd, bytes, 0, bytes.length, size - bytes.length);
      const line = bytes.toString('utf8').trim().split('\n').at(-1);
      return line ? `: ${line}` : '';
    } finally {
      closeSync(fd);
    }
  } catch {
    return '';
  }
}

export function rotateLog(log: string): void {
  if (existsSync(log) && statSync(log).size > MAX_LOG_BYTES / 4) renameSync(log, `${log}.1`);
}

/** The container appends (O_APPEND), so cutting the file is safe while it runs. */
export function trimLog(log: string): void {
  if (existsSync(log) && statSync(log).size > MAX_LOG_BYTES) truncateSync(log, 0);
}
