/** Snapshots of the guests' disks. They are inside the qcow2 files, and each has a copy of the UEFI flash beside them. */

import { DrvsError, guestName, msg } from '@drvs/contracts';
import type { Params } from '../../driver/methods.js';
import { diskPath, type GuestDisk, guestStem } from './disk-set.js';

const MAX_SNAPSHOTS = 8;
/** QEMU would take a name of digits for a snapshot's id. */
const SNAPSHOT_PREFIX = 'drvs:';
const COPY =
  'copy() { [ -e "$1" ] || return 0; cp "$1" "$2.part"; sync "$2.part"; mv "$2.part" "$2"; }; copy';
/** The scripts get the flash and its copy. */
const ACTIONS = {
  create: { flag: '-c', command: 'blockdev-snapshot-internal-sync', flash: `${COPY} "$1" "$2"` },
  delete: { flag: '-d', command: 'blockdev-snapshot-delete-internal-sync', flash: 'rm -f "$2"' },
  restore: { flag: '-a', command: undefined, flash: `${COPY} "$2" "$1"` },
};

export interface SnapshotDeps {
  readonly disks: readonly GuestDisk[];
  isOverLimit(): Promise<boolean>;
  /** @returns warnings */
  whileFrozen(work: () => Promise<void>): Promise<string[]>;
  powerOff(): Promise<void>;
}

/** @returns null before the guest's first boot */
async function snapshotsOf({ run, number }: GuestDisk): Promise<string[] | null> {
  const script =
    'true </pool/home; if [ -e "$1" ]; then qemu-img info -U -f qcow2 --output json "$1"; else echo null; fi';
  const info: { snapshots?: { name: string }[] } | null = JSON.parse(await run(script, diskPath(number)));
  return info && (info.snapshots ?? []).map(({ name }) => name.slice(SNAPSHOT_PREFIX.length));
}

export async function listSnapshots(disks: readonly GuestDisk[]): Promise<string[]> {
  return [...new Set((await Promise.all(disks.map(snapshotsOf))).flatMap((names) => names ?? []))];
}

async function apply(disks: readonly GuestDisk[], { name, action }: Params<'guest.snapshot'>): Promise<void> {
  const { flag, command } = ACTIONS[action];
  const tag = SNAPSHOT_PREFIX + name;
  for (const { number, qmp, run } of disks) {
    if (qmp && command) await qmp.call(command, { device: 'disk', name: tag });
    else await run('qemu-img snapshot "$@"', flag, tag, diskPath(number));
  }
}

async function applyToFlash(
  disks: readonly GuestDisk[],
  { name, action }: Params<'guest.snapshot'>,
): Promise<void> {
  for (const { number, run } of disks) {
    const flash = `${guestStem(number)}.firmware`;
    await run(ACTIONS[action].flash, flash, `${flash}.${Buffer.from(name).toString('hex')}`);
  }
}

export const neverBooted = (number: number): DrvsError =>
  new DrvsError('StateConflict', msg`${guestName(number)} has no disk before its first boot`, {
    hint: 'Start the DRVM first.',
    details: { reason: 'never-booted' },
  });

export async function changeSnapshot(
  deps: SnapshotDeps,
  request: Params<'guest.snapshot'>,
): Promise<{ warnings?: string[] }> {
  const { disks } = deps;
  const { name, action } = request;
  const lists = await Promise.all(disks.map(snapshotsOf));
  const holders = disks.filter((_, nth) => lists[nth]?.includes(name));
  if (action === 'create') {
    if (holders.length > 0) throw new DrvsError('AlreadyExists', msg`${name} exists`);
    if (lists.includes(null)) throw neverBooted(disks[lists.indexOf(null)]!.number);
    if (Buffer.byteLength(name) > 100 || name.includes('\0'))
      throw new DrvsError('InvalidInput', 'the name of a snapshot has at most 100 bytes, and no NUL');
    if (lists.some((list) => list!.length >= MAX_SNAPSHOTS) || (await deps.isOverLimit())) {
      throw new DrvsError(
        'InsufficientResources',
        msg`a vm DRVM keeps at most ${MAX_SNAPSHOTS} snapshots, within its disk`,
        { hint: 'Delete a snapshot first.' },
      );
    }
    await applyToFlash(disks, request);
    const warnings = await deps.whileFrozen(() => apply(disks, request));
    return warnings.length > 0 ? { warnings } : {};
  }
  if (action === 'restore') {
    const lacking = disks.find((disk) => !holders.includes(disk));
    if (lacking) throw new DrvsError('NotFound', msg`${guestName(lacking.number)} has no snapshot ${name}`);
    await deps.powerOff();
  }
  await apply(holders, request);
  await applyToFlash(holders, request);
  return {};
}
