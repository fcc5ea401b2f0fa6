# Runs inside the guest of cgroup-v2.mjs.
dpkg -i ./*.deb
mv data /var/lib/drvs-agent
chown -R drvs-agent: /var/lib/drvs-agent
printf 'DRVS_API_URL=http://127.0.0.1:3000\nDRVS_NODE_NAME=node1\n' >> /etc/drvs/agent.conf
for unit in drvs-agent drvs-containers; do
  install -D -m 644 -t "/etc/systemd/system/$unit.service.d" /usr/share/drvs/without-root.conf
done
systemctl daemon-reload

# The container is limited, below the unit $1.
limited() {
  group=$(find /sys/fs/cgroup -path "*/$1/*/drvms/lab")
  limits=$(cat "$group/cpu.max" "$group/memory.max" "$group/pids.max" | xargs)
  echo "$group: $limits"
  [ "$limits" = '10000 20000 268435456 256' ]
}

# The container outlives `systemctl "$@"` on the agent.
survives() {
  before=$(sort "$group/cgroup.procs")
  systemctl "$@" drvs-agent
  logged 'reattached to running container'
  [ "$(sort "$group/cgroup.procs")" = "$before" ]
  echo "the container survived: systemctl $*"
}

systemctl start drvs-agent
logged 'container started'
limited drvs-containers.service
survives restart
systemctl stop drvs-containers
if pgrep -af container.js; then exit 1; fi

# A scope of the user's own manager instead of the second unit.
sed '/^Requires=/d; s/^KillMode=.*/&\nDelegate=yes/' /lib/systemd/system/drvs-agent.service > /etc/systemd/system/drvs-agent.service
systemctl daemon-reload
systemctl start systemd-logind "user@$(id -u drvs-agent)"
systemctl start drvs-agent
logged 'container started'
limited 'drvs-node1-*.scope'
survives kill --kill-whom=main --signal=KILL
systemctl stop drvs-agent "user@$(id -u drvs-agent)"

# Neither: the limits hold, and the agent says what is missing.
systemctl start drvs-agent
logged 'container started'
limited drvs-agent.service
logged 'no systemd unit of their own'

# A process in the container's group is killed at the memory limit.
if sh -c "echo \$\$ > '$group/cgroup.procs' && exec dd if=/dev/zero of=/dev/null bs=512M count=1"; then exit 1; fi
journalctl -k -o cat | grep 'oom_memcg=.*/drvms/lab'
echo ALL PASSED
