import { setFlagsFromString } from 'node:v8';

/** Otherwise Node 24 marks the whole heap after every 64 MiB of new buffers. Other versions may not know the flag. */
export function tuneGcForTransfers(): void {
  if (process.versions.node.startsWith('24.'))
    setFlagsFromString('--external-memory-accounted-in-global-limit');
}
