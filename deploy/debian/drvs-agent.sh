#!/bin/sh
export DRVS_AGENT_CONFIG="${DRVS_AGENT_CONFIG:-/etc/drvs/agent.conf}"
export DRVS_PACKAGED_PROGRAMS=/usr/lib/drvs/programs
[ $# -gt 0 ] || set -- --help
# The copy that the package's postinst made. It keeps a copy for as long as a command line names its real path.
release=$(readlink -e /var/lib/drvs-agent-releases/current) || {
  echo 'drvs-agent is not completely installed. Run: sudo dpkg --configure drvs-agent' >&2
  exit 1
}
exec /usr/lib/drvs/node/node "$release/apps/node-agent/dist/main.js" "$@"
