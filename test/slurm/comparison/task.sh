#!/bin/bash
# task LABEL [COMMANDS]
# Records its variables in the folder of its case, and runs the commands. A job script that sources it gets the functions too.
PATH=${PATH:-/usr/bin:/bin}
here=${BASH_SOURCE%/*}
rank=${SLURM_PROCID:-0}

# Waits for files of the case. One that never comes shows in the output.
await() {
  local name tries=300
  for name; do
    until [ -e "$here/$name" ] || { [ ! -e "$here/.paused" ] && ((tries-- < 0)); }; do sleep 0.1; done 2>/dev/null
    [ -e "$here/$name" ] || echo "no $name"
  done
}
mark() { : >"$here/$1"; }

# Creates .NAME and waits. At SIGTERM it creates NAME, as a program would save its work.
linger() {
  name=$1
  trap 'mark "$name"; exit 1' TERM
  sleep 600 &
  mark ".$name"
  wait
  sleep 10
}

# Where the test drains nodes, a case waits here once until its job has moved.
pause() {
  if [ -e "$here/../drained" ] && mkdir "$here/.once" 2>/dev/null; then
    echo "$SLURM_JOB_ID" >"$here/.paused"
    while [ -e "$here/.paused" ]; do sleep 0.5; done
  fi
}

umask >"$here/.probe $1 $SLURM_JOB_ID ${SLURM_RESTART_COUNT:-0} $rank"
env >>"$here/.probe $1 $SLURM_JOB_ID ${SLURM_RESTART_COUNT:-0} $rank"
eval "${2:-}"
