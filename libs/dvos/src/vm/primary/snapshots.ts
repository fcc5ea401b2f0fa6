/** Snapshots of the guests' disks. They are inside the qcow2 files. */

import { DrvsError, msg } from '@drvs/contracts';
import type { Params } from '../../driver/methods.js';
import { diskPath } from '../qemu/command-line.js';
import { warnNotFrozen, whileFrozen } from './disks.js';
import type { Guest } from './guest.js';
import type { Guests } from './guests.js';
import { powerOff } from './power.js';

const MAX_SNAPSHOTS = 8;
/** QEMU would take a name of digits for a snapshot's id. */
const SNAPSHOT_PREFIX = 'drvs:';

async function snapshotsOf({ slices }: Guests, { record }: Guest): Promise<string[]> {
  const script = 'if [ -e "$1" ]; then qemu-img info -U -f qcow2 --output json "$1"; else echo {}; fi';
  const info: { snapshots?: { name: string }[] } = JSON.parse(
    await slices.run(record.instance?.qemu.index ?? slices.peers.self, script, diskPath(record.number)),
  );
  return (info.snapshots ?? []).map(({ name }) => name.slice(SNAPSHOT_PREFIX.length));
}

export async function listSnapshots(guests: Guests): Promise<string[]> {
  return [...new Set((await Promise.all(guests.all.map((guest) => snapshotsOf(guests, guest)))).flat())];
}

export async function changeSnapshot(
  guests: Guests,
  { name, action }: Params<'guest.snapshot'>,
): Promise<{ warnings?: string[] }> {
  const { slices, all, deps } = guests;
  const lists = await Promise.all(all.map((guest) => snapshotsOf(guests, guest)));
  const holders = all.filter((_, nth) => lists[nth]!.includes(name));
  const tag = SNAPSHOT_PREFIX + name;
  const offline = ({ record }: Guest, flag: string): Promise<string> =>
    slices.run(slices.peers.self, 'qemu-img snapshot "$@"', flag, tag, diskPath(record.number));
  const apply = async (some: readonly Guest[], command: string, flag: string): Promise<void> => {
    for (const guest of some)
      await (guest.record.instance
        ? guest.qmp.call(command, { device: 'disk', name: tag })
        : offline(guest, flag));
  };
  if (action === 'delete')
    return apply(holders, 'blockdev-snapshot-delete-internal-sync', '-d').then(() => ({}));
  if (action === 'create') {
    if (holders.length > 0) throw new DrvsError('AlreadyExists', msg`${name} exists`);
    if (Buffer.byteLength(name) > 100 || name.includes('\0'))
      throw new DrvsError('InvalidInput', 'the name of a snapshot has at most 100 bytes, and no NUL');
    if (
      lists.some((list) => list.length >= MAX_SNAPSHOTS) ||
      (await deps.files.usedBytes()) > deps.files.disk.limitBytes
    ) {
      throw new DrvsError(
        'InsufficientResources',
        msg`a vm DRVM keeps at most ${MAX_SNAPSHOTS} snapshots, within its disk`,
        { hint: 'Delete a snapshot first.' },
      );
    }
    const unfrozen = await whileFrozen(guests.running, () =>
      apply(all, 'blockdev-snapshot-internal-sync', '-c'),
    );
    return unfrozen.length > 0 ? { warnings: warnNotFrozen(guests, unfrozen, `the snapshot ${name}`) } : {};
  }
  const lacking = all.find((guest) => !holders.includes(guest));
  if (lacking) throw new DrvsError('NotFound', msg`${lacking.name} has no snapshot ${name}`);
  for (const guest of all) await powerOff(guests, guest, 'a snapshot was restored');
  for (const guest of all) {
    await offline(guest, '-a');
    Object.assign(guest.record, { isPoweredOff: undefined, stops: undefined });
  }
  return {};
}
