# shellcheck shell=sh
# Builds server.ova in the current folder: Debian with UEFI, a web server, an echo server and a shell on a port, and without cloud-init.
# Like Debian 12's installer, it writes no fallback boot loader. Like Windows, it ignores the MTU that DHCP gives.
# $1: mmdebstrap; $2: qemu-img; $3: a Debian mirror
set -eu
umask 022
mkdir -p root/etc/initramfs-tools/conf.d
printf 'MODULES=list\nRESUME=none\nFSTYPE=ext4\n' >root/etc/initramfs-tools/conf.d/server
printf '%s\n' ext4 crc32c_generic ahci sd_mod ata_piix virtio_pci virtio_blk >root/etc/initramfs-tools/modules
"$1" --quiet --skip=check/empty --variant=minbase \
  --dpkgopt='path-exclude=/lib/modules/*/kernel/sound/*' \
  --dpkgopt='path-exclude=/lib/modules/*/kernel/drivers/gpu/*' \
  --dpkgopt='path-exclude=/lib/modules/*/kernel/drivers/media/*' \
  --dpkgopt='path-exclude=/lib/modules/*/kernel/drivers/net/wireless/*' \
  --include=linux-image-amd64,zstd,grub-efi-amd64-bin,systemd-sysv,dbus,udev,fdisk,mtools,busybox bookworm root "deb $3 bookworm main"

echo 'LABEL=server / ext4 errors=remount-ro 0 1' >root/etc/fstab
echo server >root/etc/hostname
echo root:secret | chroot root chpasswd
printf '[Match]\nType=ether\n[Network]\nDHCP=ipv4\n' >root/etc/systemd/network/all.network
printf '[Service]\nExecStart=/bin/busybox httpd -f -h /srv\n[Install]\nWantedBy=multi-user.target\n' >root/etc/systemd/system/web.service
echo welcome >root/srv/index.html
seq 200000 >root/srv/numbers
serve() {
  printf '[Socket]\nListenStream=%s\nAccept=yes\n[Install]\nWantedBy=sockets.target\n' "$2" >"root/etc/systemd/system/$1.socket"
  printf '[Service]\nExecStart=%s\nStandardInput=socket\n' "$3" >"root/etc/systemd/system/$1@.service"
}
serve echo 7 '/bin/sh -c "echo ready; cat"'
serve shell 23 /bin/sh
chroot root systemctl --quiet enable systemd-networkd web echo.socket shell.socket
chroot root sh -e <<'END'
printf '%s\n' 'search --label --set=root server' 'linux /vmlinuz root=LABEL=server cryptomgr.notests quiet' 'initrd /initrd.img' boot >/tmp/grub.cfg
grub-mkimage -O x86_64-efi -p /EFI/debian -c /tmp/grub.cfg -o /tmp/grubx64.efi part_gpt ext2 search linux boot efi_gop
truncate -s 1G /disk.raw
printf 'label: gpt\n2048,16M,U\n,,L\n' | sfdisk -q /disk.raw
mformat -i /disk.raw@@1M -T 32768 -h 64 -s 32
mmd -i /disk.raw@@1M ::EFI ::EFI/debian
mcopy -i /disk.raw@@1M /tmp/grubx64.efi ::EFI/debian
END
mv root/disk.raw .
mke2fs -q -F -t ext4 -L server -E offset=$((17 << 20)),nodiscard -d root disk.raw 1000M
"$2" convert -f raw -O vmdk -o subformat=streamOptimized disk.raw 'server disk1.vmdk'
cat >server.ovf <<'END'
<?xml version="1.0" encoding="UTF-8"?>
<Envelope xmlns="http://schemas.dmtf.org/ovf/envelope/1" xmlns:ovf="http://schemas.dmtf.org/ovf/envelope/1" xmlns:vmw="http://www.vmware.com/schema/ovf">
  <References><File ovf:id="file1" ovf:href="server%20disk1.vmdk"/></References>
  <DiskSection><Disk ovf:diskId="disk1" ovf:fileRef="file1" ovf:capacity="1073741824"/></DiskSection>
  <VirtualSystem ovf:id="server">
    <VirtualHardwareSection><vmw:Config ovf:required="false" vmw:key="firmware" vmw:value="efi"/></VirtualHardwareSection>
  </VirtualSystem>
</Envelope>
END
sha256sum --tag server.ovf ./*.vmdk | sed 's|(\./|(|' >server.mf
tar --format=ustar -cf server.ova server.ovf server.mf 'server disk1.vmdk'
rm -rf --one-file-system root disk.raw ./*.vmdk
