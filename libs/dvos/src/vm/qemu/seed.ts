/** The text files of a guest's NoCloud disk. cloud-init grows the root file system, and starts native/vm/setup.sh. */

import { guestName, taskAddress } from '@drvs/contracts';
import { DNS_ADDRESS, ROUTER_ADDRESS, TASK_MTU, taskMac } from '../../host/network/addresses.js';
import { lanMac } from './command-line.js';

const RUN_SETUP =
  'mkdir -p /run/drvs-seed && mount -r -t vfat LABEL=CIDATA /run/drvs-seed && sh /run/drvs-seed/setup';

export function seedFiles(number: number, guests: number): Record<string, string> {
  const name = guestName(number);
  const address = `${taskAddress(number)}/16`;
  const settings = {
    NAME: name,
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
    'meta-data': JSON.stringify({ 'instance-id': `drvs-${name}`, 'local-hostname': name }),
    'user-data': `#cloud-config\n${JSON.stringify({ users: [{ name: 'user' }], manage_etc_hosts: false, bootcmd: [RUN_SETUP] })}\n`,
    'network-config': JSON.stringify({ version: 2, ethernets: { eth0 } }),
  };
}
