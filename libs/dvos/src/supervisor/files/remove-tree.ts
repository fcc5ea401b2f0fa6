import type { Directory } from './directory.js';
import { bytesOf } from './names.js';
import type { PoolAccess } from './pool-access.js';

/** GNU rm follows no link, even under a race. Root needs no chmod, and must not run one where guests can plant links. */
const REMOVE = `cd "$1" || exit
name=$(printf '%b.' "$2"); name=./\${name%.}
rm -rf --one-file-system "$name" 2>/dev/null && exit
[ "$(id -u)" = 0 ] || find "$name" -xdev -type d ! -perm -700 -exec chmod u+rwx {} ';'
rm -rf --one-file-system "$name"`;

/** @param path as the user knows it */
export function removeTree(access: PoolAccess, parent: Directory, name: string, path: string): Promise<void> {
  // An argument cannot hold bytes that are not UTF-8.
  const escaped = Array.from(bytesOf(name), (byte) => `\\0${byte.toString(8).padStart(3, '0')}`).join('');
  const folder = parent.inode.path.replace('self', String(process.pid));
  return access.require(`${path} could not be removed`, REMOVE, folder, escaped);
}
