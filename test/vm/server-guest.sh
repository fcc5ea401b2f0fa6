# Runs inside the guest of server-package.mjs.
browse() { curl -sSf --cacert authority.crt -b cookies -c cookies "$@"; }

step 'install'
systemctl start postgresql@15-main
dpkg -i ./*.deb
eventually curl -sf http://localhost:3000/readyz
[ "$(ps -o user:16= -p "$(main_pid drvs-server)")" = drvs-server ]

step 'sign in to the portal over TLS'
curl -sSf http://localhost:3000/api/v1/authority.crt >authority.crt
jq '{name: .user, password}' /var/lib/drvs-server/bootstrap.json | browse --json @- https://node1:3000/api/v1/auth/login >/dev/null
eventually browse https://node1:3000/
printf 'DRVS_URL=https://node1:3000\nDRVS_CA_FILE=/check/authority.crt\n' >>/etc/drvs/cli.conf
drvs login --token "$(jq -r .token /var/lib/drvs-server/bootstrap.json)"

step 'purge stops everything, and keeps data'
dpkg --purge drvs-server
if pgrep -au drvs-server; then exit 1; fi
[ "$(ls /etc/drvs)" = cli.conf ]
[ -s /var/lib/drvs-server/secret ]
[ "$(cd / && runuser -u drvs-server -- psql -Atc 'SELECT name FROM app_user')" = admin ]
step 'ALL PASSED'
