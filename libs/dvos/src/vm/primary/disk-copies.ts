/** Copies the disks of guests at one instant, with the image under them, while the guests run. */

import { type DiskCopy, DrvsError, type Localizable, msg, textsFields } from '@drvs/contracts';
import { restarted } from '../../supervisor/files/home-archives.js';
import { copyFiles } from '../disks/copies.js';
import { diskNames } from '../disks/disk-set.js';
import { neverBooted } from '../disks/snapshots.js';
import { qcow2Node, tableCacheOf } from '../qemu/command-line.js';
import type { Qmp } from '../qemu/qmp.js';
import { diskSizesOf } from '../record.js';
import { backupNames, cancelBackup, cancelledBackups, diskOf, warnNotFrozen, whileFrozen } from './disks.js';
import type { Guest } from './guest.js';
import type { Guests } from './guests.js';

/** For all disks of a guest. Each worker has a buffer in QEMU's memory. */
const WORKERS = 4;
const MAX_ATTEMPTS = 5;

/** Of a guest that runs. The job of each disk has the name of its target. */
interface Jobs {
  qmp: Qmp;
  names: string[];
}

async function prepareTargets(guests: Guests, some: readonly Guest[], folder: string): Promise<Jobs[]> {
  const running: Jobs[] = [];
  for (const guest of some) {
    const disk = diskOf(guests, guest);
    const sizes = diskSizesOf(guest.record);
    await copyFiles(disk, folder, sizes.length);
    if (disk.qmp === undefined) continue;
    const names = backupNames(guest.instance);
    await cancelBackup(guest);
    for (const [nth, { ending }] of diskNames(names.length).entries()) {
      const path = `${folder}/${guest.name}${ending}`;
      await disk.run('qemu-img create -q -f qcow2 "$@"', path, sizes[nth]!);
      await disk.qmp.call('blockdev-add', {
        ...qcow2Node(names[nth]!, path, guest.instance.isDirect),
        ...tableCacheOf(names.length),
        'detect-zeroes': 'unmap',
      });
    }
    cancelledBackups.delete(disk.qmp);
    running.push({ qmp: disk.qmp, names });
  }
  return running;
}

/** One transaction, so that the copies are of one instant. */
async function startJobs({ qmp, names }: Jobs): Promise<void> {
  const actions = diskNames(names.length).map(({ node }, nth) => ({
    type: 'blockdev-backup',
    data: {
      'job-id': names[nth],
      device: node,
      target: names[nth],
      sync: 'full',
      'auto-dismiss': false,
      'x-perf': { 'max-workers': Math.ceil(WORKERS / names.length) },
    },
  }));
  await qmp.call('transaction', { actions });
}

/** Every job is finished, also after another has failed, so that none stays on its disk. */
async function finishJobs({ qmp, names }: Jobs): Promise<void> {
  const outcomes = await Promise.allSettled(
    names.map((name) => qmp.finishJob(name).finally(() => qmp.call('blockdev-del', { 'node-name': name }))),
  );
  const failed = outcomes.find((outcome) => outcome.status === 'rejected');
  // A move or a suspension removes the jobs, at any of these steps.
  if (failed) throw qmp.isClosed || cancelledBackups.has(qmp) ? restarted('backup') : failed.reason;
}

/** @param purpose names the copy in warnings. @returns the warnings */
export function copyDisks(
  guests: Guests,
  some: readonly Guest[],
  folder: string,
  purpose: Localizable,
): Promise<Localizable[]> {
  return guests.copying.run(async () => {
    let all: Jobs[] = [];
    const unfrozen = await guests.change(async () => {
      all = await prepareTargets(guests, some, folder);
      return whileFrozen(
        some.filter(({ record }) => record.instance),
        async () => {
          for (const jobs of all) await startJobs(jobs);
        },
      );
    });
    for (const jobs of all) await finishJobs(jobs);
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
      return {
        ...textsFields('warning', await copyDisks(guests, [guest], folder, msg`the copy`)),
        hasAgent: guest.hasAgent,
      };
    } catch (error) {
      guests.deps.signal.throwIfAborted();
      if (attempt === MAX_ATTEMPTS || !DrvsError.from(error).details?.isRestarted) throw error;
    }
  }
}
