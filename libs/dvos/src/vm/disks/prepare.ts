/**
 * Runs in a jail before each boot of a guest. Prints the size of its disk, its identity or "-", and those that apply of
 * "direct" (O_DIRECT works), "overlay" (the disk rests on the image) and "flash" (it has UEFI firmware).
 * $1: the path of its files without their endings; $2: the disk's limit; $3: the size to grow to; $4: a new identity;
 * $5: whether the disk has existed; $6: whether the image is a CD; $7: whether its last node was fenced
 */
export const PREPARE_DISK = `disk=$1.qcow2
info() { qemu-img info -U -f qcow2 "$1"; }
size() { info "$1" | sed -n 's/^virtual size:.*(\\([0-9]*\\) bytes)/\\1/p'; }
fail() { echo "$1" >&2; exit 1; }

true </pool/home
if [ ! -e "$disk" ]; then
  [ "$5" = false ] || fail 'its disk is missing from the storage pool; restore a backup, or reset the guest'
  if [ "$6" = true ]; then
    qemu-img create -q -f qcow2 "$disk.part" "$3"
  else
    needed=$(size /pool/image)
    [ "$needed" -le "$2" ] || fail "the image needs $((needed >> 20)) MiB of disk, and each guest has $(($2 >> 20))"
    qemu-img create -q -f qcow2 -F qcow2 -b ../image "$disk.part"
  fi
  echo "$4" >"$1.identity"
  sync "$1.identity"
  mv "$disk.part" "$disk"
  sync /pool/home
fi

# NFS 3 keeps the locks of a dead client until that boots again. A copy of the file has none.
if [ "$7" = true ] && grep -q ' /pool/home nfs [^ ]*\\bvers=3' /proc/mounts && qemu-img info -f qcow2 "$disk" 2>&1 | grep -q '" lock'; then
  trap 'rm -f "$disk.part"' EXIT
  cp "$disk" "$disk.part"
  sync "$disk.part"
  mv "$disk.part" "$disk"
fi

bytes=$(size "$disk")
[ "$bytes" -ge "$3" ] || { qemu-img resize -q -f qcow2 "$disk" "$3"; bytes=$3; }
echo "$bytes"
if [ -e "$1.identity" ]; then cat "$1.identity"; else echo -; fi
if dd if="$disk" of=/dev/null bs=4k count=1 iflag=direct 2>/dev/null; then echo direct; fi
# The header has the offset of a backing file's name. A failure to read it must not pass for either answer.
backing=$(od -An -j8 -N8 -tu8 "$disk")
[ "\${backing##* }" = 0 ] || echo overlay
[ ! -e "$1.firmware" ] || echo flash`;
