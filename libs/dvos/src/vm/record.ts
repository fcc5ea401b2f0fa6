/** `state/guests.json`. A QEMU process starts paused, and runs only after this file names it. */

import { randomBytes } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import {
  Accelerator,
  ApplicationName,
  DrvsError,
  GuestHardware,
  lenderChargeMiB,
  msg,
} from '@drvs/contracts';
import { z } from 'zod';
import { replaceFile } from '../processes/state-files.js';
import { ifMissing, type StateFolder } from '../processes/state-folder.js';
import { JailName } from './protocol.js';

const FILE = 'guests.json';

/** A process on a slice. */
const Jail = z.object({ index: z.int(), name: JailName });
export type Jail = z.infer<typeof Jail>;

/** A copy that is lost may have missed a write, and is never read again. */
const MemoryCopy = Jail.extend({ isLost: z.boolean().optional() });
export type MemoryCopy = z.infer<typeof MemoryCopy>;
const MemoryShare = z.object({ sizeMiB: z.int(), copies: z.array(MemoryCopy) });
export type MemoryShare = z.infer<typeof MemoryShare>;

/** What a guest has booted with, what it may grow to, and what was added. Only QEMU is sure to have the current lists. */
export const Growth = z.object({
  bootCpus: z.int(),
  maxCpus: z.int(),
  bootMemoryMiB: z.int(),
  /** Absent if it has no memory slots. */
  maxMemoryMiB: z.int().optional(),
  cpus: z.array(z.object({ driver: z.string(), place: z.record(z.string(), z.int()) })),
  dimms: z.array(z.object({ slot: z.int(), addr: z.number(), sizeMiB: z.int() })),
});
export type Growth = z.infer<typeof Growth>;

/** A guest from its power-on to its power-off. */
const Instance = z.object({
  qemu: Jail,
  startedAt: z.number(),
  accelerator: Accelerator,
  cpus: z.int(),
  memoryMiB: z.int(),
  chargedMiB: z.int(),
  /** Absent if it cannot grow. */
  growth: Growth.optional(),
  /** Their number; absent for one. */
  disks: z.int().optional(),
  /** The pool supports O_DIRECT. */
  isDirect: z.boolean(),
  /** Absent if 0.3.0 booted the guest, which then has no screen. */
  hardware: GuestHardware.extend({ isOverlay: z.boolean(), hasUserData: z.boolean() }).optional(),
  applications: z.array(ApplicationName),
  shares: z.array(MemoryShare),
  /** A copy that is being replaced. QEMU knows which of the two it uses. */
  mirror: z.object({ from: JailName, to: Jail }).optional(),
});
export type Instance = z.infer<typeof Instance>;

const GuestRecord = z.object({
  number: z.int(),
  /** Of its last boot. */
  model: z.object({ machine: z.string(), cpu: z.string(), vendor: z.string().optional() }).optional(),
  /** Absent until its agent has responded, or a whole boot has passed without that. */
  hasAgent: z.boolean().optional(),
  /** Its last QEMU ended with a node that was fenced, whose lock on the disk may remain. */
  wasFenced: z.boolean().optional(),
  /** Of its first disk. */
  diskBytes: z.number().optional(),
  /** Of its other disks. */
  moreDiskBytes: z.array(z.number()).optional(),
  /** As in the spec when it last booted. */
  stops: z.int().optional(),
  /** By its own user. It stays off until it or the DRVM is restarted. */
  isPoweredOff: z.boolean().optional(),
  /** A user has asked for a restart, and the guest has not shut down yet. */
  isRestarting: z.boolean().optional(),
  instance: Instance.optional(),
  /** While it is suspended. */
  saved: Instance.optional(),
  /** It wrote its caches to the disk before it was last suspended. */
  isSynced: z.boolean().optional(),
  /** Of its serial console, for the next primary. */
  screen: z.object({ end: z.number(), base64: z.string() }).optional(),
});
export type GuestRecord = z.infer<typeof GuestRecord>;

const Stored = z.object({ version: z.literal(1), guests: z.array(GuestRecord) });

export const parseGuestRecords = (text: string): GuestRecord[] => Stored.parse(JSON.parse(text)).guests;

export const noSuchGuest = (name: string): DrvsError =>
  new DrvsError('NotFound', msg`the DRVM has no guest named ${name}`, { hint: 'See `drvs guest list`.' });

export async function readGuestRecords(state: StateFolder): Promise<GuestRecord[]> {
  const text = await state.guard(() => readFile(join(state.path, FILE), 'utf8').catch(ifMissing(null)));
  return text === null ? [] : parseGuestRecords(text);
}

export async function writeGuestRecords(state: StateFolder, guests: readonly GuestRecord[]): Promise<void> {
  await state.guard(() => replaceFile(state, join(state.path, FILE), JSON.stringify({ version: 1, guests })));
}

/** Empty before its first boot, and after a restore or a reset. */
export const diskSizesOf = ({ diskBytes, moreDiskBytes = [] }: GuestRecord): number[] =>
  diskBytes === undefined ? [] : [diskBytes, ...moreDiskBytes];

export const newJail = (index: number): Jail => ({ index, name: `j${randomBytes(5).toString('hex')}` });
export const mainSocket = ({ name }: Jail): string => `${name}.main`;
export const liveCopies = ({ copies }: MemoryShare): MemoryCopy[] => copies.filter(({ isLost }) => !isLost);

/** One of a guest's processes. */
export interface InstancePart {
  jail: Jail;
  /** Of its slice. */
  chargedMiB: number;
  /** Unless it is the guest's QEMU. */
  share?: MemoryShare;
}

export const partsOf = ({ qemu, chargedMiB, shares }: Instance): InstancePart[] => [
  { jail: qemu, chargedMiB },
  ...shares.flatMap((share) =>
    liveCopies(share).map((jail) => ({ jail, share, chargedMiB: lenderChargeMiB(share.sizeMiB) })),
  ),
];
