#!/bin/sh
# Runs in the servers' root: Samba as the domain ad.example.org, and sssd as its client. Passwords are Secret-NAME-1.
# $1: the address on which it listens.
set -eu
address=${1:-127.0.0.1}
rm -f /etc/samba/smb.conf
samba-tool domain provision --realm AD.EXAMPLE.ORG --domain AD --host-name dc --host-ip "$address" \
  --server-role dc --dns-backend NONE --adminpass Secret-administrator-1 \
  --option "interfaces = $address" --option 'bind interfaces only = yes' --option 'server services = ldap' \
  --option 'vfs objects = dfs_samba4 acl_xattr xattr_tdb' \
  --option 'tls certfile = /tls/cert' --option 'tls keyfile = /tls/key' --option 'tls cafile = /tls/ca'
for name in drvs AGarcia beto carla; do samba-tool user create "$name" "Secret-$name-1"; done
for group in Physics Optics Lasers; do samba-tool group add "$group"; done
samba-tool group addmembers Physics Optics
samba-tool group addmembers Optics Lasers
samba-tool group addmembers Lasers AGarcia,carla
samba-tool user setprimarygroup carla Lasers

install -m 600 /dev/stdin /etc/sssd/sssd.conf <<END
[sssd]
services = nss
domains = ad.example.org

[domain/ad.example.org]
id_provider = ldap
ldap_uri = ldaps://$address
ldap_tls_cacert = /tls/ca
ldap_schema = ad
ldap_id_mapping = true
ldap_referrals = false
ldap_search_base = dc=ad,dc=example,dc=org
ldap_default_bind_dn = drvs@ad.example.org
ldap_default_authtok = Secret-drvs-1
case_sensitive = false
use_fully_qualified_names = true
override_homedir = /home/ad/%u
default_shell = /bin/bash
END
samba
until LDAPTLS_CACERT=/tls/ca ldapsearch -x -H "ldaps://$address" -s base -b '' dn; do sleep 1; done
sssd -D
