/** A backup is a copy of each disk at one instant, with the image under it and its snapshots. The copies wait in the pool until they are read. */

import { join } from 'node:path';
import { hostUidOf, type Localizable, msg, TASK_UID, textsFields, withBody } from '@drvs/contracts';
import { within } from '@drvs/drvmm-core/async';
import { logFailure } from '../../driver/log-failure.js';
import type { ArchiveMethods } from '../../driver/methods.js';
import { RESTORED } from '../../driver/suspension.js';
import { IDLE_MS, restarted } from '../../supervisor/files/home-archives.js';
import { HomeExport } from '../../supervisor/files/home-export.js';
import { copySnapshots } from '../disks/snapshot-copies.js';
import { copyDisks } from './disk-copies.js';
import { cancelBackup, diskOf } from './disks.js';
import type { Guests } from './guests.js';
import { powerOff } from './power.js';
import { discardSaved } from './suspension.js';

const FOLDER = 'work/export';
const RESPOND_WITHIN_MS = 5_000;

interface Export {
  session: string;
  sequence: number;
  /** With the warnings. */
  copied: Promise<Localizable[]>;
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
          return withBody(
            { pieces, ...(pieces.length === 0 && textsFields('warning', await current.copied)) },
            body,
          );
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
            Object.assign(guest.record, { diskBytes: undefined, hasAgent: undefined });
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

  /** @returns warnings */
  async #copy(folder: string): Promise<Localizable[]> {
    const { guests } = this;
    const warnings = await copyDisks(guests, guests.all, folder, msg`its backup`);
    for (const guest of guests.all) await copySnapshots(diskOf(guests, guest), folder);
    return warnings;
  }

  #end(): Promise<void> {
    const { guests } = this;
    const ended = this.#export;
    this.#export = null;
    clearTimeout(ended?.idle);
    return guests.change(async () => {
      await ended?.tree.close();
      for (const guest of guests.running) await cancelBackup(guest);
      await guests.slices.run(guests.slices.peers.self, 'rm -rf "$1"/*', `/pool/${FOLDER}`);
    });
  }
}
