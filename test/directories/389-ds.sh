#!/bin/sh
# Runs in the servers' root: 389-ds on the ports $1 (plain) and $2 (TLS), with the tree, identifiers and read rights that FreeIPA gives it.
# Passwords are Secret-NAME-1.
set -eu
base=dc=ipa,dc=example,dc=org
people=cn=users,cn=accounts,$base
groups=cn=groups,cn=accounts,$base
cat >/instance.inf <<END
[general]
full_machine_name = localhost
strict_host_checking = False
selinux = False
systemd = False
start = False
[slapd]
instance_name = ipa
port = $1
secure_port = $2
root_password = Secret-manager-1
self_sign_cert = False
[backend-userroot]
suffix = $base
create_suffix_entry = True
END
sed -i 's/^with_systemd.*/with_systemd = 0/' /usr/share/dirsrv/inf/defaults.inf
dscreate from-file /instance.inf
cd /etc/dirsrv/slapd-ipa
sed -i 's/^nsslapd-port:.*/&\nnsslapd-listenhost: 127.0.0.1/' dse.ldif
openssl pkcs12 -export -in /tls/cert -inkey /tls/key -name Server-Cert -passout pass: -out /server.p12
pk12util -i /server.p12 -d . -k pwdfile.txt -W ''
certutil -A -d . -f pwdfile.txt -n root -t CT,, -i /tls/ca
dsctl ipa start
dsconf ipa config replace nsslapd-security=on nsslapd-securePort="$2" nsslapd-securelistenhost=127.0.0.1 \
  passwordLockout=on passwordMaxFailure=3
dsconf ipa plugin memberof enable
dsconf ipa schema attributetypes add ipaUniqueID --oid 2.16.840.1.113730.3.8.3.1 --syntax 1.3.6.1.4.1.1466.115.121.1.15
dsconf ipa schema attributetypes add krbPrincipalName --oid 2.16.840.1.113719.1.301.4.1.1 --syntax 1.3.6.1.4.1.1466.115.121.1.26
dsctl ipa restart

container() { printf 'dn: %s\nobjectClass: nsContainer\n\n' "$@"; }
account() { printf 'dn: uid=%s,%s\nobjectClass: account\nobjectClass: extensibleObject\n' "$1" "$2"; }
group() { printf 'dn: cn=%s,%s\nobjectClass: groupOfNames\nobjectClass: nsMemberOf\nmember: %s\n\n' "$1" "$groups" "$2"; }
{
  container "cn=accounts,$base" "$people" "$groups" "cn=compat,$base" "cn=users,cn=compat,$base"
  for name in drvs dora eva fran; do
    account "$name" "$people"
    printf 'userPassword: Secret-%s-1\nipaUniqueID: %s\nkrbPrincipalName: %s@IPA.EXAMPLE.ORG\n\n' \
      "$name" "$(cat /proc/sys/kernel/random/uuid)" "$name"
    account "$name" "cn=users,cn=compat,$base"
    echo
  done
  group optics "$(printf 'uid=%s,%s\nmember: ' dora "$people" eva "$people")uid=fran,$people"
  group physics "cn=optics,$groups"
  cat <<END
dn: $base
changetype: modify
replace: aci
aci: (targetattr="objectClass || cn || uid || displayName")(version 3.0; acl "anyone"; allow (read, search) userdn="ldap:///anyone";)
aci: (targetattr="mail || member || memberOf || ipaUniqueID || krbPrincipalName || nsAccountLock")(version 3.0; acl "bound"; allow (read, search) userdn="ldap:///all";)
END
} | ldapmodify -a -Y EXTERNAL -H ldapi://%2frun%2fslapd-ipa.socket
