#!/bin/sh
# Stops programs in their blocked transfers, with the library and drvs-thaw built as for arm64. It needs a mount namespace of its own.
# $1: libs/dvos/native; $2: test/e2e/programs/moves
set -eu
native=$1 guests=$2
mount -t tmpfs tmpfs /dev
mkdir /dev/.drvs /dev/pts
mount -t devpts devpts /dev/pts
ln -s pts/ptmx /dev/ptmx
mknod /dev/null c 1 3
mknod /dev/urandom c 1 9
cd /dev/.drvs
cc -DAS_ARM64 -DFOR_MUSL -O2 -shared -fPIC -fvisibility=hidden -nostdlib -ffreestanding -fno-stack-protector \
  -Wl,-z,noseparate-code,-z,norelro,-Bsymbolic "$native"/identity/*.c -o identity.so
cc -DAS_ARM64 "$native/host/thaw.c" "$native/host/waits.c" "$native/host/identity-table.c" "$native/host/stopped-task.c" -o thaw
for run in static-calls partial-calls fortified random-pread random-preadv; do
  case $run in
    fortified) cc -pthread -O2 -D_FORTIFY_SOURCE=2 "$guests/partial-calls.c" ;;
    random-*) cc -pthread "$guests/unusual-calls.c" ;;
    *) cc -pthread "$guests/$run.c" ;;
  esac
  rm -f ready go
  LD_PRELOAD=$PWD/identity.so ./a.out "$run" &
  until [ -e ready ]; do
    kill -0 $!
    sleep 0.1
  done
  for _ in 1 2 3; do
    ls "/proc/$!/task" >threads
    ./thaw threads threads ''
    sleep 0.1
  done
  : >go
  wait $!
done
