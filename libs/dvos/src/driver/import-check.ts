import { DrvsError, msg } from '@drvs/contracts';
import type { Reply } from './methods.js';

const MIB = 2 ** 20;
/** For metadata, and for what programs write until they are stopped. */
const SPARE_BYTES = 4 * MIB;
/** On average, a file leaves half of its last block empty. */
const SLACK_BYTES = 2_048;

/** A refusal is the result, so that the API can tell it from a container that does not serve. */
export async function checkImport(check: () => unknown): Promise<Reply<'archive.checkImport'>> {
  try {
    await check();
    return {};
  } catch (error) {
    if (error instanceof DrvsError) return { refusal: error.toBody() };
    throw error;
  }
}

/** @param place a node's name, or the folder of a pool */
export function requireFreeBytes(place: string, freeBytes: number, bytes: number, files: number): void {
  const needed = bytes + files * SLACK_BYTES + SPARE_BYTES;
  if (needed <= freeBytes) return;
  throw new DrvsError(
    'InsufficientResources',
    msg`the disk of ${place} is too full: the restore needs ${Math.ceil(needed / MIB)} MiB beside the present files, and ${Math.floor(freeBytes / MIB)} MiB are free`,
    { hint: 'Free space there, or restore the backup elsewhere as a new DRVM (--as NAME --nodes NODES).' },
  );
}
