#!/bin/sh
# Creates what is missing of the default database in this machine's PostgreSQL. Runs as root before each start of the API.
set -eu
default='postgresql://drvs-server@localhost/drvs-server?host=/var/run/postgresql'
configuration=${DRVS_SERVER_CONFIG:-/etc/drvs/server.conf}
[ "${DATABASE_URL:-$default}" = "$default" ] || exit 0
grep -Ev '^[[:space:]]*[#;]' "$configuration" | grep -qF "$default" || exit 0

if [ ! -S /var/run/postgresql/.s.PGSQL.5432 ]; then
  echo "No PostgreSQL runs on port 5432 of this machine. Install and start it, or set DATABASE_URL in $configuration." >&2
  exit 1
fi
cd /
sql() {
  setpriv --reuid postgres --regid postgres --init-groups -- psql -Xq -v ON_ERROR_STOP=1 -p 5432 -d postgres "$@"
}
version=$(sql -At -c 'SHOW server_version_num')
if [ "$version" -lt 150000 ]; then
  echo "PostgreSQL $((version / 10000)) runs on port 5432 of this machine, and DRVS needs 15 or newer." \
    "Install a newer one (the PostgreSQL project has packages for Debian and Ubuntu) and move the cluster to it with pg_upgradecluster," \
    "or set DATABASE_URL in $configuration to another server." >&2
  exit 1
fi
sql <<'SQL'
SELECT 'CREATE ROLE drvs_app NOLOGIN' WHERE to_regrole('drvs_app') IS NULL \gexec
SELECT 'CREATE ROLE "drvs-server" LOGIN IN ROLE drvs_app' WHERE to_regrole('"drvs-server"') IS NULL \gexec
SELECT 'CREATE DATABASE "drvs-server" OWNER "drvs-server" TEMPLATE template0 ENCODING UTF8 LOCALE "C.UTF-8"'
  WHERE NOT EXISTS (SELECT FROM pg_database WHERE datname = 'drvs-server') \gexec
SQL
