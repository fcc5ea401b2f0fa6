import { LAYOUT_ALIGNMENT, LAYOUT_MAGIC } from '../../host/images/disk/disk-layout.js';
import { DISK_FUNCTIONS } from './disk-set.js';

/** A disk's part of an image with several. The image never changes, so it needs no lock. Each disk has its own cache of it. */
const WINDOW = JSON.stringify({
  driver: 'raw',
  offset: '%s',
  size: '%s',
  file: {
    driver: 'qcow2',
    'l2-cache-size': 2 ** 20,
    'l2-cache-entry-size': 4_096,
    file: { driver: 'file', filename: '/pool/image', locking: 'off' },
  },
});

/**
 * Runs in a jail before each boot of a guest. Prints the sizes of its disks, its identity or "-", and those that apply of
 * "direct" (O_DIRECT works), "overlay" (its only disk rests on the image) and "flash" (it has UEFI firmware).
 * $1: the path of its files without their endings; $2: the limit of its disks; $3: the total to grow to, by the first disk;
 * $4: a new identity; $5: how many disks it has had; $6: whether the image is a CD; $7: whether its last node was fenced
 */
export const PREPARE_DISK = `${DISK_FUNCTIONS}disk=$1.qcow2
info() { qemu-img info -U -f qcow2 "$1"; }
size() { info "$1" | sed -n 's/^virtual size:.*(\\([0-9]*\\) bytes)/\\1/p'; }
fail() { echo "$1" >&2; exit 1; }

true </pool/home
[ "$(disks_of "$1" | wc -l)" -ge "$5" ] || fail 'its disk is missing from the storage pool; restore a backup, or reset the guest'
if [ ! -e "$disk" ]; then
  if [ "$6" = true ]; then
    qemu-img create -q -f qcow2 "$disk.part" "$3"
  else
    qemu-img dd -U -f qcow2 bs=512 count=1 if=/pool/image of=/tmp/head
    sizes=$(sed -n '1s/^${LAYOUT_MAGIC}\\(\\( [1-9][0-9]*\\)*\\)$/\\1/p' /tmp/head)
    needed=0
    for bytes in \${sizes:-$(size /pool/image)}; do needed=$((needed + bytes)); done
    [ "$needed" -le "$2" ] || fail "the image needs $((needed >> 20)) MiB of disk, and each guest has $(($2 >> 20))"
    [ -n "$sizes" ] || qemu-img create -q -f qcow2 -F qcow2 -b ../image "$disk.part"
    number=1 offset=${LAYOUT_ALIGNMENT} file=$disk.part
    for bytes in $sizes; do
      qemu-img create -q -f qcow2 -F raw -b "$(printf 'json:${WINDOW}' "$offset" "$bytes")" "$file"
      sync "$file"
      number=$((number + 1)) offset=$(((offset + bytes + ${LAYOUT_ALIGNMENT - 1}) & -${LAYOUT_ALIGNMENT}))
      file=$1.disk$number.qcow2
    done
  fi
  echo "$4" >"$1.identity"
  sync "$1.identity"
  mv "$disk.part" "$disk"
  sync /pool/home
fi

# NFS 3 keeps the locks of a dead client until that boots again. A copy of the file has none.
trap 'rm -f "$disk.part"' EXIT
for file in $(disks_of "$1"); do
  if [ "$7" = true ] && grep -q ' /pool/home nfs [^ ]*\\bvers=3' /proc/mounts && qemu-img info -f qcow2 "$file" 2>&1 | grep -q '" lock'; then
    cp "$file" "$disk.part"
    sync "$disk.part"
    mv "$disk.part" "$file"
  fi
done
finish_restore "$1"

others= wanted=$3
for file in $(disks_of "$1" | tail -n +2); do bytes=$(size "$file"); others="$others $bytes" wanted=$((wanted - bytes)); done
bytes=$(size "$disk")
[ "$bytes" -ge "$wanted" ] || { qemu-img resize -q -f qcow2 "$disk" "$wanted"; bytes=$wanted; }
echo "$bytes$others"
if [ -e "$1.identity" ]; then cat "$1.identity"; else echo -; fi
if dd if="$disk" of=/dev/null bs=4k count=1 iflag=direct 2>/dev/null; then echo direct; fi
# The header has the offset of a backing file's name. A failure to read it must not pass for either answer.
backing=$(od -An -j8 -N8 -tu8 "$disk")
[ "\${backing##* }" = 0 ] || [ -n "$others" ] || echo overlay
[ ! -e "$1.firmware" ] || echo flash`;
