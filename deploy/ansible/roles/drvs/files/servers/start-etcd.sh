#!/bin/bash
# start-etcd.sh SERVERS_FOLDER new|existing NAME NAME=ADDRESS…
# Starts this server's member of etcd. Without data, it founds the cluster with the others, or joins the existing one.
set -euo pipefail
folder=$1 state=$2 name=$3
systemctl daemon-reload
systemctl --quiet enable etcd
[ ! -d /var/lib/etcd/drvs/member ] || exec systemctl start --no-block etcd

members='' others=''
for server in "${@:4}"; do
  url=https://${server#*=}
  members+=,${server%=*}=$url:2380
  if [ "${server%=*}" = "$name" ]; then own=$url:2380; else others+=,$url:2379; fi
done
members=${members#,}

# etcd refuses to change its members until all have been connected for five seconds.
ask() {
  for _ in 1 2 3 4 5; do
    etcdctl --cacert "$folder/authority.crt" --cert "$folder/server.crt" --key "$folder/server.key" --endpoints "${others#,}" "$@" && return
    sleep 3
  done
  echo "$(uname -n) cannot join etcd, which needs a quorum of its present members. Start them, and remove those that are lost (docs/operating/several-servers.md)." >&2
  return 1
}

if [ "$state" = existing ]; then
  # A member that has lost its data has forgotten its votes, and must not return under its former id.
  former=$(ask member list | awk -F ', ' -v url="$own" '$4 == url { print $1 }')
  [ -z "$former" ] || ask member remove "$former"
  members=$(ask member add "$name" --peer-urls "$own" | sed -n 's/^ETCD_INITIAL_CLUSTER="\(.*\)"$/\1/p')
fi
printf 'ETCD_NAME=%s\nETCD_INITIAL_CLUSTER=%s\nETCD_INITIAL_CLUSTER_STATE=%s\n' "$name" "$members" "$state" >"$folder/etcd-members"
# The unit is started once there is a quorum, which the founders reach only together.
if [ "$state" = new ]; then systemctl restart --no-block etcd; else systemctl restart etcd; fi
echo joined
