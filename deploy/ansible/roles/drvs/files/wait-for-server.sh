#!/bin/sh
# wait-for-server.sh PORT
# Waits for /readyz. If the API exits first, or is not ready within ten minutes, prints the end of its log and fails.
set -eu
since=$(systemctl show --property=InactiveExitTimestamp --value --timestamp=unix drvs-server)
restarts=$(systemctl show --property=NRestarts --value drvs-server)
for _ in $(seq 300); do
  curl --silent --fail --noproxy '*' --max-time 10 --output /dev/null "http://127.0.0.1:$1/readyz" && exit 0
  [ "$(systemctl show --property=NRestarts --value drvs-server)" = "$restarts" ] || break
  sleep 2
done
journalctl --identifier=drvs-server --since="$since" --output=cat --no-pager | grep -v '^ *at ' | tail -n 8
exit 1
