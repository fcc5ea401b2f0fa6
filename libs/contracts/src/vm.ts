/** The `vm` DVOS: how its slices become guests and remote memory, and what users can ask of its guests. */

import { z } from 'zod';
import { DrvsError } from './errors.js';
import { GuestHardware, MAX_GUEST_DISKS, UserData } from './guest-hardware.js';
import { TASK_HEADROOM_MIB } from './linux.js';
import { type Localizable, msg } from './localizable/index.js';
import type { ContainerContracts } from './method-contract.js';
import { DVOS_MEMORY_MIB } from './resources.js';
import { LocalizableView, WARNING_TEXTS } from './views/common.js';

export const MAX_GUESTS = 16;
/** Each part of the remote memory takes one of the guest's PCI slots. */
export const MAX_LENDERS = 16;
/** QEMU's own memory, with the translation cache of an emulated guest. */
const QEMU_MIB = 128;
export const LENDER_OVERHEAD_MIB = 24;
const MIN_GUEST_MIB = 192;
const MIN_SHARE_MIB = 16;

/** Longer than the 90 seconds that systemd gives a service to stop. */
export const DEFAULT_SHUTDOWN_SECONDS = 120;
/** `TimeoutStopSec` of drvs-containers.service must exceed it. */
export const MAX_SHUTDOWN_SECONDS = 900;
/** Time to end a guest's tasks before its shutdown, and to flush its disk afterwards. */
const STOP_OVERHEAD_MS = 25_000;

/** QEMU rewrites a disk's tables for a snapshot, which can take hours for a large disk on NFS. */
export const MAX_SNAPSHOT_MS = 6 * 3_600_000;

export const ShutdownSeconds = z
  .int()
  .min(1)
  .max(MAX_SHUTDOWN_SECONDS)
  .describe(
    `For vm: how long a guest may take to shut down before its power is cut; by default ${DEFAULT_SHUTDOWN_SECONDS}`,
  );

/** What a creation may say of guests, besides their number. */
export const GuestOptions = GuestHardware.extend({
  shutdownSeconds: ShutdownSeconds,
  userData: UserData,
}).partial();
export type GuestOptions = z.infer<typeof GuestOptions>;

/** The settings that can change later. Hardware changes at a guest's next boot, and user data applies after its reset. */
export const GuestSettingsChange = GuestOptions.omit({ cdrom: true }).strict();
export type GuestSettingsChange = z.infer<typeof GuestSettingsChange>;

/** User data may hold secrets, and is never shown. */
export const GuestSettings = GuestSettingsChange.omit({ userData: true }).extend({
  shutdownSeconds: ShutdownSeconds,
});
export type GuestSettings = z.infer<typeof GuestSettings>;

export const VmSpec = z.object({
  guests: z.int().min(1).max(MAX_GUESTS).default(1),
  /** Of each part of the remote memory. */
  memoryReplicas: z.int().min(1).max(2).default(1),
  ...GuestOptions.shape,
  /** The flags that all nodes with KVM offered when the DRVM was last started. */
  cpuFlags: z.array(z.string()).optional(),
});
export type VmSpec = z.infer<typeof VmSpec>;

export const shutdownSecondsOf = (spec: VmSpec): number => spec.shutdownSeconds ?? DEFAULT_SHUTDOWN_SECONDS;

/** The time that guests add to the stop of a DRVM. Every timeout around a stop includes it. */
export const guestStopMs = (spec: VmSpec | undefined): number =>
  spec ? shutdownSecondsOf(spec) * 1_000 + STOP_OVERHEAD_MS : 0;

export const guestName = (number: number): string => `guest${number}`;

/** What a slice can give to guests and lenders. */
export const vmRoomMiB = (sliceMiB: number): number => sliceMiB - DVOS_MEMORY_MIB - 2 * TASK_HEADROOM_MIB;

/** What a guest gets of the memory that it is charged. Page tables and dirty bitmaps grow with the guest. */
export const guestMemoryMiB = (chargedMiB: number): number =>
  Math.max(0, chargedMiB - QEMU_MIB - Math.ceil(chargedMiB / 128));

export const guestCpus = (cpuMilli: number): number => Math.min(255, Math.ceil(cpuMilli / 1000));

export interface VmRoom {
  /** Of the slice. */
  index: number;
  cpuMilli: number;
  freeMiB: number;
}

export interface GuestLayout {
  index: number;
  cpus: number;
  memoryMiB: number;
  /** With QEMU's overhead. */
  chargedMiB: number;
  /** The parts of its remote memory, each with the slices that hold a copy. */
  shares: { sizeMiB: number; indexes: number[] }[];
}

/**
 * Divides the rooms among guests. A DRVM's only guest takes the largest, and the others lend it their memory.
 * @param count of the guests to place
 * @throws DrvsError InsufficientResources
 */
