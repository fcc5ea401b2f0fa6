# Runs a command in a root of its own, as the first process of new namespaces.
# $1: the slice's folder; $2: the DRVM's folder in the pool; $3: the programs folder; $4: the uid; $5: a tap, or empty; $6: ip
set -eu
slice=$1 pool=$2 programs=$3 uid=$4 tap=$5 ip=$6
shift 6
umask 022
mount -n -t tmpfs -o mode=755,size=100% jail "$slice/root"
cd "$slice/root"
mkdir -p dev/net etc proc sockets pool/home pool/work applications guest ".$programs"
mkdir -m 1777 tmp
show() { mount -n --bind -o "$3,nosuid,nodev" "$1" "$2"; }
for name in usr bin sbin lib lib64; do
  if [ -L "/$name" ]; then cp -d "/$name" .; elif [ -d "/$name" ]; then mkdir "$name" && show "/$name" "$name" ro; fi
done
: >pool/image
show "$programs" ".$programs" ro
show "$slice/guest" guest ro
show "$pool/image" pool/image ro
show "$pool/../../applications" applications ro
show "$pool/home" pool/home rw
show "$pool/work" pool/work rw
show "$slice/sockets" sockets rw
mount -n -t proc -o hidepid=2 proc proc
mknod -m 666 dev/null c 1 3
mknod -m 666 dev/urandom c 1 9
if [ -n "$tap" ]; then
  mknod -m 666 dev/kvm c 10 232
  mknod -m 666 dev/net/tun c 10 200
  "$ip" tuntap add "$tap" mode tap user "$uid"
fi
# In a chroot, it cannot create a user namespace either.
exec chroot . setpriv --reuid="$uid" --regid="$uid" --clear-groups --bounding-set=-all --inh-caps=-all --no-new-privs \
  --pdeathsig KILL -- "$@"
