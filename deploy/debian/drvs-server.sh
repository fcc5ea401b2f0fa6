#!/bin/sh
set -e
export DRVS_SERVER_CONFIG="${DRVS_SERVER_CONFIG:-/etc/drvs/server.conf}"

usage() {
  cat <<'TEXT'
drvs-server COMMAND

  check                              check /etc/drvs/server.conf
  recover NAME [--create]            give an administrator a new password
  rekey                              replace a lost secret file
  restore REPOSITORY [--backup ID]   restore the control plane into an empty database
  run, portal, gateway               what the three services run
TEXT
}

case "${1:---help}" in
  run | check | recover | rekey) program=main ;;
  portal | gateway | restore) program=$1 && shift ;;
  -h | --help | help) usage && exit ;;
  *) echo "there is no command $1" >&2 && usage >&2 && exit 2 ;;
esac
set -- "/usr/lib/drvs/apps/api/dist/$program.js" "$@"
# Frees the buffers of backups and copies without full garbage collections.
[ "$program" != main ] || set -- --external-memory-accounted-in-global-limit "$@"
set -- /usr/lib/drvs/node/node "$@"
if [ "$program" = gateway ] && [ "$(id -u)" != 0 ]; then
  # systemd waits for this shell alone, so the next gateway starts while this one finishes its sessions.
  node=$1 && shift
  MALLOC_MMAP_THRESHOLD_=4000000 MALLOC_TRIM_THRESHOLD_=64000000 "$node" --max-semi-space-size=1 --initial-old-space-size=128 "$@" &
  trap 'kill -USR2 $!; exit 0' TERM
  wait $!
  exit
fi
[ "$(id -u)" = 0 ] || exec "$@"

# The database knows the service's user, who must also own the files that these commands write.
[ "$program" != restore ] || /usr/lib/drvs/create-database
HOME=/var/lib/drvs-server exec setpriv --reuid drvs-server --regid drvs-server --init-groups -- "$@"
