/** The text files of a guest's NoCloud disk. cloud-init grows the root file system, and starts native/vm/setup.sh. */

import { guestName, taskAddress, type VmSpec } from '@drvs/contracts';
import { DNS_ADDRESS, ROUTER_ADDRESS, TASK_MTU, taskMac } from '../../host/network/addresses.js';
import { lanMac } from './command-line.js';

const RUN_SETUP =
  'mkdir -p /run/drvs-seed && mount -r -t vfat LABEL=CIDATA /run/drvs-seed && sh /run/drvs-seed/setup';

/**
 * OVMF's shell runs this when nothing boots. An imported disk comes without the UEFI variables that named its boot loader,
 * and many have none at the fallback path. `addp` names only the partition, so the entry holds with other hardware too.
 */
const FIND_BOOT_LOADER = String.raw`@echo -off
for %d in fs0 fs1 fs2 fs3
  for %n in shimx64.efi grubx64.efi systemd-bootx64.efi Boot\bootmgfw.efi loader.efi
    for %v in debian ubuntu redhat rocky almalinux centos fedora opensuse sles proxmox arch grub systemd Microsoft freebsd
      if exist %d:\EFI\%v\%n then
        bcfg boot addp 0 %d:\EFI\%v\%n %v
        %d:\EFI\%v\%n
      endif
    endfor
  endfor
endfor
echo "No UEFI boot loader was found on the disk. If it was made for BIOS, change the guest's firmware."
`.replaceAll('\n', '\r\n');

/** Each part stands alone, so that a user's `bootcmd` or `users` cannot displace the set-up. */
function userDataWith(given: string | undefined): string {
  const config = (more: object): string =>
    `#cloud-config\n${JSON.stringify({ users: [{ name: 'user' }], manage_etc_hosts: false, ...more })}\n`;
  if (!given) return config({ bootcmd: [RUN_SETUP] });
  const part = (type: string, text: string): string =>
    `--drvs\nContent-Type: text/${type}; charset=utf-8\nContent-Transfer-Encoding: base64\n\n${Buffer.from(text).toString('base64')}\n`;
  return [
    'Content-Type: multipart/mixed; boundary=drvs\nMIME-Version: 1.0\n\n',
    part('cloud-boothook', `#!/bin/sh\n${RUN_SETUP}\n`),
    part('cloud-config', config({})),
    part(given.startsWith('#!') ? 'x-shellscript' : 'cloud-config', given),
    '--drvs--\n',
  ].join('');
}

/** @param identity of the guest's disk; one that 0.3.0 created has none */
export function seedFiles(
  number: number,
  { guests, userData }: VmSpec,
  identity?: string,
): Record<string, string> {
  const name = guestName(number);
  const address = `${taskAddress(number)}/16`;
  const settings = {
    NAME: name,
    IDENTITY: identity ?? '',
    ADDRESS: address,
    MAC: taskMac(number),
    MTU: TASK_MTU,
    ROUTER: ROUTER_ADDRESS,
    DNS: DNS_ADDRESS,
    LAN_MAC: lanMac(number),
    // Reserved for documentation (RFC 5737).
    LAN_ADDRESS: `192.0.2.${number}/24`,
  };
  const eth0 = {
    match: { macaddress: settings.MAC },
    addresses: [address],
    gateway4: ROUTER_ADDRESS,
    mtu: TASK_MTU,
    nameservers: { addresses: [DNS_ADDRESS] },
  };
  const hosts = Array.from({ length: guests }, (_, nth) => `${taskAddress(nth + 1)} ${guestName(nth + 1)}\n`);
  return {
    settings: Object.entries(settings)
      .map(([key, value]) => `${key}=${value}\n`)
      .join(''),
    hosts: `127.0.0.1 localhost\n${hosts.join('')}`,
    'meta-data': JSON.stringify({ 'instance-id': `drvs-${identity ?? name}`, 'local-hostname': name }),
    'user-data': userDataWith(userData),
    'startup.nsh': FIND_BOOT_LOADER,
    'network-config': JSON.stringify({ version: 2, ethernets: { eth0 } }),
  };
}
