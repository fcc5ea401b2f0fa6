# Runs inside the guest of server-package.mjs.
browse() { curl -sSf --cacert authority.crt -b cookies -c cookies "$@"; }

# One gateway runs, and it responds on the SSH port.
gateway_serves() {
  pid=$(pgrep -u drvs-server -f dist/gateway.js) && [ "$pid" = "$(pgrep -P "$(main_pid drvs-gateway)")" ] &&
    ss -Hltnp 'sport = 2222' | grep -q "pid=$pid," && [ "$(timeout 20 bash -c 'head -c 7 </dev/tcp/127.0.0.1/2222')" = SSH-2.0 ]
}

step 'install'
systemctl start postgresql@15-main
dpkg -i ./*-1_*.deb
eventually curl -sf http://localhost:3000/readyz
[ "$(ps -o user:16= -p "$(main_pid drvs-server)")" = drvs-server ]

step 'sign in to the portal over TLS'
curl -sSf http://localhost:3000/api/v1/authority.crt >authority.crt
jq '{name: .user, password}' /var/lib/drvs-server/bootstrap.json | browse --json @- https://node1:3000/api/v1/auth/login >/dev/null
eventually browse https://node1:3000/
printf 'DRVS_URL=https://node1:3000\nDRVS_CA_FILE=/check/authority.crt\n' >>/etc/drvs/cli.conf
drvs login --token "$(jq -r .token /var/lib/drvs-server/bootstrap.json)"

drvs tenant create physics
drvs backup create --all

step 'a restart of the API leaves the gateway running'
eventually gateway_serves
gateway=$(main_pid drvs-gateway)
systemctl restart drvs-server
eventually curl -sf http://localhost:3000/readyz
eventually gateway_serves
[ "$(main_pid drvs-gateway)" = "$gateway" ]

step 'an upgrade restarts the API and the gateway, and keeps the session'
before=$(main_pid drvs-server)
dpkg -i drvs-server_*-2_*.deb
[ "$(main_pid drvs-server)" != "$before" ]
eventually browse https://node1:3000/api/v1/tenants/physics
[ "$(main_pid drvs-gateway)" != "$gateway" ]
eventually gateway_serves

step 'purge stops everything, and keeps data'
dpkg --purge drvs-server
if pgrep -au drvs-server; then exit 1; fi
[ "$(ls /etc/drvs)" = cli.conf ]
[ -s /var/lib/drvs-server/secret ]
[ "$(cd / && runuser -u drvs-server -- psql -Atc 'SELECT name FROM app_user')" = admin ]

step 'restore from the repository alone, with the same authority'
mv /var/lib/drvs-server/backups /srv/backups
rm -r /var/lib/drvs-server
(cd / && runuser -u postgres -- psql -qc 'DROP DATABASE "drvs-server"' -c 'DROP ROLE "drvs-server"' -c 'DROP ROLE drvs_app')
systemctl mask drvs-server
dpkg -i drvs-server_*-2_*.deb
drvs-server restore /srv/backups
systemctl unmask drvs-server
systemctl enable --now drvs-server
eventually curl -sf http://localhost:3000/readyz
drvs tenant show physics
step 'ALL PASSED'
