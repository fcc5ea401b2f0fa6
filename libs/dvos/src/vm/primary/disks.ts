/** The guests' disks: their creation and growth, and their snapshots, which are inside the qcow2 files. */

import { DrvsError, msg } from '@drvs/contracts';
import { Params } from '../../driver/methods.js';
import { diskPath, seedPath } from '../qemu/command-line.js';
import { seedFiles } from '../qemu/seed.js';
import { Guest } from './guest.js';
import { Guests } from './guests.js';
import { powerOff } from './power.js';

const MIB = 2 ** 20;
const MAX_SNAPSHOTS = 8;
/** QEMU would take a name of digits for a snapshot's id. */
const SNAPSHOT_PREFIX = 'drvs:';
/**
 * $1: the disk; $2: its limit; $3: the size to grow to; $4: whether it has existed; $5: the seed; then the names and texts of
 * its files. Prints the size, and whether O_DIRECT works.
 */
const PREPARE = `size() { qemu-img info -U -f qcow2 "$1" | sed -n 's/^virtual size:.*(\\([0-9]*\\) bytes)/\\1/p'; }
true </pool/home
if [ ! -e "$1" ]; then
  [ "$4" = false ] || { echo 'its disk is missing from the storage pool; restore a backup, or reset the guest' >&2; exit 1; }
  needed=$(size /pool/image)
  [ "$needed" -le "$2" ] || { echo "the image needs $((needed >> 20)) MiB of disk, and each guest has $(($2 >> 20))" >&2; exit 1; }
  qemu-img create -q -f qcow2 -F qcow2 -b ../image "$1.part"; mv "$1.part" "$1"; sync /pool/home
fi
bytes=$(size "$1")
[ "$bytes" -ge "$3" ] || { qemu-img resize -q -f qcow2 "$1" "$3"; bytes=$3; }
echo $bytes $(dd if="$1" of=/dev/null bs=4k count=1 iflag=direct 2>/dev/null && echo direct)
mkdir -p "$5"; cd "$5"; cp /guest/agent /guest/setup .; shift 5
while [ $# -gt 0 ]; do printf %s "$2" >"$1"; shift 2; done`;

export async function prepareDisk(
  guests: Guests,
  { record }: Guest,
  index: number,
): Promise<{ isDirect: boolean }> {
  const { number, diskBytes, stops } = record;
  const limitMiB = Math.floor((guests.primary.o.spec().linux!.homeGiB * 1024) / guests.all.length);
  // While a slice moves, its disk counts twice. So a disk grows only at a boot that a user has asked for.
  const mayGrow = stops !== guests.stops;
  // The rest is for qcow2's tables.
  const wantedMiB = mayGrow ? Math.floor(limitMiB * 0.998) : 0;
  const seed = Object.entries(seedFiles(number, guests.all.length)).flat();
  const output = await guests.slices.run(
    index,
    PREPARE,
    diskPath(number),
    limitMiB * MIB,
    wantedMiB * MIB,
    String(diskBytes !== undefined),
    seedPath(number),
    ...seed,
  );
  record.diskBytes = Number.parseInt(output, 10);
  return { isDirect: output.includes('direct') };
}

/** @returns the guests whose file systems were not frozen throughout. Their disks were as after a power cut. */
export async function whileFrozen(guests: readonly Guest[], work: () => Promise<void>): Promise<Guest[]> {
  const unfrozen = new Set(guests.filter(({ agent }) => !agent.isUp));
  const asked = guests.filter(({ agent }) => agent.isUp);
  const askAll = (operation: string): Promise<unknown> =>
    Promise.all(asked.map((guest) => guest.agent.ask('system', operation).catch(() => unfrozen.add(guest))));
  await askAll('freeze');
  await work().finally(() => askAll('thaw'));
  return [...unfrozen];
}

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
): Promise<void> {
  const { slices, all, primary } = guests;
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
  if (action === 'delete') return apply(holders, 'blockdev-snapshot-delete-internal-sync', '-d');
  if (action === 'create') {
    if (holders.length > 0) throw new DrvsError('AlreadyExists', msg`${name} exists`);
    if (Buffer.byteLength(name) > 100 || name.includes('\0'))
      throw new DrvsError('InvalidInput', 'the name of a snapshot has at most 100 bytes, and no NUL');
    if (
      lists.some((list) => list.length >= MAX_SNAPSHOTS) ||
      (await primary.files.usedBytes()) > primary.files.disk.limitBytes
    ) {
      throw new DrvsError(
        'InsufficientResources',
        msg`a vm DRVM keeps at most ${MAX_SNAPSHOTS} snapshots, within its disk`,
        { hint: 'Delete a snapshot first.' },
      );
    }
    await whileFrozen(guests.running, () => apply(all, 'blockdev-snapshot-internal-sync', '-c'));
    return;
  }
  const lacking = all.find((guest) => !holders.includes(guest));
  if (lacking) throw new DrvsError('NotFound', msg`${lacking.name} has no snapshot ${name}`);
  for (const guest of all) await powerOff(guests, guest, 'a snapshot was restored');
  for (const guest of all) {
    await offline(guest, '-a');
    Object.assign(guest.record, { isPoweredOff: undefined, stops: undefined });
  }
}
