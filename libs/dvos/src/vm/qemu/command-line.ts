/** QEMU's arguments. Paths are those inside a jail. Each device has a fixed address, so that a migration finds it again. */

import { type ApplicationName } from '@drvs/contracts';
import { taskDevice, taskMac } from '../../host/network/addresses.js';
import { diskNames, guestStem } from '../disks/disk-set.js';
import { forwardedSocket } from '../protocol.js';
import {
  type GuestRecord,
  type Instance,
  type Jail,
  type MemoryCopy,
  type MemoryShare,
  mainSocket,
} from '../record.js';
import { CODE_CACHE_MIB, cpuDevice, dimmParts, MEMORY_SLOTS } from './hotplug.js';

const SANDBOX = 'on,obsolete=deny,elevateprivileges=deny,spawn=deny,resourcecontrol=deny';
const PCI = {
  disk: 2,
  seed: 3,
  network: 4,
  lan: 5,
  agent: 6,
  random: 7,
  applications: 8,
  moreDisks: 12,
  cdrom: 13,
  usb: 14,
  screen: 15,
  shares: 16,
};

const PCI_FUNCTIONS = 8;
const SATA_PORTS = 6;
/** QEMU's default for one disk. It counts in QEMU's own memory, so several disks divide it. */
const TABLE_CACHE_MIB = 32;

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

/** Options of a qcow2 node in a guest with that many disks. */
export const tableCacheOf = (disks: number): object =>
  disks === 1
    ? {}
    : { 'l2-cache-size': Math.floor(TABLE_CACHE_MIB / disks) * 2 ** 20, 'l2-cache-entry-size': 4_096 };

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
export const diskLinkNode = (file: string, direct: boolean, suffix = ''): object => ({
  'node-name': `link${suffix}`,
  driver: 'raw',
  discard: 'unmap',
  cache: { direct },
  file,
});

/** The address of the nth of several disk controllers. As functions of one device, they precede the seed in the guest. */
function controllerAddress(nth: number, count: number): object {
  if (count === 1) return { addr: PCI.disk.toString(16) };
  const slot = nth < PCI_FUNCTIONS ? PCI.disk : PCI.moreDisks;
  return { addr: `${slot.toString(16)}.${nth % PCI_FUNCTIONS}`, multifunction: true };
}

/** Of several disks, each file names its own part of the image. */
function diskArguments(stem: string, { hardware, isDirect, disks: count = 1 }: Instance): string[] {
  return diskNames(count).flatMap(({ ending, node, suffix }, nth) => {
    // Firmware sees only the disks of the boot order, and a boot loader may need all. The CD and the seed have 1 and 2.
    const bootindex = nth === 0 ? 0 : nth + 2;
    const [controller, port] = [Math.floor(nth / SATA_PORTS), nth % SATA_PORTS];
    const bus = `disk-bus${controller || ''}`;
    const address = controllerAddress(controller, Math.ceil(count / SATA_PORTS));
    const sata = { driver: 'ide-hd', serial: `drvs-${node}`, werror: 'stop', rerror: 'stop', bootindex };
    return [
      ...option('blockdev', diskFileNode(`file${suffix}`, stem + ending, isDirect)),
      ...option('blockdev', diskLinkNode(`file${suffix}`, isDirect, suffix)),
      ...option('blockdev', {
        ...qcow2Node(node, stem + ending, isDirect),
        ...tableCacheOf(count),
        file: `link${suffix}`,
        ...(hardware?.isOverlay && { backing: IMAGE }),
      }),
      ...(hardware?.diskBus === 'sata'
        ? [
            ...(port === 0 ? option('device', { driver: 'ich9-ahci', id: bus, ...address }) : []),
            ...option('device', { id: `${node}-device`, bus: `${bus}.${port}`, drive: node, ...sata }),
          ]
        : option('device', blockDevice(node, PCI.disk, { bootindex, ...controllerAddress(nth, count) }))),
    ];
  });
}

