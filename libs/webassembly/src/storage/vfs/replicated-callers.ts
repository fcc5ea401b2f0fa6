/** What VFS refuses a replicated process: the state of a host's device or of a connection to the outside has no backup. */
import { ENOTSUP } from '../../abi/statuses.js';
import type { ProcessFiles } from './filedes.js';
import type { VfsState } from './state.js';

/** Tells the user why. @returns the status for the call */
export function refuse(vfs: VfsState, { endpoint }: ProcessFiles, what: string): number {
  vfs.onLimited?.(endpoint, `is replicated, so it cannot ${what}; run it without --replicate`);
  return ENOTSUP;
}
