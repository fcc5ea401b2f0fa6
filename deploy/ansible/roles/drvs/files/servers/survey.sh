#!/bin/sh
# survey.sh SERVERS_FOLDER SECRET_FILE DATABASE_FOLDER DATABASE_LOCATION ADDRESS VIRTUAL_ADDRESS
# Prints as JSON what this server holds. It changes nothing.
set -eu
digest() { [ ! -e "$1" ] || sha256sum <"$1" | cut -c -16; }

# pg_control begins with the system identifier, which all copies of a database share.
database=
[ ! -e "$3/global/pg_control" ] || database=$(od -An -N8 -tu8 "$3/global/pg_control" | tr -d ' ')

case $(grep -s '^[[:space:]]*DATABASE_URL' /etc/drvs/server.conf || true) in
  *"@$4"*) uses=replicated ;;
  '' | *'//drvs-server@localhost/drvs-server?host=/var/run/postgresql'*) uses=default ;;
  *) uses=other ;;
esac

foreign_files=
for file in /etc/keepalived/keepalived.conf /etc/haproxy/haproxy.cfg /etc/patroni/config.yml /etc/default/etcd; do
  [ -d "$1" ] || [ ! -e "$file" ] || foreign_files="$foreign_files, \"$file\""
done

interface=$(ip -oneline -4 address show to "$5/32" | awk '{ print $2; exit }')
[ -z "$interface" ] || [ -n "$(ip -4 route show match "$6" dev "$interface" scope link | grep -v ^default || true)" ] || interface=

cat <<END
{
  "secret": "$(digest "$2")",
  "authority": "$(digest "$1/authority.pem")",
  "database": "$database",
  "uses": "$uses",
  "default_version": "$(pg_lsclusters --no-header 2>/dev/null | awk '$3 == 5432 && $4 == "online" { print $1 }')",
  "foreign_files": [${foreign_files#, }],
  "interface": "$interface",
  "serves_address": $(grep -qsFw "$6" /etc/keepalived/keepalived.conf && echo true || echo false),
  "uid": "$(id -u drvs-server 2>/dev/null)"
}
END
