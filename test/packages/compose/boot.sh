#!/bin/sh
# The first process of a Docker host, in new namespaces (docker-host.ts). It ends when its standard input closes.
# $1: a system with Docker, which stays unchanged; $2: an empty folder for the host's changes; $3: its /var/lib/docker;
# $4: its /mnt, which it shares with other hosts
set -eu
hierarchies=$(grep -E '^\S+ /sys/fs/cgroup\S* cgroup2? ' /proc/mounts)
cd "$2"
mkdir upper work root
mount -t overlay overlay -o "lowerdir=$1,upperdir=$2/upper,workdir=$2/work" root
cd root
mkdir -p var/lib/docker old
mount --bind "$3" var/lib/docker
mount --bind "$4" mnt
mount -t proc proc proc
mount -t sysfs sysfs sys
mount -t tmpfs tmpfs run
# Only the devices that mmdebstrap made, so that a privileged container sees no disk.
mount -t tmpfs -o mode=755 tmpfs dev
cp -a "$1/dev/." dev
mount -t devpts -o newinstance,ptmxmode=666 devpts dev/pts
mount -t tmpfs tmpfs sys/fs/cgroup
echo "$hierarchies" | while read -r source path type options _; do
  mkdir -p ".$path"
  mount -t "$type" -o "$options" "$source" ".$path"
done
pivot_root . old
umount --lazy /old
mount --make-rshared /
ip link set lo up

# Under cgroup v2, a group that has processes cannot pass controllers to its children.
if [ -e /sys/fs/cgroup/cgroup.controllers ]; then
  mkdir /sys/fs/cgroup/init
  echo $$ > /sys/fs/cgroup/init/cgroup.procs
fi
dockerd > /var/log/docker.log 2>&1 &
echo booted
read -r _ || :
kill $!
wait $!
