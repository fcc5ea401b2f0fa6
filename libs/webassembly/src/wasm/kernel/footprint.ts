/** What the host holds for a process besides its linear memory, in bytes. */
import { MAX_RIDING_BYTES } from '@drvs/drvmm-core';
import type { CompiledModule } from './modules.js';
import type { GuestProcess, ProcessIdentity } from './process.js';

/** What varies is counted in whole steps, rounded down: an ordinary process needs nothing more on a node that is full. */
const STEP_BYTES = 8 * 1024;
/** Its records in the kernel, in IPC and in the engine, and the first step. */
const RECORD_BYTES = 16 * 1024;
const STRING_BYTES = 32;
const GRANT_BYTES = 256;

const inSteps = (bytes: number): number => bytes - (bytes % STEP_BYTES);

/** What stays the same until `exec`: records, tables, globals, arguments and environment. */
export function fixedBytesOf({ args, env }: ProcessIdentity, { meta }: CompiledModule): number {
  let bytes = RECORD_BYTES + meta.instanceBytes;
  for (const text of args) bytes += STRING_BYTES + 2 * text.length;
  for (const text of env) bytes += STRING_BYTES + 2 * text.length;
  return bytes;
}

/** What is saved between its turns: its stack, what signal handlers have interrupted, and a copy from a grant. */
export function savedBytesOf({ savedStack, interrupted, reply }: GuestProcess): number {
  let bytes = savedStack.length;
  if (reply !== null && reply.length > MAX_RIDING_BYTES) bytes += reply.length;
  for (let i = 0; i < interrupted.length; i++)
    bytes += interrupted[i]!.stack.length + interrupted[i]!.reply.length;
  return inSteps(bytes);
}

/** All that it is to be charged with now, its linear memory included. */
export function footprintOf(process: GuestProcess): number {
  const { memoryBytes, fixedBytes, host, endpoint } = process;
  return (
    memoryBytes + fixedBytes + savedBytesOf(process) + inSteps(host.ipc.grantCountOf(endpoint) * GRANT_BYTES)
  );
}
