# Builds the default image of guests from Debian's packages, in the current folder.
# $1: mmdebstrap; $2: qemu-img; $3: a Debian mirror; $4: further packages, with commas; $5: the security archive, or empty
set -eu
umask 022
packages=linux-image-cloud-amd64,initramfs-tools,zstd,grub-pc-bin,systemd-sysv,dbus,udev,e2fsprogs,fdisk,sudo,procps
packages=$packages,iproute2,iputils-ping,netbase,ca-certificates,curl,rsync,less,nano
packages=$packages,systemd-timesyncd,python3-apt,cloud-init${4:+,$4}

mkdir -p root/etc/initramfs-tools/conf.d root/etc/systemd/system-generators root/boot/grub
printf 'MODULES=list\nRESUME=none\nFSTYPE=ext4\n' >root/etc/initramfs-tools/conf.d/drvs
printf 'virtio_pci\nvirtio_blk\n' >root/etc/initramfs-tools/modules
"$1" --quiet --skip=check/empty --variant=minbase --include="$packages" bookworm root "deb $3 bookworm main" \
  ${5:+"deb $5 bookworm-security main"}
cp root/etc/apt/sources.list sources

echo '/dev/vda1 / ext4 discard,errors=remount-ro 0 1' >root/etc/fstab
: >root/etc/hosts
: >root/etc/resolv.conf
: >root/etc/machine-id
cat >root/etc/systemd/system/drvs-setup.service <<'END'
[Unit]
Description=Grow the root file system and run the script of the seed disk
Before=serial-getty@ttyS0.service getty@tty1.service ssh.service
After=cloud-init.service
[Service]
Type=oneshot
ExecStart=-/bin/sh -c 'cd /sys/block/vda; [ $(cat size) = $(($(cat vda1/size) + 2048)) ] && exit; \
  echo ,+ | sfdisk -q --no-reread --no-tell-kernel -N 1 /dev/vda; partx -u /dev/vda; resize2fs /dev/vda1'
ExecStart=/bin/sh -c '[ -e /run/drvs-seed/setup ] || mount --mkdir -r -t vfat /dev/vdb1 /run/drvs-seed; sh /run/drvs-seed/setup'
[Install]
WantedBy=multi-user.target
END
for console in serial-getty@ttyS0:xterm-256color getty@tty1:linux; do
  folder=root/etc/systemd/system/${console%:*}.service.d
  mkdir "$folder"
  printf '[Service]\nExecStart=\nExecStart=-/sbin/agetty --autologin user --noclear - %s\n' "${console#*:}" >"$folder/drvs.conf"
done
# cloud-init doubles the time of a boot, so it runs only in a guest that has user data.
cat >root/etc/systemd/system-generators/cloud-init-generator <<'END'
#!/bin/sh
read -r serial </sys/class/dmi/id/product_serial
[ "$serial" != ds=nocloud ] || exec /lib/systemd/system-generators/cloud-init-generator "$@"
END
chmod 755 root/etc/systemd/system-generators/cloud-init-generator
cat >root/etc/cloud/cloud.cfg.d/99-drvs.cfg <<'END'
datasource_list: [NoCloud, None]
network: {config: disabled}
apt: {preserve_sources_list: true}
locale: C.UTF-8
END
printf 'NTP=198.18.0.1\nConnectionRetrySec=5\n' >>root/etc/systemd/timesyncd.conf
chroot root systemctl --quiet enable drvs-setup
# Under emulation, each takes seconds of every boot.
chroot root systemctl --quiet mask getty-static apt-daily.timer apt-daily-upgrade.timer e2scrub_reap \
  modprobe@ systemd-binfmt dev-hugepages.mount
cat >root/boot/grub/grub.cfg <<'END'
linux /vmlinuz root=/dev/vda1 console=tty0 console=ttyS0 net.ifnames=0 cryptomgr.notests modprobe.blacklist=ata_piix,ata_generic quiet
initrd /initrd.img
boot
END

# GRUB's boot sector expects the core image in the sectors that follow it.
chroot root grub-mkimage -O i386-pc -p '(hd0,msdos1)/boot/grub' biosdisk part_msdos ext2 normal linux >core.img
cat root/usr/lib/grub/i386-pc/boot.img core.img >root/disk.raw
truncate -s 900M root/disk.raw
printf 'label: dos\n2048,,L,*\n' | chroot root sfdisk -q --wipe never /disk.raw
mv root/disk.raw .
mke2fs -q -F -t ext4 -E offset=1048576,nodiscard -d root disk.raw 899M
"$2" convert -f raw -O qcow2 disk.raw image.qcow2
rm -rf --one-file-system root disk.raw core.img
