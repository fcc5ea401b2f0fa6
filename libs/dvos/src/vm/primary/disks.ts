/** The guests' disks: their creation and growth, and what backups and snapshots share. */

import { randomBytes } from 'node:crypto';
import { hardwareOf, type Localizable, msg } from '@drvs/contracts';
import { diskNames, type GuestDisk, guestStem, notFrozen, type RunScript } from '../disks/disk-set.js';
import { PREPARE_DISK } from '../disks/prepare.js';
import { diskFileNode, diskLinkNode, seedPath } from '../qemu/command-line.js';
import type { Qmp } from '../qemu/qmp.js';
import { seedFiles } from '../qemu/seed.js';
import { diskSizesOf, type Instance } from '../record.js';
import type { Guest } from './guest.js';
import type { Guests } from './guests.js';

const MIB = 2 ** 20;
/** $1: the folder; then the names of its files, each with a piece of its text. */
const WRITE_SEED = `mkdir -p "$1"; cd "$1"; cp /guest/agent /guest/setup .; shift
while [ $# -gt 0 ]; do [ "$1" = "$last" ] || : >"$1"; printf %s "$2" >>"$1"; last=$1; shift 2; done`;
/** One file has the firmware and its variables, so that no move or restore depends on a node's OVMF. */
const WRITE_FLASH = 'flash=$1; shift; cat "$@" >"$flash.part"; sync "$flash.part"; mv "$flash.part" "$flash"';
/** Does what the guest would do at its next boot. */
const GROW_ROOT = `for disk in /sys/block/sd*/device/rescan; do [ ! -e "$disk" ] || echo 1 >"$disk"; done
if [ -e /etc/systemd/system/drvs-setup.service ]; then
  echo ,+ | sfdisk -q --no-reread --no-tell-kernel -N 1 /dev/vda && partx -u /dev/vda && resize2fs /dev/vda1
else cloud-init single --name growpart && cloud-init single --name resizefs; fi`;

export function diskOf({ slices }: Guests, guest: Guest): GuestDisk {
  const { number, instance } = guest.record;
  const run: RunScript = (...script) =>
    slices.run(guest.record.instance?.qemu.index ?? slices.peers.self, ...script);
  return { number, run, qmp: instance && guest.qmp };
}

function sizesOf({ all }: Guests, totalGiB: number): { limitBytes: number; wantedBytes: number } {
  const limitMiB = Math.floor((totalGiB * 1024) / all.length);
  // The rest is for qcow2's tables.
  return { limitBytes: limitMiB * MIB, wantedBytes: Math.floor(limitMiB * 0.998) * MIB };
}

export async function prepareDisk(
  guests: Guests,
  { record }: Guest,
  index: number,
): Promise<Pick<Instance, 'isDirect' | 'hardware' | 'disks'>> {
  const { slices, spec } = guests;
  const { number, diskBytes, stops, wasFenced = false } = record;
  const hardware = hardwareOf(spec);
  const { limitBytes, wantedBytes } = sizesOf(guests, guests.deps.spec().linux!.homeGiB);
  // While a slice moves, its disk counts twice. So a disk grows only at a boot that a user has asked for.
  const mayGrow = stops !== guests.stops || diskBytes === undefined;
  const output = await slices.run(
    index,
    PREPARE_DISK,
    guestStem(number),
    limitBytes,
    mayGrow ? wantedBytes : 0,
    randomBytes(16).toString('hex'),
    ...[diskSizesOf(record).length, hardware.cdrom, wasFenced].map(String),
  );
  const [sizes = '', identity = '', ...facts] = output.split('\n');
  const [first, ...more] = sizes.split(' ').map(Number);
  Object.assign(record, { diskBytes: first, moreDiskBytes: more, wasFenced: undefined });
  const seed = Object.entries(seedFiles(number, spec, /^[0-9a-f]{32}$/.exec(identity)?.[0])).flatMap(
    ([name, text]) => text.match(/.{1,8000}/gs)!.flatMap((piece) => [name, piece]),
  );
  await slices.run(index, WRITE_SEED, seedPath(number), ...seed);
  if (hardware.firmware === 'uefi' && !facts.includes('flash'))
    await slices.run(
      index,
      WRITE_FLASH,
      `${guestStem(number)}.firmware`,
      ...(await slices.call(index, 'vm.findFirmware', {})),
    );
  return {
    disks: 1 + more.length,
    isDirect: facts.includes('direct'),
    hardware: { ...hardware, isOverlay: facts.includes('overlay'), hasUserData: !!spec.userData },
  };
}

