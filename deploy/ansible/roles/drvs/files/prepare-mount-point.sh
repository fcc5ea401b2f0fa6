#!/bin/sh
# prepare-mount-point.sh FOLDER SOURCE
# Prints whether the folder "is mounted" from that source or "is free". Fails if a mount there would hide something.
set -eu
source=$2
[ ! -b "$source" ] || source=$(realpath "$source")
if mounted=$(findmnt --noheadings --first-only --output SOURCE --mountpoint "$1"); then
  [ ! -b "$mounted" ] || mounted=$(realpath "$mounted")
  [ "${mounted%/}" != "${source%/}" ] || { echo "$1 is mounted" && exit; }
  echo "$1 of $(uname -n) is a mount of $mounted, not of $2. Unmount it, or correct the inventory." >&2
  exit 1
fi
[ -d "$1" ] || install -d -m 755 "$1"
if [ -n "$(ls -A "$1")" ]; then
  echo "$1 of $(uname -n) holds files, which a mount of $2 would hide. Move them away, or choose another folder." >&2
  exit 1
fi
echo "$1 is free"
