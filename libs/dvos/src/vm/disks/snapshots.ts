/** Snapshots of the guests' disks. They are inside the qcow2 files, and each has a copy of the UEFI flash beside them. */

import { DrvsError, guestName, type Localizable, MAX_SNAPSHOT_MS, msg, textsFields } from '@drvs/contracts';
import type { Params } from '../../driver/methods.js';
import { DISK_FUNCTIONS, diskNames, type GuestDisk, guestStem } from './disk-set.js';

const MAX_SNAPSHOTS = 8;
/** A restore first keeps the present state under such a name, which ends with the time. These do not count against the limit. */
const UNDO_PREFIX = 'before-restore-';
const MAX_UNDO_SNAPSHOTS = 3;
/** QEMU would take a name of digits for a snapshot's id. */
const SNAPSHOT_PREFIX = 'drvs:';
const COPY =
  'copy() { [ -e "$1" ] || return 0; cp "$1" "$2.part"; sync "$2.part"; mv "$2.part" "$2"; }; copy';
/** The scripts get the flash and its copy. */
const FLASH_SCRIPTS = { create: `${COPY} "$1" "$2"`, delete: 'rm -f "$2"', restore: `${COPY} "$2" "$1"` };
const LIST = `${DISK_FUNCTIONS}true </pool/home; printf '['; comma=
[ ! -e "$1.qcow2" ] || for file in $(disks_of "$1"); do printf "$comma"; comma=,; qemu-img info -U -f qcow2 --output json "$file"; done; echo ']'`;
/**
 * A restore that cannot begin, as on a disk that a guest has locked, must not happen at a later boot. An earlier one
 * that was interrupted must still be finished then.
 */
const RESTORE = `${DISK_FUNCTIONS}mark() { printf %s "$2" >"$1.part"; sync "$1.part"; mv "$1.part" "$1.restoring"; }
earlier=; [ ! -e "$1.restoring" ] || earlier=$(cat "$1.restoring")
mark "$1" "$2"; sync /pool/home
if ! qemu-img snapshot -a "$2" "$1.qcow2"; then
  if [ -n "$earlier" ]; then mark "$1" "$earlier"; else rm "$1.restoring"; fi
  sync /pool/home; exit 1
fi
finish_restore "$1"`;

/** A guest with the names of the snapshots in each of its disks. It has no disks before its first boot. */
interface Listed extends GuestDisk {
  readonly lists: readonly string[][];
}

export interface SnapshotDeps {
  readonly disks: readonly GuestDisk[];
  isOverLimit(): Promise<boolean>;
  /** @returns warnings */
  whileFrozen(work: () => Promise<void>): Promise<Localizable[]>;
  powerOff(): Promise<void>;
}

async function listed(guest: GuestDisk): Promise<Listed> {
  const infos: { snapshots?: { name: string }[] }[] = JSON.parse(
    await guest.run(LIST, guestStem(guest.number)),
  );
  const lists = infos.map(({ snapshots = [] }) =>
    snapshots.map(({ name }) => name.slice(SNAPSHOT_PREFIX.length)),
  );
  return { ...guest, lists };
}

/** A snapshot that an interrupted change has left on only some disks does not count. */
const snapshotsOf = ({ lists }: Listed): string[] =>
  (lists[0] ?? []).filter((name) => lists.every((list) => list.includes(name)));

const isUndo = (name: string): boolean => new RegExp(`^${UNDO_PREFIX}\\d{8}T\\d{9}Z$`).test(name);

export async function listSnapshots(disks: readonly GuestDisk[]): Promise<string[]> {
  return [...new Set((await Promise.all(disks.map(listed))).flatMap(snapshotsOf))];
}

async function create({ number, qmp, run, lists }: Listed, name: string): Promise<void> {
  const disks = diskNames(lists.length);
  const tag = SNAPSHOT_PREFIX + name;
  // QEMU lets no write through between the actions of a transaction.
  const actions = disks.map(({ node }) => ({
    type: 'blockdev-snapshot-internal-sync',
    data: { device: node, name: tag },
  }));
  if (qmp) await qmp.call('transaction', { actions }, MAX_SNAPSHOT_MS);
  else
    for (const { ending } of disks)
      await run(
        `${DISK_FUNCTIONS}finish_restore "$1"; qemu-img snapshot -c "$2" "$1$3"`,
        guestStem(number),
        tag,
        ending,
      );
}