/** New space goes to a guest's first disk. @returns a warning for each guest whose disk or root file system has not grown */
export async function growDisks(guests: Guests, totalGiB: number): Promise<Localizable[]> {
  const totalBytes = sizesOf(guests, totalGiB).wantedBytes;
  const grown: Guest[] = [];
  await guests.change(async () => {
    for (const guest of guests.running) {
      const wantedBytes = (guest.record.moreDiskBytes ?? []).reduce(
        (rest, bytes) => rest - bytes,
        totalBytes,
      );
      const disk = (await queryDisks(guest.qmp)).find(({ inserted }) => inserted['node-name'] === 'disk');
      if (disk!.inserted.image['virtual-size'] >= wantedBytes) continue;
      await cancelBackup(guest);
      await guest.qmp.call('block_resize', { 'node-name': 'disk', size: wantedBytes });
      guest.record.diskBytes = wantedBytes;
      await guests.store();
      grown.push(guest);
    }
  });
  const outcomes = await Promise.allSettled(
    grown.map(({ agent }) => (agent.isUp ? agent.runScript(GROW_ROOT) : Promise.reject())),
  );
  return grown
    .filter((_, nth) => outcomes[nth]!.status === 'rejected')
    .map(
      ({ name }) => msg`the disk of ${name} has grown; extend its partition and file system inside the guest`,
    );
}

interface BlockDevice {
  'io-status': string;
  inserted: { 'node-name': string; image: { 'virtual-size': number } };
}

export async function queryDisks(qmp: Qmp): Promise<BlockDevice[]> {
  return (await qmp.call<BlockDevice[]>('query-block')).filter(({ inserted }) =>
    /^disk\d*$/.test(inserted?.['node-name']),
  );
}

/**
 * Opens the disk's file again, because NFS 4 fails all I/O on a file whose lock has expired. The old lock must be released
 * before the new one is taken, so an unlocked descriptor stands in between. The guest must be paused.
 * @throws DrvsError if another process has the lock by now
 */
export async function reopenDisk(qmp: Qmp, path: string, isDirect: boolean, suffix = ''): Promise<void> {
  const [file, unlocked] = [`file${suffix}`, `unlocked${suffix}`];
  for (const name of [unlocked, file]) {
    if ((await qmp.removeNodes(file, unlocked)).includes(name)) continue;
    await qmp.call('blockdev-add', {
      ...diskFileNode(name, path, isDirect),
      locking: name === file ? 'auto' : 'off',
    });
    await qmp.call('blockdev-reopen', { options: [diskLinkNode(name, isDirect, suffix)] });
  }
  await qmp.removeNodes(unlocked);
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
export function warnNotFrozen(guests: Guests, unfrozen: readonly Guest[], copy: Localizable): Localizable[] {
  return unfrozen.map(({ name }) => {
    const text = notFrozen(name, copy);
    guests.emit('guest.not-frozen', String(text), null, { guest: name });
    return text;
  });
}

export const cancelledBackups = new WeakSet<Qmp>();

/** The names of the jobs that copy its disks, and of their targets. */
export const backupNames = ({ disks }: Instance): string[] =>
  diskNames(disks).map(({ suffix }) => `backup${suffix}`);

export async function cancelBackup({ qmp, instance }: Guest): Promise<void> {
  cancelledBackups.add(qmp);
  const names = backupNames(instance);
  for (const name of names) await qmp.removeJob(name);
  await qmp.removeNodes(...names);
}
