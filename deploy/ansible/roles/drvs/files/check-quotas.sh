#!/bin/sh
# check-quotas.sh FOLDER
# Fails unless the folder is a mount that enforces project quotas.
set -eu
if ! options=$(findmnt --noheadings --first-only --output OPTIONS --mountpoint "$1"); then
  echo "$1 of $(uname -n) is not a mount point. Mount the pool's own file system there, or name an empty disk in drvs_pool_device." >&2
  exit 1
fi
case ,$options, in *,prjquota,*) exit ;; esac
echo "$1 of $(uname -n) enforces no project quotas. It needs XFS, or ext4 after \`tune2fs -O quota,project\`. Add prjquota to its options in /etc/fstab, and unmount and mount it while no DRVM runs." >&2
exit 1