async function remove({ number, qmp, run, lists }: Listed, name: string): Promise<void> {
  const tag = SNAPSHOT_PREFIX + name;
  for (const { node, ending } of diskNames(lists.length).filter((_, nth) => lists[nth]!.includes(name))) {
    if (qmp)
      await qmp.call('blockdev-snapshot-delete-internal-sync', { device: node, name: tag }, MAX_SNAPSHOT_MS);
    else
      await run(
        `${DISK_FUNCTIONS}finish_restore "$1"; qemu-img snapshot -d "$2" "$1$3"`,
        guestStem(number),
        tag,
        ending,
      );
  }
}

/** What the name of a snapshot's copy of the flash ends with, after the stem. */
export const flashCopyEnding = (tag: string): string =>
  `.firmware.${Buffer.from(tag.slice(SNAPSHOT_PREFIX.length)).toString('hex')}`;

async function applyToFlash(
  disks: readonly GuestDisk[],
  { name, action }: Params<'guest.snapshot'>,
): Promise<void> {
  for (const { number, run } of disks) {
    const stem = guestStem(number);
    await run(FLASH_SCRIPTS[action], `${stem}.firmware`, stem + flashCopyEnding(SNAPSHOT_PREFIX + name));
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
): Promise<{ warnings?: string[]; warningTexts?: Localizable[] }> {
  const { name, action } = request;
  const disks = await Promise.all(deps.disks.map(listed));
  const holders = disks.filter((disk) => snapshotsOf(disk).includes(name));
  if (action === 'create') {
    if (holders.length > 0) throw new DrvsError('AlreadyExists', msg`${name} exists`);
    const unbooted = disks.find(({ lists }) => lists.length === 0);
    if (unbooted) throw neverBooted(unbooted.number);
    if (Buffer.byteLength(name) > 100 || name.includes('\0'))
      throw new DrvsError('InvalidInput', 'the name of a snapshot has at most 100 bytes, and no NUL');
    if (
      disks.some((disk) => snapshotsOf(disk).filter((each) => !isUndo(each)).length >= MAX_SNAPSHOTS) ||
      (await deps.isOverLimit())
    ) {
      throw new DrvsError(
        'InsufficientResources',
        msg`a vm DRVM keeps at most ${MAX_SNAPSHOTS} snapshots, within its disk`,
        { hint: 'Delete a snapshot first.' },
      );
    }
    await applyToFlash(disks, request);
    for (const disk of disks) await remove(disk, name);
    const warnings = await deps.whileFrozen(async () => {
      for (const disk of disks) await create(disk, name);
    });
    return warnings.length > 0 ? textsFields('warning', warnings) : {};
  }
  if (action === 'restore') {
    const lacking = disks.find((disk) => !holders.includes(disk));
    if (lacking) throw new DrvsError('NotFound', msg`${guestName(lacking.number)} has no snapshot ${name}`);
    await deps.powerOff();
    await restore(
      disks.map((disk) => ({ ...disk, qmp: undefined })),
      name,
    );
    return {};
  }
  for (const disk of disks) await remove(disk, name);
  await applyToFlash(holders, request);
  return {};
}

/** For guests that are off, so that no write falls between the snapshot of the present state and the restore. */
async function restore(disks: readonly Listed[], name: string): Promise<void> {
  const undo = UNDO_PREFIX + new Date().toISOString().replace(/[-:.]/g, '');
  await applyToFlash(disks, { name: undo, action: 'create' });
  for (const disk of disks) await create(disk, undo);
  for (const { run, number } of disks) await run(RESTORE, guestStem(number), SNAPSHOT_PREFIX + name);
  await applyToFlash(disks, { name, action: 'restore' });
  const earlier = [...new Set(disks.flatMap(({ lists }) => lists.flat()))].filter(isUndo).sort();
  for (const oldest of earlier.slice(0, 1 - MAX_UNDO_SNAPSHOTS)) {
    for (const disk of disks) await remove(disk, oldest);
    await applyToFlash(disks, { name: oldest, action: 'delete' });
  }
}
