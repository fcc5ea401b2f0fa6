import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

/**
 * Otherwise Node.js 26 marks the whole heap after every 64 MiB of new buffers, which costs more than the backup or the copy
 * that they carry. Later versions may not know the flag. The packages set it too.
 */
export const TRANSFER_GC_FLAGS: readonly string[] = process.versions.node.startsWith('26.')
  ? ['--external-memory-accounted-in-global-limit']
  : [];

export function tuneGcForTransfers(): void {
  for (const flag of TRANSFER_GC_FLAGS) setFlagsFromString(flag);
}

/**
 * `process.exit()` joins V8's compiler threads. When a collection is overdue, as after a large transfer, such a thread
 * waits for the main thread to run it, and only SIGKILL ends the process (nodejs/node#54918).
 */
export function preventExitDeadlock(): void {
  process.on('exit', () => {
    setFlagsFromString('--expose-gc');
    runInNewContext('gc')();
  });
}
