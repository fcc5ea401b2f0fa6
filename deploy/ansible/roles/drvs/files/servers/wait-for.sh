#!/bin/sh
# wait-for.sh UNIT SECONDS REMEDY URL…
# Waits until one of the URLs responds with success. Otherwise prints the end of the unit's log, and fails.
set -eu
unit=$1 seconds=$2 remedy=$3
shift 3
deadline=$(($(date +%s) + seconds))
while [ "$(date +%s)" -lt $deadline ]; do
  for url; do
    curl --silent --fail --noproxy '*' --max-time 3 --output /dev/null "$url" && exit
  done
  sleep 1
done
journalctl --unit="$unit" --lines=8 --output=cat --no-pager
echo "$unit of $(uname -n) is not ready after $seconds s. $remedy" >&2
exit 1
