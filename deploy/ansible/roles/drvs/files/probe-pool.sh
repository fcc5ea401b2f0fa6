#!/bin/sh
# probe-pool.sh FOLDER
# Fails unless the folder is on a mount in which root can create a file and give it to the user of a DRVM.
set -eu
refuse() {
  echo "$1" >&2
  exit 1
}
[ "$(findmnt --noheadings --first-only --output TARGET --target "$1" || echo /)" != / ] ||
  refuse "No storage pool is mounted on $1 of $(uname -n). Mount it, or set drvs_pool_source or the group drvs_pool_server."
remedy='Export it to this node with rw and no_root_squash.'
probe=$(mktemp "$1/.probe.XXXXXX" 2>&1) || refuse "root of $(uname -n) cannot write to $1 (${probe##*: }). $remedy"
trap 'rm -f "$probe"' EXIT
error=$(chown 268435456:268435456 "$probe" 2>&1) || refuse "root of $(uname -n) cannot change owners in $1 (${error##*: }). $remedy"
