/** Copies the disks of guests at one instant, with the image under them, while the guests run. */

import { type DiskCopy, DrvsError } from '@drvs/contracts';
import { restarted } from '../../supervisor/files/home-archives.js';
import { copyFiles } from '../disks/copies.js';
import { neverBooted } from '../disks/snapshots.js';
import { qcow2Node } from '../qemu/command-line.js';
import type { Qmp } from '../qemu/qmp.js';
import { cancelBackup, cancelledBackups, diskOf, warnNotFrozen, whileFrozen } from './disks.js';
import type { Guest } from './guest.js';
import type { Guests } from './guests.js';

/** Each worker has a buffer in QEMU's memory. */
const JOB = {
  'job-id': 'backup',
  device: 'disk',
  target: 'backup',
  sync: 'full',
  'auto-dismiss': false,
  'x-perf': { 'max-workers': 4 },
};
const MAX_ATTEMPTS = 5;

/** @returns the connections of the guests that run, each with the block node `backup` */
async function prepareTargets(guests: Guests, some: readonly Guest[], folder: string): Promise<Qmp[]> {
  const running: Qmp[] = [];
  for (const guest of some) {
    const disk = diskOf(guests, guest);
    const { diskBytes } = guest.record;
    await copyFiles(disk, folder, diskBytes !== undefined);
    if (disk.qmp === undefined) continue;
    const path = `${folder}/${guest.name}.qcow2`;
    await cancelBackup(disk.qmp);
    await disk.run('qemu-img create -q -f qcow2 "$@"', path, diskBytes!);
    await disk.qmp.call('blockdev-add', {
      ...qcow2Node('backup', path, guest.instance.isDirect),
      'detect-zeroes': 'unmap',
    });
    cancelledBackups.delete(disk.qmp);
    running.push(disk.qmp);
  }
  return running;
}

/** @param purpose names the copy in warnings. @returns the warnings */
export function copyDisks(
  guests: Guests,
  some: readonly Guest[],
  folder: string,
  purpose: string,
): Promise<string[]> {
  return guests.copying.run(async () => {
    let jobs: Qmp[] = [];
    const unfrozen = await guests.change(async () => {
      jobs = await prepareTargets(guests, some, folder);
      return whileFrozen(
        some.filter(({ record }) => record.instance),
        async () => {
          for (const qmp of jobs) await qmp.call('blockdev-backup', JOB);
        },
      );
    });
    for (const qmp of jobs) {
      try {
        await qmp.finishJob('backup').finally(() => qmp.call('blockdev-del', { 'node-name': 'backup' }));
      } catch (error) {
        // A move or a suspension removes the job, at any of these steps.
        throw qmp.isClosed || cancelledBackups.has(qmp) ? restarted('backup') : error;
      }
    }
    return warnNotFrozen(guests, [...unfrozen, ...some.filter(({ record }) => record.saved)], purpose);
  });
}

/** Begins again when a move or a backup has interrupted it. */
export async function copyForExport(
  guests: Guests,
  guest: Guest,
  folder: string,
): Promise<Omit<DiskCopy, 'isReady'>> {
  if (guest.record.diskBytes === undefined) throw neverBooted(guest.record.number);
  for (let attempt = 1; ; attempt++) {
    try {
      return { warnings: await copyDisks(guests, [guest], folder, 'the copy'), hasAgent: guest.hasAgent };
    } catch (error) {
      guests.deps.signal.throwIfAborted();
      if (attempt === MAX_ATTEMPTS || DrvsError.from(error).message !== restarted('backup').message)
        throw error;
    }
  }
}
