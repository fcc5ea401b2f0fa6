/** QEMU's arguments. Paths are those inside a jail. Each device has a fixed address, so that a migration finds it again. */

import { type ApplicationName, guestName } from '@drvs/contracts';
import { taskDevice, taskMac } from '../../host/network/addresses.js';
import { forwardedSocket } from '../protocol.js';
import {
  type GuestRecord,
  type Instance,
  type Jail,
  type MemoryCopy,
  type MemoryShare,
  mainSocket,
} from '../record.js';

export const MACHINE_TYPE = 'pc-i440fx-7.2';
const SANDBOX = 'on,obsolete=deny,elevateprivileges=deny,spawn=deny,resourcecontrol=deny';
const PCI = { disk: 2, seed: 3, network: 4, lan: 5, agent: 6, random: 7, applications: 8, shares: 16 };

export const diskPath = (number: number): string => `/pool/home/${guestName(number)}.qcow2`;
export const seedPath = (number: number): string => `/pool/work/seed${number}`;
export const lanMac = (number: number): string => taskMac(number).replace('02:00', '02:01');

const option = (name: string, value: object): string[] => [`-${name}`, JSON.stringify(value)];
const pciDevice = (driver: string, slot: number, more: object = {}): object => ({
  driver: `virtio-${driver}-pci`,
  addr: slot.toString(16),
  ...more,
});
/** An error pauses the guest, and the request is repeated when it continues. */
const blockDevice = (drive: string, slot: number, more: object = {}): object =>
  pciDevice('blk', slot, {
    id: `${drive}-device`,
    drive,
    serial: `drvs-${drive}`,
    werror: 'stop',
    rerror: 'stop',
    ...more,
  });

export const qcow2Node = (name: string, filename: string, direct: boolean): object => ({
  'node-name': name,
  driver: 'qcow2',
  discard: 'unmap',
  cache: { direct },
  file: { driver: 'file', filename },
});

/** A lost copy keeps its place as a node that fails every request. */
export const copyNode = (copy: MemoryCopy, sizeMiB: number): object => ({
  'node-name': copy.name,
  discard: 'unmap',
  ...(copy.isLost
    ? {
        driver: 'blkdebug',
        image: { driver: 'null-co', size: sizeMiB * 2 ** 20 },
        'inject-error': [{ event: 'none' }],
      }
    : {
        driver: 'nbd',
        export: 'memory',
        server: { type: 'unix', path: `/sockets/${forwardedSocket(mainSocket(copy))}` },
      }),
});

export const applicationDisk = (name: ApplicationName, nth: number): { node: object; device: object } => ({
  node: {
    'node-name': name,
    driver: 'file',
    'read-only': true,
    locking: 'off',
    filename: `/applications/${name}.img`,
  },
  device: blockDevice(name, PCI.applications + nth),
});

function shareArguments({ sizeMiB, copies }: MemoryShare, nth: number): string[] {
  const name = `memory-${nth}`;
  return [
    ...copies.flatMap((copy) => option('blockdev', copyNode(copy, sizeMiB))),
    ...option('blockdev', {
      'node-name': name,
      driver: 'quorum',
      'vote-threshold': 1,
      'read-pattern': 'fifo',
      children: copies.map((copy) => copy.name),
    }),
    ...option('device', blockDevice(name, PCI.shares + nth)),
  ];
}

export function guestCommand(
  { number, model }: GuestRecord,
  instance: Instance,
  hasLan: boolean,
  disk = diskPath(number),
): string[] {
  const { qemu, accelerator, cpus, memoryMiB, isDirect, shares, applications } = instance;
  const socket = (kind: string): string => `/sockets/${qemu.name}.${kind}`;
  const nic = (netdev: 'network' | 'lan', mac: string): string[] =>
    option('device', pciDevice('net', PCI[netdev], { netdev, mac, romfile: '' }));
  return [
    'qemu',
    ...`-S -nodefaults -no-user-config -no-shutdown -display none -sandbox ${SANDBOX} -smp ${cpus}`.split(
      ' ',
    ),
    ...[
      '-machine',
      `${model!.machine},graphics=off,dump-guest-core=off,mem-merge=off`,
      '-cpu',
      `${model!.cpu},enforce`,
    ],
    // A precaution: with a multiple of 256 KiB, QEMU 7.2 tracks dirty pages by a shortcut that may miss emulated writes.
    ...(accelerator === 'kvm'
      ? ['-accel', 'kvm', '-m', `${memoryMiB}M`]
      : ['-accel', 'tcg,tb-size=64', '-m', `${memoryMiB * 1024 - 8}K`]),
    ...['agent', 'serial', 'main'].flatMap((id) => [
      '-chardev',
      `socket,id=${id},path=${socket(id)},server=on,wait=off`,
    ]),
    ...['-mon', 'chardev=main,mode=control', '-serial', 'chardev:serial'],
    ...option('blockdev', qcow2Node('disk', disk, isDirect)),
    ...option('device', blockDevice('disk', PCI.disk, { bootindex: 0 })),
    ...option('blockdev', {
      'node-name': 'seed',
      driver: 'vvfat',
      dir: seedPath(number),
      label: 'CIDATA',
      'read-only': true,
    }),
    ...option('device', blockDevice('seed', PCI.seed)),
    ...[
      '-netdev',
      `tap,id=network,ifname=${taskDevice(number)},script=no,downscript=no`,
      ...nic('network', taskMac(number)),
    ],
    ...(hasLan
      ? [
          '-netdev',
          `stream,id=lan,server=on,addr.type=unix,addr.path=${socket('lan')}`,
          ...nic('lan', lanMac(number)),
        ]
      : []),
    ...option('device', pciDevice('serial', PCI.agent, { max_ports: 2 })),
    ...option('device', { driver: 'virtserialport', chardev: 'agent', name: 'drvs' }),
    ...option('device', pciDevice('rng', PCI.random)),
    ...applications
      .map(applicationDisk)
      .flatMap(({ node, device }) => [...option('blockdev', node), ...option('device', device)]),
    ...shares.flatMap(shareArguments),
  ];
}

/** Its file is in the jail's own tmpfs. The socket gets its name once the export is ready. */
export function lenderCommand(jail: Jail, sizeMiB: number): string[] {
  const script = `truncate -s "$1" /tmp/memory
(until [ -e /tmp/pid ]; do sleep 0.02; done; mv "$2.state" "$2.main") &
exec qemu-storage-daemon --blockdev file,node-name=memory,filename=/tmp/memory,discard=unmap --pidfile /tmp/pid \
  --nbd-server "addr.type=unix,addr.path=$2.state" --export nbd,id=memory,node-name=memory,writable=on`;
  return ['sh', '-ec', script, 'sh', `${sizeMiB}M`, `/sockets/${jail.name}`];
}
