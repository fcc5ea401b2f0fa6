/** QEMU's arguments. Paths are those inside a jail. Each device has a fixed address, so that a migration finds it again. */

import { type ApplicationName } from '@drvs/contracts';
import { taskDevice, taskMac } from '../../host/network/addresses.js';
import { guestStem } from '../disks/disk-set.js';
import { forwardedSocket } from '../protocol.js';
import {
  type GuestRecord,
  type Instance,
  type Jail,
  type MemoryCopy,
  type MemoryShare,
  mainSocket,
} from '../record.js';

const SANDBOX = 'on,obsolete=deny,elevateprivileges=deny,spawn=deny,resourcecontrol=deny';
const PCI = {
  disk: 2,
  seed: 3,
  network: 4,
  lan: 5,
  agent: 6,
  random: 7,
  applications: 8,
  cdrom: 13,
  usb: 14,
  screen: 15,
  shares: 16,
};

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

/** The image never changes, and a lock on it could only be lost. */
const IMAGE = {
  driver: 'qcow2',
  'read-only': true,
  file: { driver: 'file', filename: '/pool/image', locking: 'off' },
};

export const diskFileNode = (name: string, filename: string, direct: boolean): object => ({
  'node-name': name,
  driver: 'file',
  discard: 'unmap',
  cache: { direct },
  filename,
});

/** Lies between qcow2 and its file, so that the file can be opened again without a flush of qcow2's caches. */
export const diskLinkNode = (file: string, direct: boolean): object => ({
  'node-name': 'link',
  driver: 'raw',
  discard: 'unmap',
  cache: { direct },
  file,
});

const sataArguments = (drive: 'disk' | 'cdrom', device: object): string[] => [
  ...option('device', { driver: 'ich9-ahci', id: `${drive}-bus`, addr: PCI[drive].toString(16) }),
  ...option('device', { id: `${drive}-device`, bus: `${drive}-bus.0`, drive, ...device }),
];

function diskArguments(path: string, { hardware, isDirect }: Instance): string[] {
  const sata = { driver: 'ide-hd', serial: 'drvs-disk', werror: 'stop', rerror: 'stop', bootindex: 0 };
  return [
    ...option('blockdev', diskFileNode('file', path, isDirect)),
    ...option('blockdev', diskLinkNode('file', isDirect)),
    ...option('blockdev', {
      ...qcow2Node('disk', path, isDirect),
      file: 'link',
      ...(hardware?.isOverlay && { backing: IMAGE }),
    }),
    ...(hardware?.diskBus === 'sata'
      ? sataArguments('disk', sata)
      : option('device', blockDevice('disk', PCI.disk, { bootindex: 0 }))),
  ];
}

/** The screen, the CD and the firmware. The CD boots only while the disk cannot. */
function hardwareArguments(stem: string, { hardware, qemu }: Instance): string[] {
  if (hardware === undefined) return [];
  const args = [
    ...['-vnc', `unix:/sockets/${qemu.name}.screen,connections=8`],
    // Enough for 1920 by 1080. It counts in QEMU's own memory, with a copy for VNC.
    ...option('device', { driver: 'VGA', vgamem_mb: 8, addr: PCI.screen.toString(16) }),
    ...option('device', { driver: 'qemu-xhci', addr: PCI.usb.toString(16) }),
    ...option('device', { driver: 'usb-tablet' }),
  ];
  if (hardware.cdrom) {
    args.push(...option('blockdev', { 'node-name': 'cdrom', ...IMAGE }));
    args.push(...sataArguments('cdrom', { driver: 'ide-cd', bootindex: 1 }), '-boot', 'menu=on');
  }
  if (hardware.firmware === 'uefi') {
    const flash = { 'node-name': 'flash', driver: 'file', locking: 'off', filename: `${stem}.firmware` };
    args.push(...option('blockdev', flash), '-machine', 'pflash0=flash');
  }
  return hardware.hasUserData ? [...args, '-smbios', 'type=1,serial=ds=nocloud'] : args;
}

export function guestCommand(
  { number, model }: GuestRecord,
  instance: Instance,
  hasLan: boolean,
  stem = guestStem(number),
): string[] {
  const { qemu, accelerator, cpus, memoryMiB, hardware, shares, applications } = instance;
  const socket = (kind: string): string => `/sockets/${qemu.name}.${kind}`;
  const nic = (netdev: 'network' | 'lan', mac: string): string[] =>
    option(
      'device',
      pciDevice('net', PCI[netdev], {
        netdev,
        mac,
        romfile: '',
        ...(hardware?.networkCard === 'e1000' && { driver: 'e1000' }),
      }),
    );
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
    ...['agent', 'serial'].flatMap((id) => [
      '-chardev',
      `socket,id=${id},path=${socket(id)},server=on,wait=off`,
    ]),
    ...['-qmp', `unix:${socket('main')},server=on,wait=off`, '-serial', 'chardev:serial'],
    ...diskArguments(`${stem}.qcow2`, instance),
    ...hardwareArguments(stem, instance),
    ...option('blockdev', {
      'node-name': 'seed',
      driver: 'vvfat',
      dir: seedPath(number),
      label: 'CIDATA',
      'read-only': true,
    }),
    // OVMF sees only the disks of the boot order, and its shell needs the seed's startup.nsh.
    ...option('device', blockDevice('seed', PCI.seed, hardware?.firmware === 'uefi' ? { bootindex: 2 } : {})),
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

/**
 * A lender buffers 16 requests of each client, within LENDER_OVERHEAD_MIB. NBD tells clients this limit, and they split larger
 * requests. Of QEMU's drivers, only blkdebug can set one.
 */
const LENDER_NODE = 'blkdebug,max-transfer=262144,node-name=memory,discard=unmap,image.driver=file';

/** Its file is in the jail's own tmpfs. The socket gets its name once the export is ready. */
export function lenderCommand(jail: Jail, sizeMiB: number): string[] {
  const script = `truncate -s "$1" /tmp/memory
(until [ -e /tmp/pid ]; do sleep 0.02; done; mv "$2.state" "$2.main") &
exec qemu-storage-daemon --blockdev ${LENDER_NODE},image.filename=/tmp/memory --pidfile /tmp/pid \
  --nbd-server "addr.type=unix,addr.path=$2.state" --export nbd,id=memory,node-name=memory,writable=on`;
  return ['sh', '-ec', script, 'sh', `${sizeMiB}M`, `/sockets/${jail.name}`];
}
