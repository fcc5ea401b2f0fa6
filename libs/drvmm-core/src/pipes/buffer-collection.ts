import { setFlagsFromString } from 'node:v8';

/**
 * For a process that relays bulk data. Node 24 marks its whole heap after every 64 MiB of new buffers, which costs a
 * process with a large heap more than the transfer itself. With this flag, short-lived buffers are freed with the young
 * generation, and the others count towards the heap's ordinary limits. Other versions of V8 may not know the flag.
 */
export function collectBuffersCheaply(): void {
  if (process.versions.v8.startsWith('13.'))
    setFlagsFromString('--external-memory-accounted-in-global-limit');
}
