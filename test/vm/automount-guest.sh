# shellcheck shell=sh
# The guest exports homes to itself, and mounts them by an indirect map.
step 'autofs and NFS'
ip link set lo up
useradd -u 70001 -d /home/ad/ana ana
for server in old new; do
  mount --mkdir -t tmpfs tmpfs /export/$server
  install -d -m 700 -o ana -g ana /export/$server/ana
  echo $server >/export/$server/ana/server
done
mkdir -p /srv/local /etc/auto.master.d
cat >/etc/exports <<'END'
/export/old 127.0.0.1(rw,root_squash,no_subtree_check,fsid=1)
/export/new 127.0.0.1(rw,root_squash,no_subtree_check,fsid=2)
END
printf '[nfsd]\ngrace-time=10\nlease-time=10\n' >/etc/nfs.conf
echo '/home/ad /etc/auto.ad --timeout=2' >/etc/auto.master.d/ad.autofs
cat >/etc/auto.ad <<'END'
local -fstype=bind :/srv/local
* -fstype=nfs4,nobind 127.0.0.1:/export/old/&
END
systemctl start nfs-server autofs
step 'the checks'
/usr/lib/drvs/node/node test/vm/automount-check.mjs
echo ALL PASSED
