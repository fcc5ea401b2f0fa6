# shellcheck shell=sh
# Removes people's files from the copies of a guest's disks, and keeps nothing that was deleted. It runs in a jail.
# Arguments: the qcow2 files. Prints `emptied`, or `unsupported` if the homes are not in a root file system of ext2, ext3 or ext4.
set -eu
export PATH="$PATH:/usr/sbin:/sbin" LC_ALL=C EXT2FS_NO_MTAB_OK=1
work=$(mktemp -d "$1.XXXXXX")
trap 'rm -rf "$work"' EXIT
cd "$work"

# Reads debugfs commands from standard input.
debug() { debugfs "$@" -f - "$volume" 2>/dev/null | sed '/^debugfs: /d'; }

# Exit codes below 4 mean that every fault is repaired.
repair() { e2fsck -fy "$@" "$volume" >/dev/null 2>&1 || [ $? -lt 4 ]; }

# Prints the inodes below the folders whose inodes are in file $1. It does not enter those in file $2.
walk() {
  cp "$1" level
  while [ -s level ]; do
    sed 's/.*/ls -p <&>/' level | debug | sed -nE '\,^(/[0-9]+){4}/\.\.?/,d; s,^/([1-9][0-9]*)/([0-7]{2})[0-7]{4}/.*,\1 \2,p' >entries
    cut -d ' ' -f 1 entries
    sed -n 's/ 04$//p' entries | sort -u | comm -23 - "$2" >level
  done | sort -u
}

# Empties the homes of this root file system. The folders stay, so that accounts keep theirs.
empty_homes() {
  {
    printf '%s\n' /home /root /tmp /var/tmp /var/lib/cloud /var/log/journal
    echo 'cat /etc/passwd' | debug | sed -nE 's,^([^:]*:){5}(/home/[^:"]+):.*,\2,p'
  } | sed 's,.*,stat "&/.",' | debug | sed -nE 's/^Inode: ([0-9]+) +Type: directory.*/\1/p' | sort -u >homes
  echo 2 >root
  : >none
  # A file that also has a name outside the homes stays.
  walk root homes | sort -u - homes >kept
  walk homes none | comm -23 - kept | sed 's/.*/clri <&>/' | debug -w >/dev/null
  # The first run frees the blocks, and the second rewrites the folders without the removed names.
  repair
  repair -D
  [ -z "$(walk homes none | comm -23 - kept)" ]
  # The journal has earlier versions of the folders.
  if dumpe2fs -h "$volume" 2>/dev/null | grep -q '^Filesystem features:.* has_journal'; then
    tune2fs -O ^has_journal "$volume" >/dev/null
    tune2fs -O has_journal "$volume" >/dev/null
  fi
}

result=unsupported
for disk; do
  qemu-img convert -f qcow2 -O raw "$disk" disk.raw
  for sector in 0 $(partx -g -o START disk.raw 2>/dev/null); do
    offset=$((sector * 512))
    volume="disk.raw?offset=$offset"
    echo 'stat /etc/passwd' | debug | grep -q '^Inode' || continue
    repair
    if echo 'cat /etc/fstab' | debug | grep -Eq '^[[:space:]]*[^#[:space:]]+[[:space:]]+/(home|root)[/[:space:]]' ||
      echo 'stat /home' | debug | grep -q 'Type: symlink'; then
      echo unsupported
      exit
    fi
    empty_homes
    # Only the blocks in use go back, and the others become zeros.
    rm -f used.raw
    e2image -ra -o "$offset" disk.raw used.raw >/dev/null 2>&1
    qemu-img convert -n -f raw used.raw --target-image-opts \
      "driver=raw,offset=$offset,size=$(stat -c %s used.raw),file.driver=qcow2,file.discard=unmap,file.file.filename=$disk"
    result=emptied
  done
done
echo "$result"
