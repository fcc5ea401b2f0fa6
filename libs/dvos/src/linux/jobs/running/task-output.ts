import type { JobOutput } from '@drvs/contracts';
import type { Task } from '../../../supervisor/primary/task.js';

export const MAX_OUTPUT_BYTES = 256 * 1024;

/** The end of what a task has printed to both its streams. */
export async function taskOutputOf({ log }: Task, maxBytes = MAX_OUTPUT_BYTES): Promise<JobOutput> {
  const { end } = log;
  const pieces: Uint8Array[] = [];
  for (let offset = Math.max(0, end - maxBytes); offset < end;) {
    const chunks = await log.read(offset);
    if (chunks.length === 0) break;
    pieces.push(...chunks.map(({ bytes }) => bytes));
    offset = chunks.at(-1)!.offset + chunks.at(-1)!.bytes.length;
  }
  return { text: Buffer.concat(pieces).toString(), bytes: end };
}
