#!/bin/bash
# rounds.sh NAME CONTROL WORK: runs `use_NAME` of uses.sh in new folders of WORK, once and then while CONTROL/repeat exists.
# Only afterwards does it describe each round in CONTROL/round-N, so that moves meet the program and not this script.
set -euo pipefail
name=$1 control=$2 work=$3
export PATH=/usr/bin:/bin LC_ALL=C

mkdir -p "$work"/tree/{1..15}
cd "$work"
# Long names fill the pipe of a program that lists them.
printf -v padding %0180d 0
for file in tree/{1..15}/{1..10}; do echo "$file" >"$file-$padding"; done
seq 200000 >numbers

: >"$control/started"
for ((round = 1; ; round++)); do
  mkdir "$round"
  status=0
  env -C "$round" bash /home/uses.sh "$name" >"$round/output" 2>&1 || status=$?
  echo "exit code $status" >>"$round/output"
  [ -e "$control/repeat" ] || break
done

for ((; round > 0; round--)); do
  cd "$work/$round"
  {
    find . -path './result*' -type f -exec md5sum {} + | sort >checksums
    echo "$(wc -l <checksums) files: $(md5sum <checksums)"
    sed "s/-$padding//g" output
  } >"$control/round-$round"
done
