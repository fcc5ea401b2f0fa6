# shellcheck shell=sh
# Removes people's files and swapped memory from the copies of a guest's disks, and keeps nothing that was deleted. It runs in a jail.
# Arguments: the qcow2 files. Prints `emptied`, or `unsupported` if a folder that it empties is not in a root file system of ext2, ext3 or ext4,
# or if fstab lists more swap areas than were found.
set -eu
export PATH="$PATH:/usr/sbin:/sbin" LC_ALL=C EXT2FS_NO_MTAB_OK=1
work=$(mktemp -d "$1.XXXXXX")
# Most steps fail without a message.
finish() {
  [ "$1" = 0 ] || echo 'the homes could not be removed from the copy of the disk; if the guest is booting, try again once it has booted' >&2
  rm -rf "$work"
}
trap 'finish $?' EXIT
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

# Writes file $1 to the disk at byte $2.
put() {
  qemu-img convert -n -f raw "$1" --target-image-opts \
    "driver=raw,offset=$2,size=$(stat -c %s "$1"),file.driver=qcow2,file.discard=unmap,file.file.filename=$disk"
}

# Zeroes the disk from byte $1 up to byte $2.
zero() {
  [ "$2" -gt "$1" ] || return 0
  truncate -s $(($2 - $1)) zeros
  put zeros "$1"
}

# Whether the sector at byte $1 ends the header of a swap area, which may hold a hibernated system.
is_swap() {
  dd if=disk.raw of=sector skip=$(($1 / 512)) count=1 status=none
  tail -c 20 sector | grep -aq SWAPSPACE2
}

# After `is_swap`: keeps the header, with its UUID and label, but no mark of a hibernation.
reset_swap() {
  : >sector
  truncate -s 502 sector
  printf SWAPSPACE2 >>sector
  put sector "$1"
  echo >>found
}

# Reads inodes, and zeroes those of their extents whose flag matches $1, but for the first $2 bytes of each file.
zero_extents() {
  sed 's/.*/stat <&>/' | debug | sed '/^(/!d; s/, /\n/g' |
    sed -nE "s/^\(([0-9]+)(-[0-9]+)?$1\):([0-9]+-)?([0-9]+)$/\1 \4\5/p" >extents
  while read -r logical blocks; do
    spared=$(($2 > logical * block ? $2 - logical * block : 0))
    zero $((offset + ${blocks%-*} * block + spared)) $((offset + (${blocks#*-} + 1) * block))
  done <extents
}

# Zeroes the swap files and the unwritten blocks among the inodes in `kept`.
empty_files() {
  block=$(dumpe2fs -h "$volume" 2>/dev/null | sed -n 's/^Block size: *//p')
  # Blocks that were allocated and never written still have the bytes of deleted files.
  zero_extents '(\[u\])' 0 <kept
  # A swap file need not be in fstab, so each file of at least a million bytes is examined.
  sed 's/.*/stat <&>/' kept | debug |
    sed -nE "/^Inode: .*Type: regular/{N;N;s/^Inode: ([0-9]+).*Size: [0-9]{7,}$/bmap <\1> $((SWAP_MARK / block))/p}" |
    debugfs -f - "$volume" 2>/dev/null | sed -nE '/^debugfs: /h; /^[1-9][0-9]*$/{G;s/\n.*<([0-9]+)>.*/ \1/p}' >large
  while read -r number inode; do
    mark=$((offset + number * block + SWAP_MARK % block))
    is_swap "$mark" || continue
    reset_swap "$mark"
    echo "$inode" | zero_extents '(\[u\])?' "$PAGE"
  done <large
}

# Mount points on which a folder that `empty_homes` names would be outside the root file system.
EMPTIED_MOUNTS='/((home|root|tmp|var/tmp|var/lib/cloud|var/log/journal)[/ ]|var(/lib|/log)?/? )'
PAGE=4096
SWAP_MARK=$((PAGE - 512))
echo 2 >root
: >none
: >found
: >listed
result=unsupported
for disk; do
  qemu-img convert -f qcow2 -O raw "$disk" disk.raw
  partitions=$(partx -g -r -o START,SECTORS disk.raw 2>/dev/null | tr ' ' +)
  for partition in ${partitions:-0+$(($(stat -c %s disk.raw) / 512))}; do
    offset=$((${partition%+*} * 512))
    volume="disk.raw?offset=$offset"
    if ! echo 'stat /' | debug | grep -q '^Inode'; then
      is_swap $((offset + SWAP_MARK)) || continue
      reset_swap $((offset + SWAP_MARK))
      zero $((offset + PAGE)) $((offset + ${partition#*+} * 512))
      continue
    fi
    repair
    if echo 'stat /etc/passwd' | debug | grep -q '^Inode'; then
      echo 'cat /etc/fstab' | debug | sed -E 's/[[:space:]]+/ /g; s/^ //; /^#/d' >fstab
      if grep -Ev '^[^ ]+ [^ ]+ tmpfs( |$)' fstab | grep -Eq "^[^ ]+ $EMPTIED_MOUNTS" || echo 'stat /home' | debug | grep -q 'Type: symlink'; then
        echo unsupported
        exit
      fi
      # Swap in memory or in a home needs no search.
      sed -nE '\,^/(dev/zram|home/|root/|tmp/|var/tmp/),d; /^[^ ]+ [^ ]+ swap( |$)/p' fstab >>listed
      empty_homes
      result=emptied
    else
      walk root none >kept
    fi
    # Only the blocks in use go back, and the others become zeros.
    rm -f used.raw
    e2image -ra -o "$offset" disk.raw used.raw >/dev/null 2>&1
    put used.raw "$offset"
    empty_files
  done
done
[ "$(wc -l <found)" -ge "$(wc -l <listed)" ] || result=unsupported
echo "$result"
