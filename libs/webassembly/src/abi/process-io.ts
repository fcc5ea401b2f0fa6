/** Bytes that a process has read and written (docs/internals/sensing.md). Its system calls count them, and they move with it. */

import type { Message } from '@drvs/drvmm-core';
import { z } from 'zod';
import { MEDIUM, MEDIUM_DISK, MEDIUM_NETWORK } from './vfs-calls.js';

export const ProcessIo = z.object({
  diskRead: z.number(),
  diskWritten: z.number(),
  networkReceived: z.number(),
  networkSent: z.number(),
});
export type ProcessIo = z.infer<typeof ProcessIo>;

export const noIo = (): ProcessIo => ({ diskRead: 0, diskWritten: 0, networkReceived: 0, networkSent: 0 });

/** Counts the bytes of a successful read. */
export function countRead(io: ProcessIo, reply: Message): void {
  const medium = reply.words[MEDIUM];
  if (medium === MEDIUM_DISK) io.diskRead += reply.type;
  else if (medium === MEDIUM_NETWORK) io.networkReceived += reply.type;
}

/** The same for a write. */
export function countWrite(io: ProcessIo, reply: Message): void {
  const medium = reply.words[MEDIUM];
  if (medium === MEDIUM_DISK) io.diskWritten += reply.type;
  else if (medium === MEDIUM_NETWORK) io.networkSent += reply.type;
}
