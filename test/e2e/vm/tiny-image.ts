// Under emulation, systemd takes most of a boot.
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { hostEnvironment, program } from '../../../libs/dvos/src/host/programs.js';
import { buildDebianImage } from '../../../libs/dvos/src/vm/host/pool-images.js';
import { stack } from './site.js';

const FILES = {
  'grub.cfg':
    'linux /vmlinuz root=/dev/vda1 rw console=ttyS0 quiet cryptomgr.notests fsck.mode=skip init=/bin/sh -- /rc\ninitrd /initrd.img\nboot\n',
  rc: `mount -r -t vfat /dev/vd[b-z]1 /mnt; sh /mnt/setup; modprobe -a button evdev
button=$(grep -l 'Power Button' /sys/class/input/event*/device/name | cut -d/ -f5); head -c 24 /dev/input/$button >/dev/null
sh /home/at-shutdown; sync; echo o >/proc/sysrq-trigger; sleep infinity\n`,
  edits: 'write rc rc\ncd /boot/grub\nrm grub.cfg\nwrite grub.cfg grub.cfg\n',
};
const BUILD = `"$0" convert -O raw "$1" tiny; debugfs -w -f edits 'tiny?offset=1048576' 2>&1
mkdir -p -m 700 "$2"; "$0" convert -O qcow2 tiny "$2/default.qcow2"; rm tiny`;

/** Makes the pool's default image one whose init is a script. At ACPI's power button it runs `/home/at-shutdown`. */
export async function installTinyImage({ data } = stack) {
  const cwd = dirname(data);
  for (const [name, text] of Object.entries(FILES)) writeFileSync(join(cwd, name), text);
  const args = [await program('qemu-img'), await buildDebianImage(), `${data}/pool/images`];
  execFileSync('sh', ['-ec', BUILD, ...args], { cwd, env: hostEnvironment() });
}
