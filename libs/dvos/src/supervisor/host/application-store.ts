/** Applications from conda-forge. They are in the storage pool, because a task can only move to a node with the same files. */
import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { APPLICATIONS, APPLICATIONS_FOLDER, type ApplicationName, DrvsError, msg } from '@drvs/contracts';
import { commandOf, reasonOf } from '@drvs/drvmm-core/host';
import { COMPILE_BYTECODE } from '../../host/environments/bytecode.js';
import { startChild } from '../../host/images/child.js';
import { REQUIRE_SPARE } from '../../host/pool/pool-reserve.js';
import { micromamba } from '../../host/programs.js';

const INSTALL_TIMEOUT_MS = 30 * 60_000;
/**
 * $1: the folder; $2: a draft beside it; $3: a program for its Python; then the installer's command. Of two nodes' renames one fails.
 * `outside_reserve` runs a program, and ends it and the script when the pool runs into its reserve.
 * Copies, because hard links would share their files with the node's package cache.
 * The kernel's own programs come first in its PATH, so that `!pip` installs for the notebook's Python.
 */
const INSTALL = `${REQUIRE_SPARE}folder=$1 draft=$2 compile=$3; shift 3; umask 022
[ -d "$folder" ] && exit
trap 'rm -rf "$draft"' EXIT
store=\${folder%/*}; mkdir -p "$store" || exit
outside_reserve() {
  require_spare "$store" 0; "$@" &
  while kill -0 $! 2>/dev/null; do
    sleep 0.25; (require_spare "$store" 0) || { kill -KILL $!; wait; exit 1; } 2>/dev/null
  done
  wait $!
}
outside_reserve "$@" --always-copy --prefix "$draft" >&2 || exit
[ ! -x "$draft/bin/python" ] || outside_reserve "$draft/bin/python" -I -c "$compile" >&2
kernel=$draft/share/jupyter/kernels/python3/kernel.json
[ ! -f "$kernel" ] || sed -i '1s|^{|{"env": {"PATH": "${APPLICATIONS_FOLDER}/'"\${folder##*/}"'/bin:\${PATH}"},|' "$kernel"
chmod -R a+rX,go-w "$draft" && sync -f "$draft" || exit
mv -T "$draft" "$folder" || [ -d "$folder" ]`;

const installing = new Map<string, Promise<void>>();

export { applicationsFolderOf } from '../files/applications-folder.js';

export function installApplication(store: string, name: ApplicationName): Promise<void> {
  const folder = join(store, name);
  return installing.getOrInsertComputed(folder, () =>
    install(folder, name).finally(() => installing.delete(folder)),
  );
}

async function install(folder: string, name: ApplicationName): Promise<void> {
  const { title, packages = [], argv } = APPLICATIONS[name];
  const installer = micromamba() ?? commandOf('mamba') ?? 'micromamba';
  const create = [
    'create',
    '--yes',
    '--quiet',
    '--override-channels',
    '--channel',
    'conda-forge',
    ...packages,
  ];
  const command = [installer, ...create, '--relocate-prefix', `${APPLICATIONS_FOLDER}/${name}`];
  const args = ['-c', INSTALL, 'sh', folder, `${folder}.${randomUUID()}.part`, COMPILE_BYTECODE, ...command];
  // The node's proxy and mirror settings apply.
  await startChild('sh', args, { env: process.env, timeout: INSTALL_TIMEOUT_MS }).done.catch(
    (error: unknown) => {
      throw new DrvsError(
        'StateConflict',
        msg`the image has no ${argv[0]}, and ${title} could not be fetched: ${reasonOf(error)}`,
        {
          hint: reasonOf(error).includes('No space left')
            ? msg`Ask an administrator to check that the pool is writable and has room.`
            : msg`Use an image that has it, or give the nodes micromamba and access to conda-forge.`,
        },
      );
    },
  );
}