export function layOutGuests(rooms: readonly VmRoom[], spec: VmSpec, count = spec.guests): GuestLayout[] {
  const places = rooms.map((room) => ({ ...room, guests: 0 }));
  const next = ({ freeMiB, guests }: (typeof places)[number]): number => freeMiB / (guests + 1);
  const chosen = Array.from({ length: count }, () => {
    const [best = { index: 0, cpuMilli: 0, freeMiB: 0, guests: 0 }] = places.toSorted(
      (a, b) => next(b) - next(a) || b.cpuMilli - a.cpuMilli,
    );
    best.guests++;
    return best;
  });
  const lenders = spec.guests === 1 ? places.filter(({ guests }) => guests === 0) : [];
  return chosen.map(({ index, cpuMilli, freeMiB, guests }) => {
    const chargedMiB = Math.floor(freeMiB / guests);
    const memoryMiB = guestMemoryMiB(chargedMiB);
    if (memoryMiB < MIN_GUEST_MIB) {
      throw new DrvsError(
        'InsufficientResources',
        msg`a guest would have ${memoryMiB} MiB of its own, and needs ${MIN_GUEST_MIB}`,
        {
          field: 'memoryMiB',
          hint: 'Give each slice at least 512 MiB for each guest on it.',
        },
      );
    }
    return {
      index,
      cpus: guestCpus(cpuMilli / guests),
      memoryMiB,
      chargedMiB,
      shares: sharesOf(lenders, spec.memoryReplicas),
    };
  });
}

/** The second copy of a share is on the next lender of a ring. */
function sharesOf(rooms: readonly VmRoom[], replicas: number): GuestLayout['shares'] {
  const partOf = ({ freeMiB }: VmRoom): number =>
    Math.floor(((freeMiB / replicas) * 255) / 256) - LENDER_OVERHEAD_MIB;
  const ring = rooms.filter((room) => partOf(room) >= MIN_SHARE_MIB).slice(0, MAX_LENDERS);
  return ring.map((_, first) => {
    const holders = Array.from({ length: replicas }, (_, nth) => ring[(first + nth) % ring.length]!);
    return { sizeMiB: Math.min(...holders.map(partOf)), indexes: holders.map(({ index }) => index) };
  });
}

/** What a copy of a share takes of its slice. */
export const lenderChargeMiB = (sizeMiB: number): number =>
  sizeMiB + Math.floor(sizeMiB / 256) + LENDER_OVERHEAD_MIB;

export const Accelerator = z.enum(['kvm', 'tcg']);
export type Accelerator = z.infer<typeof Accelerator>;

export const GuestRow = z.object({
  name: z.string(),
  state: z.enum(['off', 'booting', 'running', 'migrating', 'paused', 'unreachable', 'stopping']),
  detail: z.string().describe('What is wrong, if anything'),
  node: z.string().nullable(),
  address: z.string(),
  accelerator: Accelerator.nullable().describe('`tcg` is emulation'),
  cpus: z.int(),
  localMemoryMiB: z.int(),
  remoteMemoryMiB: z.int().describe('On other slices; the guest uses it as swap'),
  pagingBytesPerSecond: z.number().describe('To and from its remote memory'),
  diskGiB: z.number().describe('Of all its disks'),
  hasAgent: z.boolean().optional().describe('Commands, files and SSH through DRVS need the agent'),
  warning: z.string().optional().describe('Its last restart cut its power, or a setting has no effect'),
  warningText: LocalizableView.optional().describe('The warning, for translation'),
});
export type GuestRow = z.infer<typeof GuestRow>;

/** Checks the outcome of a restart or a reset. @throws DrvsError StateConflict if the boot has failed */
export function requireBooted({ name, state, detail }: Pick<GuestRow, 'name' | 'state' | 'detail'>): void {
  if (state !== 'off' || detail === '') return;
  throw new DrvsError('StateConflict', msg`${name} is off, because its boot failed: ${detail}`, {
    hint: 'Remove the cause. The boot is retried automatically.',
  });
}

/** `reset` replaces the guest's disk with the image. */
export const GuestAction = z.enum(['restart', 'reset']);
export type GuestAction = z.infer<typeof GuestAction>;

export const DiskCopy = z.object({
  isReady: z.boolean(),
  warnings: z.array(z.string()),
  ...WARNING_TEXTS,
  hasAgent: z.boolean().optional(),
  hasFirmware: z.boolean().optional().describe('The guest has booted with UEFI, so the export has that part'),
  disks: z.int().optional().describe('The number of disks, each of which is a download'),
});
export type DiskCopy = z.infer<typeof DiskCopy>;
export const DiskPart = z.enum(['disk', 'firmware']);
export type DiskPart = z.infer<typeof DiskPart>;
export const DiskNumber = z.int().min(1).max(MAX_GUEST_DISKS);
export const CopyOfGuest = z.object({ guest: z.string().max(100), copy: z.uuid() });
export type CopyOfGuest = z.infer<typeof CopyOfGuest>;