function sizeArguments({ accelerator, cpus, memoryMiB, growth }: Instance): string[] {
  const bootMiB = growth?.bootMemoryMiB ?? memoryMiB;
  // A precaution: with a multiple of 256 KiB, QEMU 7.2 tracks dirty pages by a shortcut that may miss emulated writes.
  const size = accelerator === 'kvm' ? `${bootMiB}M` : `${bootMiB * 1024 - 8}K`;
  if (growth === undefined) return ['-smp', String(cpus), '-m', size];
  const { bootCpus, maxCpus, maxMemoryMiB } = growth;
  return [
    ...['-smp', `${bootCpus},sockets=1,cores=${maxCpus},threads=1,maxcpus=${maxCpus}`],
    ...['-m', maxMemoryMiB ? `${size},slots=${MEMORY_SLOTS},maxmem=${maxMemoryMiB}M` : size],
    ...growth.cpus.flatMap((cpu) => option('device', cpuDevice(cpu))),
    ...growth.dimms
      .map(dimmParts)
      .flatMap(({ backend, device }) => [...option('object', backend), ...option('device', device)]),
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
    args.push(...option('device', { driver: 'ich9-ahci', id: 'cdrom-bus', addr: PCI.cdrom.toString(16) }));
    const drive = { driver: 'ide-cd', id: 'cdrom-device', bus: 'cdrom-bus.0', drive: 'cdrom', bootindex: 1 };
    args.push(...option('device', drive), '-boot', 'menu=on');
  }
  if (hardware.firmware === 'uefi') {
    const flash = { 'node-name': 'flash', driver: 'file', locking: 'off', filename: `${stem}.firmware` };
    args.push(...option('blockdev', flash), '-machine', 'pflash0=flash');
  }
  return hardware.hasUserData ? [...args, '-smbios', 'type=1,serial=ds=nocloud'] : args;
}

/** Enlightenments that need no special CPU, and let the guest migrate. */
const HYPER_V = 'hv-relaxed,hv-vapic,hv-spinlocks=0x1fff,hv-time,hv-vpindex,hv-synic,hv-stimer';

/** Windows reads its hardware clock as local time, and counts that clock's interrupts. A guest that resumes brings its clock along. */
export function processorArguments(
  cpu: string,
  { accelerator, hardware }: Pick<Instance, 'accelerator' | 'hardware'>,
  localTime: Temporal.PlainDateTime,
): string[] {
  if (hardware?.osType !== 'windows') return ['-cpu', `${cpu},enforce`];
  return [
    ...['-cpu', accelerator === 'kvm' ? `${cpu},${HYPER_V},enforce` : `${cpu},enforce`],
    ...['-rtc', `base=${localTime.toString({ smallestUnit: 'second' })},driftfix=slew`],
  ];
}

export function guestCommand(
  { number, model }: GuestRecord,
  instance: Instance,
  hasLan: boolean,
  stem = guestStem(number),
): string[] {
  const { qemu, accelerator, hardware, shares, applications } = instance;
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
    ...`-S -nodefaults -no-user-config -no-shutdown -display none -sandbox ${SANDBOX}`.split(' '),
    ...['-machine', `${model!.machine},graphics=off,dump-guest-core=off,mem-merge=off`],
    ...processorArguments(model!.cpu, instance, Temporal.Now.plainDateTimeISO()),
    ...['-accel', accelerator === 'kvm' ? 'kvm' : `tcg,tb-size=${CODE_CACHE_MIB}`],
    ...sizeArguments(instance),
    ...['agent', 'serial'].flatMap((id) => [
      '-chardev',
      `socket,id=${id},path=${socket(id)},server=on,wait=off`,
    ]),
    ...['-qmp', `unix:${socket('main')},server=on,wait=off`, '-serial', 'chardev:serial'],
    ...diskArguments(stem, instance),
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
