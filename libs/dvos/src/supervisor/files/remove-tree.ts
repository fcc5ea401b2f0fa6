import { HostIds } from './acting-as.js';
import type { Directory } from './directory.js';
import { bytesOf } from './names.js';
import type { PoolAccess } from './pool-access.js';

const ENTER = `[ "$1" = . ] || cd "$1" || exit
name=$(printf '%b.' "$2"); name=./\${name%.}`;
/** GNU rm follows no link, even under a race. Root needs no chmod, and must not run one where guests can plant links. */
const REMOVE = `${ENTER}
rm -rf --one-file-system "$name" 2>/dev/null && exit
[ "$(id -u)" = 0 ] || find "$name" -xdev -type d ! -perm -700 -exec chmod u+rwx {} ';'
rm -rf --one-file-system "$name"`;
const REMOVE_UNPROTECTED = `${ENTER}
rm -rf --one-file-system "$name"`;

/** $3 to $5: the uid, gid and groups. The person has two capabilities until they have passed the descriptor of a process of root. */
const REMOVE_AS = `caps=+sys_ptrace,+dac_read_search
exec setpriv --reuid "$3" --regid "$4" --groups "$5" --inh-caps $caps --ambient-caps $caps \\
  sh -c 'cd -P "$1" && exec setpriv --inh-caps -all --ambient-caps -all sh -c "$3" sh . "$2"' sh "$1" "$2" "$6"`;

/**
 * @param path as the user knows it
 * @param keepsProtected fails at a write-protected directory of `ids`, as `rm -rf` does
 */
export function removeTree(
  access: PoolAccess,
  parent: Directory,
  name: string,
  path: string,
  ids?: HostIds,
  keepsProtected = false,
): Promise<void> {
  // An argument cannot hold bytes that are not UTF-8.
  const escaped = Array.from(bytesOf(name), (byte) => `\\0${byte.toString(8).padStart(3, '0')}`).join('');
  const folder = parent.inode.path.replace('self', String(process.pid));
  const what = `${path} could not be removed`;
  return ids
    ? access.require(
        what,
        REMOVE_AS,
        folder,
        escaped,
        String(ids.uid),
        String(ids.gid),
        [ids.gid, ...ids.groups].join(),
        keepsProtected ? REMOVE_UNPROTECTED : REMOVE,
      )
    : access.require(what, REMOVE, folder, escaped);
}