export const GuestMethods = {
  /** As `port.connect`, to the VNC server of the guest's screen. `port.write` carries the input. */
  'guest.connectScreen': {
    policy: { rights: 'api', retry: 'unsafe', route: 'primary', feature: 'guests' },
    tags: ['waits'],
    params: z.object({ guest: z.string().max(100), connection: z.uuid() }),
    result: z.object({}),
  },
  /** Copies the guest's disk within the pool. Call it again until the copy is ready. */
  'guest.copyDisk': {
    policy: { rights: 'api', retry: 'safe', route: 'primary', feature: 'guests' },
    tags: ['waits'],
    params: CopyOfGuest,
    result: DiskCopy,
  },
  /** Gives the running guests their parts of this total. */
  'guest.growDisks': {
    policy: { rights: 'api', retry: 'unsafe', route: 'primary', feature: 'guests' },
    params: z.object({ diskGiB: z.int() }),
    result: z.object({ warnings: z.array(z.string()), ...WARNING_TEXTS }),
  },
  /** Adds CPUs and memory to the running guests, up to these sizes of their slices. An absent amount stays as it is. */
  'guest.grow': {
    policy: { rights: 'api', retry: 'unsafe', route: 'primary', feature: 'guests' },
    params: z.object({
      slices: z.array(
        z.object({ node: z.string(), cpuMilli: z.int().optional(), memoryMiB: z.int().optional() }),
      ),
    }),
    result: z.object({ warnings: z.array(z.string()), ...WARNING_TEXTS }),
  },
  'guest.list': {
    policy: { rights: 'api', retry: 'safe', route: 'primary', feature: 'guests' },
    tags: ['routine', 'whileStopping'],
    params: z.object({}),
    result: z.array(GuestRow),
  },
  'guest.control': {
    policy: { rights: 'api', retry: 'unsafe', route: 'primary', feature: 'guests' },
    tags: ['changesGuest'],
    params: z.object({ guest: z.string().max(100), action: GuestAction, force: z.boolean().optional() }),
    result: GuestRow,
  },
  /** Makes the stop of the DRVM, which is under way or about to begin, cut the power of its guests. */
  'guest.skipShutdown': {
    policy: { rights: 'api', retry: 'unsafe', route: 'primary', feature: 'guests' },
    tags: ['whileStopping'],
    params: z.object({}),
    result: z.object({}),
  },
  'guest.listSnapshots': {
    policy: { rights: 'api', retry: 'safe', route: 'primary', feature: 'guests' },
    tags: ['routine'],
    params: z.object({}),
    result: z.array(z.string()),
  },
  /** Of the disks of all guests. `restore` restarts them. */
  'guest.snapshot': {
    policy: { rights: 'api', retry: 'unsafe', route: 'primary', feature: 'guests' },
    tags: ['changesGuest'],
    params: z.object({ name: z.string().max(255), action: z.enum(['create', 'restore', 'delete']) }),
    result: z.object({ warnings: z.array(z.string()).optional(), ...WARNING_TEXTS }),
  },
} as const satisfies ContainerContracts;

/** The methods of `pool.callFiles` for a `vm` DRVM. Their parameters also have the fields of `PoolDisksOwner`. */
export const PoolDiskMethods = {
  'guest.listSnapshots': GuestMethods['guest.listSnapshots'],
  'guest.snapshot': GuestMethods['guest.snapshot'],
  'guest.copyDisk': GuestMethods['guest.copyDisk'],
  /** The first chunk has `sizeBytes`, and the others have the file. A disk can be read once. `all` is a tar archive of the disks, with a size of 0. */
  'guest.readCopy': {
    params: CopyOfGuest.extend({ part: DiskPart.or(z.literal('all')), disk: DiskNumber.default(1) }),
    result: z.object({}),
  },
  /** Removes people's files from a copy. `isEmptied` is false if its homes cannot be found or read. */
  'guest.emptyHomes': { params: CopyOfGuest, result: z.object({ isEmptied: z.boolean() }) },
  'guest.removeCopy': { params: CopyOfGuest, result: z.object({}) },
} as const;
export const PoolDisksOwner = z.object({
  number: z.int().min(0),
  guests: VmSpec.shape.guests,
  homeGiB: z.number(),
});
export type PoolDisksOwner = z.infer<typeof PoolDisksOwner>;

export type PowerCutCause = 'timeout' | 'forced' | 'failure';

/** @param seconds the time that the guest had to shut down */
export function powerCutWarning(
  guest: string,
  cause: PowerCutCause,
  seconds: number | undefined,
): Localizable {
  const why = {
    timeout: msg`because it did not shut down within ${seconds} s (see \`drvs guest set --shutdown-timeout\`)`,
    forced: msg`on request`,
    failure: msg`by a failure`,
  }[cause];
  return msg`the power of ${guest} was cut ${why}; data that it had not written to its disk is lost`;
}
