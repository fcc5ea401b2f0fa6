#!/bin/sh
if [ -e /etc/drvs/cli.conf ]; then export DRVS_CLI_CONFIG="${DRVS_CLI_CONFIG:-/etc/drvs/cli.conf}"; fi
exec /usr/lib/drvs/node/node /usr/lib/drvs/apps/cli/dist/main.js "$@"
