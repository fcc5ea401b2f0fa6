#!/bin/sh
# create-database.sh SERVERS_FOLDER DATABASE_FOLDER VERSION empty|copy
# Creates the data folder that Patroni takes over: an empty one, or a copy of the cluster on port 5432, which is only read.
set -eu
settings=$1 folder=$2 draft=$2.draft bin=/usr/lib/postgresql/$3/bin
as_postgres() { setpriv --reuid postgres --regid postgres --init-groups -- "$@"; }
cd /
if [ -n "$(ls -A "$folder" 2>/dev/null)" ] || mountpoint -q "$folder"; then
  echo "$folder of $(uname -n) holds files or is a mount point, and was left alone. Move it away; a disk for the database belongs on $(dirname "$folder")." >&2
  exit 1
fi
# An interrupted run may have left a draft, which no API has used.
[ ! -e "$draft/postmaster.pid" ] || as_postgres "$bin/pg_ctl" stop --pgdata "$draft" --mode immediate || true
rm -rf "$draft"

if [ "$4" = copy ]; then
  as_postgres "$bin/pg_basebackup" --port 5432 --pgdata "$draft" --checkpoint fast --no-manifest
  # Debian keeps the settings in /etc, and those of ALTER SYSTEM would override Patroni's.
  as_postgres truncate --size 0 "$draft/postgresql.conf" "$draft/postgresql.auto.conf" "$draft/pg_ident.conf"
  echo 'local all postgres peer' | as_postgres tee "$draft/pg_hba.conf" >/dev/null
else
  as_postgres "$bin/initdb" --pgdata "$draft" --encoding UTF8 --locale C.UTF-8 --data-checksums --auth-local peer --auth-host reject
fi

as_postgres "$bin/pg_ctl" start --pgdata "$draft" --timeout 600 --log "$draft/first-start.log" --options "-c listen_addresses= -k $draft"
trap 'as_postgres "$bin/pg_ctl" stop --pgdata "$draft"' EXIT
sql() { as_postgres "$bin/psql" -XqAt -v ON_ERROR_STOP=1 --host "$draft" --dbname postgres "$@"; }
if [ "$4" = copy ] && [ -z "$(sql -c "SELECT 1 FROM pg_database WHERE datname = 'drvs-server'")" ]; then
  echo "The PostgreSQL on port 5432 of $(uname -n) has no database drvs-server. Set drvs_copy_database_from to the server that has it." >&2
  exit 1
fi
sql --file "$settings/roles.sql"
trap - EXIT
as_postgres "$bin/pg_ctl" stop --pgdata "$draft"
rm "$settings/roles.sql" "$draft/first-start.log"
mv "$settings/patroni.dynamic.json" "$draft"
mv --no-target-directory "$draft" "$folder"
sync --file-system "$folder"
