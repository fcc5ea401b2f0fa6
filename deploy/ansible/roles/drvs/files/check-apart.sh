#!/bin/sh
# check-apart.sh FOLDER REMEDY OTHER…
# Fails if the folder is, or would be created, on the file system of one of the other folders that exist.
set -eu
folder=$1 remedy=$2 existing=$1
shift 2
while [ ! -e "$existing" ]; do existing=$(dirname "$existing"); done
for other; do
  [ -e "$other" ] || continue
  [ "$(stat -L -c %d "$other")" = "$(stat -L -c %d "$existing")" ] || continue
  echo "$folder of $(uname -n) is on the same file system as $other, and could fill it. $remedy" >&2
  exit 1
done
