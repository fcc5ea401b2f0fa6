# Runs inside the guest of cgroup-v2.mjs.
set -eu
trap '[ $? = 0 ] || journalctl --no-pager -n 40' EXIT
echo "Linux $(uname -r), $(systemctl --version | head -1)"
useradd drvs
chown -R drvs: /var/lib/drvs
chmod -R a+rX /opt/drvs
mkdir -p /etc/drvs
printf 'DRVS_API_URL=http://127.0.0.1:3000\nDRVS_NODE_NAME=node1\n' > /etc/drvs/agent.env

# Waits until the present agent has logged $1.
logged() {
  for _ in $(seq 60); do
    journalctl -q -o cat "_PID=$(systemctl show -P MainPID drvs-agent)" | grep -q "$1" && return
    sleep 2
  done
  return 1
}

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
  logged 'taken up again'
  [ "$(sort "$group/cgroup.procs")" = "$before" ]
  echo "the container survived: systemctl $*"
}

systemctl start drvs-agent
logged 'container started'
limited drvs-containers.service
survives restart
systemctl stop drvs-containers

# A scope of the user's own manager instead of the second unit.
sed -i '/^Requires=/d; s/^KillMode=.*/&\nDelegate=yes/' /etc/systemd/system/drvs-agent.service
systemctl daemon-reload
systemctl start systemd-logind "user@$(id -u drvs)"
systemctl start drvs-agent
logged 'container started'
limited 'drvs-node1-*.scope'
survives kill --kill-whom=main --signal=KILL
systemctl stop drvs-agent "user@$(id -u drvs)"

# Neither: the limits hold, and the agent says what is missing.
systemctl start drvs-agent
logged 'container started'
limited drvs-agent.service
logged 'no systemd unit of their own'
echo ALL PASSED
