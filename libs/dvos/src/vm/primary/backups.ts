/** A backup is a copy of each disk at one instant, with the image under it. The copies wait in the pool until they are read. */

import { join } from 'node:path';
import { hostUidOf, TASK_UID, withBody } from '@drvs/contracts';
import { within } from '@drvs/drvmm-core/async';
import { logFailure } from '../../driver/log-failure.js';
import type { ArchiveMethods } from '../../driver/methods.js';
import { RESTORED } from '../../driver/suspension.js';
import { IDLE_MS, restarted } from '../../supervisor/files/home-archives.js';
import { HomeExport } from '../../supervisor/files/home-export.js';
import { diskPath, qcow2Node } from '../qemu/command-line.js';
import type { Qmp } from '../qemu/qmp.js';
import { cancelBackup, cancelledBackups, warnNotFrozen, whileFrozen } from './disks.js';
import type { Guest } from './guest.js';
import type { Guests } from './guests.js';
import { powerOff } from './power.js';
import { discardSaved } from './suspension.js';

const FOLDER = 'work/export';
const RESPOND_WITHIN_MS = 5_000;

interface Export {
  session: string;
  sequence: number;
  /** With the warnings. */
  copied: Promise<string[]>;
  tree: HomeExport;
  idle: NodeJS.Timeout;
}

export class GuestBackups {
  #export: Export | null = null;

  constructor(private readonly guests: Guests) {}

  readonly methods: Pick<ArchiveMethods, `archive.${'beginExport' | 'read' | 'endExport' | 'commitImport'}`> =
    {
      'archive.beginExport': async ({ session }) => {
        const { deps, all } = this.guests;
        const current = this.#export?.session === session ? this.#export : this.#begin(session);
        current.idle.refresh();
        const isPreparing = (await within(RESPOND_WITHIN_MS, current.copied)) === undefined;
        return { files: all.length, bytes: deps.files.disk.usedBytes, isEstimate: true, isPreparing };
      },
      'archive.read': ({ session, sequence }) =>
        this.guests.deps.files.guard(async () => {
          const current = this.#export;
          if (current?.session !== session || current.sequence !== sequence) throw restarted('backup');
          current.idle.refresh();
          // After a failure the walk is over, which must not pass for the end of the disks.
          current.sequence = -1;
          const { pieces, body } = await current.tree.next();
          current.sequence = sequence + 1;
          return withBody({ pieces, warnings: pieces.length === 0 ? await current.copied : undefined }, body);
        }),
      'archive.endExport': async ({ session }) => {
        if (this.#export?.session === session) await this.#end();
        return {};
      },
      'archive.commitImport': (params, context) =>
        this.guests.change(async () => {
          for (const guest of this.guests.all) {
            await powerOff(this.guests, guest, RESTORED);
            // The backup may be from before its first boot.
            guest.record.diskBytes = undefined;
          }
          await discardSaved(this.guests, RESTORED);
          return this.guests.deps.files.methods['archive.commitImport'](params, context);
        }),
    };

  #begin(session: string): Export {
    const { slice, spec } = this.guests.deps;
    const copied = this.#end().then(() => this.#copy(`/pool/${FOLDER}/${session}/home`));
    const tree = new HomeExport({
      folder: join(slice.layout.poolFolder, FOLDER, session),
      owner: hostUidOf(spec().linux!, TASK_UID),
    });
    const idle = setTimeout(() => this.#end().catch(logFailure('ending a backup')), IDLE_MS).unref();
    this.#export = { session, sequence: 0, copied, tree, idle };
    return this.#export;
  }

  async #copy(folder: string): Promise<string[]> {
    const { guests } = this;
    const { slices } = guests;
    const pathOf = ({ name }: Guest): string => `${folder}/${name}.qcow2`;
    const jobs: Qmp[] = [];
    const unfrozen = await guests.change(async () => {
      await slices.run(slices.peers.self, 'mkdir -p "$1"', folder);
      for (const guest of guests.all) {
        const { instance, number, diskBytes } = guest.record;
        if (instance) {
          await slices.run(
            instance.qemu.index,
            'qemu-img create -q -f qcow2 "$@"',
            pathOf(guest),
            diskBytes!,
          );
          await guest.qmp.call('blockdev-add', {
            ...qcow2Node('backup', pathOf(guest), instance.isDirect),
            'detect-zeroes': 'unmap',
          });
          cancelledBackups.delete(guest.qmp);
          jobs.push(guest.qmp);
        } else {
          const script = '[ ! -e "$1" ] && [ -z "$3" ] || qemu-img convert -f qcow2 -O qcow2 "$1" "$2"';
          await slices.run(slices.peers.self, script, diskPath(number), pathOf(guest), diskBytes ?? '');
        }
      }
      // Each worker has a buffer in QEMU's memory.
      const job = {
        'job-id': 'backup',
        device: 'disk',
        target: 'backup',
        sync: 'full',
        'auto-dismiss': false,
        'x-perf': { 'max-workers': 4 },
      };
      return whileFrozen(guests.running, async () => {
        for (const qmp of jobs) await qmp.call('blockdev-backup', job);
      });
    });
    for (const qmp of jobs) {
      try {
        await qmp.finishJob('backup');
        await qmp.call('blockdev-del', { 'node-name': 'backup' });
      } catch (error) {
        // A move or a suspension removes the job, at any of these steps.
        throw qmp.isClosed || cancelledBackups.has(qmp) ? restarted('backup') : error;
      }
    }
    return warnNotFrozen(
      guests,
      [...unfrozen, ...guests.all.filter(({ record }) => record.saved)],
      'its backup',
    );
  }

  #end(): Promise<void> {
    const { guests } = this;
    const ended = this.#export;
    this.#export = null;
    clearTimeout(ended?.idle);
    return guests.change(async () => {
      await ended?.tree.close();
      for (const { qmp } of guests.running) await cancelBackup(qmp);
      await guests.slices.run(guests.slices.peers.self, 'rm -rf "$1"/*', `/pool/${FOLDER}`);
    });
  }
}
