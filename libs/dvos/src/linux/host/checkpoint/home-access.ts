import { runOnPool, unlessHung } from '../../../host/pool/pool-command.js';

const DENIED = 3;
/** $2: a uid. The secure bit keeps the capability in access(2). A pool that root cannot write has another fault. */
const PROBE = `cd "$1/home" && [ -w . ] || exit 1
exec setpriv --reuid $2 --regid $2 --clear-groups --securebits +no_setuid_fixup \\
  --inh-caps +dac_override --ambient-caps +dac_override sh -c '[ -w . ] || exit ${DENIED}'`;

/**
 * CRIU reopens a task's files as the root of its user namespace, which owns none of them and relies on its capabilities.
 * A file server sees only the uid.
 * @param rootUid of that root, on the host
 * @returns false only if the pool has denied such access
 */
export async function canReopen(poolFolder: string, rootUid: number): Promise<boolean> {
  return (await unlessHung(poolFolder, runOnPool(PROBE, poolFolder, String(rootUid)))).code !== DENIED;
}
