# Precedes each script that runs inside a guest.
set -eu
trap '[ $? = 0 ] || journalctl --no-pager -o cat -n 40 -u "drvs*" | cut -c1-400' EXIT
step() { echo "== $(cut -d. -f1 /proc/uptime) s: $*"; }
eventually() {
  for _ in $(seq 150); do
    if "$@" >/dev/null 2>&1; then return; fi
    sleep 2
  done
  "$@"
}
main_pid() { systemctl show -P MainPID "$1"; }
has_logged() { journalctl -q -o cat "_PID=$(main_pid drvs-agent)" | grep -q "$1"; }
# Waits until the present agent has logged $1.
logged() { eventually has_logged "$1"; }
step "Linux $(uname -r), $(systemctl --version | head -1), $(stat -fc %T /sys/fs/cgroup)"
