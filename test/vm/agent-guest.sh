# Runs inside the guest of agent-package.mjs, which creates the DRVM `lab` and its program once the node has joined.
api() { curl -sSf -H "Authorization: Bearer $(cat api-token)" "http://10.0.2.100:3000/api/v1/$1"; }
stat_of() { sed -n "s/^$1 //p" "$group/cpu.stat"; }
limits() { cat "$group/cpu.max" "$group/memory.max" "$group/pids.max" | xargs; }
program() { api drvms/lab/processes | jq -r '.. | objects | select(.pid == 1 and .state == "running") | .startedAt' | grep .; }
# A new agent has the same container, with its limits and its program.
survived() {
  [ "$(main_pid drvs-agent)" != "$agent" ]
  logged 'connected to the API'
  eventually program
  [ "$(program) $(sort "$group/cgroup.procs")" = "$before" ]
  [ "$(limits)" = '8000 20000 268435456 256' ]
  agent=$(main_pid drvs-agent)
}
udevadm settle
device=$(ls /sys/class/net | grep -v '^lo$')
ip address add 10.0.2.15/24 dev "$device"
ip link set "$device" up

step 'install and join'
dpkg -i drvs-agent_*-1_*.deb
[ "$(systemctl is-enabled drvs-agent)" = disabled ]
sh join-line
[ "$(systemctl is-enabled drvs-agent)" = enabled ]
grep -x DRVS_HOST=10.0.2.15 /etc/drvs/agent.conf
agent=$(main_pid drvs-agent)

step 'limits hold'
eventually program
group=$(echo /sys/fs/cgroup/drvs/*/drvms/*/)
before="$(program) $(sort "$group/cgroup.procs")"
used=$(stat_of usage_usec) began=$(date +%s%6N)
sleep 10
share=$((($(stat_of usage_usec) - used) * 100 / ($(date +%s%6N) - began)))
echo "cpu.max, memory.max, pids.max: $(limits); a busy loop gets $share % of a CPU; throttled $(stat_of nr_throttled) times"
[ "$share" -ge 10 ]
[ "$share" -le 46 ]

step "restart the agent's unit"
systemctl restart drvs-agent
survived

step 'upgrade'
old=$(readlink /var/lib/drvs-agent-releases/current)
dpkg -i drvs-agent_*-2_*.deb
survived
[ "$(readlink /var/lib/drvs-agent-releases/current)" != "$old" ]

step 'an upgrade with a wrong setting leaves the agent running, and the files of the container'
echo DRVS_OFER_CPU=1 >>/etc/drvs/agent.conf
dpkg -i drvs-agent_*-2_*.deb 2>&1 | grep 'agent.conf:[0-9]*: there is no setting "DRVS_OFER_CPU"'
[ "$(main_pid drvs-agent)" = "$agent" ]
[ -e "$old/apps/node-agent/dist/container.js" ]

step 'purge stops everything, and keeps data'
dpkg --purge drvs-agent
if pgrep -af /usr/lib/drvs/; then exit 1; fi
[ ! -e /etc/drvs ]
[ ! -e /var/lib/drvs-agent-releases ]

step 'install again, and join with the same line'
dpkg -i drvs-agent_*-2_*.deb
sh join-line
eventually api 'drvms/lab/files/content?path=/home/note'
[ "$(api 'drvms/lab/files/content?path=/home/note')" = kept ]
step 'ALL PASSED'
