/** The DRVM's key in its pool folder, which signs its checkpoints. */

import { DrvsError, msg } from '@drvs/contracts';
import { runOnPool, unlessHung } from '../../../host/pool/pool-command.js';
import type { CheckpointHost } from './checkpoint-host.js';
import { type NodeProfile, nodeProfile } from './task-profile.js';

/** Prints the DRVM's key. Of two nodes that create it at once, one's link fails. */
const READ_KEY = `cd "$1" || exit 1
[ -e checkpoint.key ] || {
  draft=$(mktemp checkpoint.XXXXXX) && od -An -N32 -tx1 /dev/urandom | tr -d ' \\n' > "$draft" && sync "$draft" &&
    ln "$draft" checkpoint.key 2>/dev/null
  rm -f "$draft"
}
cat checkpoint.key`;

export class CheckpointKey {
  #key: string | undefined;
  /** Shared by the requests that arrive during it, as when a drain checks all tasks. */
  #reading: Promise<string> | undefined;

  constructor(private readonly host: CheckpointHost) {}

  /** Reads the key again, since it may have been replaced. */
  async nodeProfile(): Promise<NodeProfile> {
    this.#key = undefined;
    return nodeProfile(await this.read(), this.host.image);
  }

  async read(): Promise<string> {
    if (this.#key !== undefined) return this.#key;
    this.#reading ??= this.#readFromPool().finally(() => {
      this.#reading = undefined;
    });
    return this.#reading;
  }

  async #readFromPool(): Promise<string> {
    const { poolFolder } = this.host;
    const { output, error } = await unlessHung(poolFolder, runOnPool(READ_KEY, poolFolder));
    if (!/^[0-9a-f]{64}$/.test(output)) {
      throw new DrvsError(
        'StateConflict',
        msg`${poolFolder}/checkpoint.key is not usable: ${error || msg`it is damaged`}`,
        {
          hint: 'Check the storage pool. If the file is removed, a new key is made and older checkpoints become invalid.',
        },
      );
    }
    this.#key = output;
    return output;
  }
}
