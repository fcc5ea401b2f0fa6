#!/bin/sh
# apply-once.sh FILE COMMAND…
# Runs the command unless it has already succeeded for this content of the file. Unlike a handler, it survives an interrupted run.
set -eu
record=/var/lib/drvs-playbook/$(basename "$1").sha256
digest=$(sha256sum <"$1")
shift
[ "$digest" != "$(cat "$record" 2>/dev/null)" ] || exit 0
"$@"
install -d -m 700 /var/lib/drvs-playbook
echo "$digest" >"$record"
echo applied
