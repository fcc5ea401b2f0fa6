#!/bin/sh
# issue-certificate.sh SERVERS_FOLDER ADDRESS
# Issues the certificate with which etcd, Patroni and PostgreSQL of this server accept and make connections.
set -eu
cd "$1"
if [ -e server.crt ]; then
  openssl verify -CAfile authority.crt -verify_ip "$2" server.crt >/dev/null 2>&1 && exit
  echo "$1/server.crt of $(uname -n) is not for $2. Give the server its former address, or replace it (docs/operating/several-servers.md)." >&2
  exit 1
fi
groupadd --system --force drvs-database
for user in etcd postgres; do usermod --append --groups drvs-database $user; done
umask 077
openssl x509 -in authority.pem -out authority.crt
# The API reaches every PostgreSQL through the HAProxy on its own loopback address.
openssl req -x509 -CA authority.pem -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -days 36500 -subj "/CN=$2" \
  -addext basicConstraints=critical,CA:false -addext extendedKeyUsage=serverAuth,clientAuth \
  -addext "subjectAltName=IP:$2,IP:127.0.0.1,DNS:localhost" -keyout server.key -out server.crt.new
chgrp drvs-database server.key
chmod 640 server.key
chmod 644 authority.crt server.crt.new
sync authority.crt server.key server.crt.new
mv server.crt.new server.crt
echo issued
