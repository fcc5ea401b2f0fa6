/** The guests' disks: their creation and growth, and what backups and snapshots share. */

import { diskPath, seedPath } from '../qemu/command-line.js';
import type { Qmp } from '../qemu/qmp.js';
import { seedFiles } from '../qemu/seed.js';
import type { Guest } from './guest.js';
import type { Guests } from './guests.js';

const MIB = 2 ** 20;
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
  const limitMiB = Math.floor((guests.deps.spec().linux!.homeGiB * 1024) / guests.all.length);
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

/** Records an event for each guest. @param copy names the snapshot or backup. @returns the warnings */
export function warnNotFrozen(guests: Guests, unfrozen: readonly Guest[], copy: string): string[] {
  return unfrozen.map(({ name }) => {
    const text = `the file systems of ${name} could not be frozen, so ${copy} is as after a power cut`;
    guests.emit('guest.not-frozen', text, null, { guest: name });
    return text;
  });
}

export const cancelledBackups = new WeakSet<Qmp>();

export async function cancelBackup(qmp: Qmp): Promise<void> {
  cancelledBackups.add(qmp);
  await qmp.removeJob('backup');
  await qmp.removeNodes('backup');
}
