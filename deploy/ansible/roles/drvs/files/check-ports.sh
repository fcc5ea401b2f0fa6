#!/bin/bash
# check-ports.sh SERVER API_PORT LINK_PORT…
# A link port listens only while it is used, so a refused connection there shows that no firewall is in the way.
server=$1 api_port=$2 status=0
for port in "${@:2}"; do
  error=$(LC_ALL=C timeout 15 bash -c ": </dev/tcp/$server/$port" 2>&1) && continue
  [[ $port != "$api_port" && $error == *refused ]] && continue
  cause=${error##*: }
  echo "$(uname -n) cannot connect to TCP port $port of $server (${cause:-no response}). Open it in the firewalls between them, and see that drvs-server runs there."
  status=1
done
exit $status
