/** The scripts that give a DRVM's `/home` a quota of the pool's file system. A quota is relied on only after a write past it has failed. */

/**
 * Defines `limit FOLDER BYTES PROJECT`, which prints the kind of quota. `$command` is the site's own program, if it has one.
 * chattr fails on links and sockets, which take no room.
 */
const LIMIT = `limit() {
  if [ -n "$command" ]; then "$command" "$(realpath "$1")" "$2" "$3" >&2 && echo "the site's quota"; return; fi
  case $(stat -f -c %T "$1") in
  ext2/ext3 | xfs)
    setquota -P "$3" 0 $(($2 / 1024)) 0 0 "$(stat -c %m "$1")" || return
    if [ "$(lsattr -dp "$1" | awk '{ print $1 }')" != "$3" ]; then
      find "$1" -mindepth 1 -xdev -type d -exec chattr +P -p "$3" {} + -o -type f -exec chattr -p "$3" {} + &&
        chattr +P -p "$3" "$1" || return
    fi
    echo 'a project quota' ;;
  *) return 1 ;;
  esac
}
`;

/** In the pool. $2: the site's command; $3: the folder; $4: its bytes; $5: its project. */
export const SET_LIMIT = `command=$2; ${LIMIT}limit "$3" "$4" "$5"`;

/** In the pool. $2: the site's command; $3: a project and uid that no DRVM has. Prints the kind of quota if it holds. */
export const PROVE_LIMIT = `command=$2; ${LIMIT}probe=$(mktemp -d "$PWD/trash/.quota.XXXXXX") || exit; trap 'rm -rf "$probe"' EXIT
chown "$3:$3" "$probe" && kind=$(limit "$probe" 8388608 "$3") && cd "$probe" || exit
write() { setpriv --reuid "$2" --regid "$2" --clear-groups dd if=/dev/zero of="$1" bs=64k count="$1" conv=fsync status=none; }
write 1 "$3" || exit
if error=$(write 256 "$3" 2>&1); then echo 'a write past the limit has succeeded' >&2; exit 1; fi
case $error in *'quota exceeded'* | *'No space left'*) echo "$kind" ;; *) echo "$error" >&2; exit 1 ;; esac`;
