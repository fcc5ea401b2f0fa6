import { randomUUID } from 'node:crypto';
import { DrvsError, GuestHardware, type Localizable, msg, reviveMessages } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { z } from 'zod';
import { GuestDisks } from '../drvms/guests/guest-disks.js';
import { type DrvmRow, findDrvm } from '../drvms/model/drvm-view.js';
import { Database } from '../platform/database/database.js';

export const Capture = z.object({
  drvmId: z.string(),
  guest: z.string(),
  asIs: z.boolean(),
  withHomes: z.boolean().default(false),
  hardware: GuestHardware,
});
type Capture = z.infer<typeof Capture>;

/** Makes a guest's disk the upload of an import, so that it is checked as any other disk is. */
@Injectable()
export class ImageCapture {
  constructor(
    private readonly database: Database,
    private readonly disks: GuestDisks,
  ) {}

  /** @returns warnings */
  async run(
    { drvmId, guest, asIs, withHomes }: Capture,
    upload: (bytes: AsyncIterable<Uint8Array>) => Promise<void>,
    signal: AbortSignal,
  ): Promise<Localizable[]> {
    const copy = { guest, copy: randomUUID() };
    const find = (): Promise<DrvmRow> => findDrvm(this.database.unrestricted, drvmId);
    let drvm = await find();
    try {
      for (; ; drvm = await find()) {
        signal.throwIfAborted();
        const {
          isReady,
          disks = 1,
          hasAgent = drvm.image === null,
          warnings,
          warningTexts,
        } = await this.disks.call(drvm, 'guest.copyDisk', copy);
        if (!isReady) continue;
        if (!hasAgent && !asIs) {
          throw new DrvsError(
            'StateConflict',
            msg`${guest} has no agent, so its copies would share its host keys and machine id`,
            {
              hint: 'Install cloud-init in it and restart it; or remove those yourself, and capture it as it is (--as-is).',
            },
          );
        }
        if (!withHomes && !(await this.disks.emptyHomes(drvm, copy, signal))) {
          throw new DrvsError(
            'StateConflict',
            msg`the homes or the swap of ${guest} cannot be left out of the image: the homes, /tmp and /var must be in a root file system of ext2, ext3 or ext4 that the node can read, and each swap area of /etc/fstab must be a plain partition or a file in such a file system`,
            {
              hint: 'Remove what is private yourself, and capture it with its homes (--with-homes). The node needs e2fsprogs.',
            },
          );
        }
        await upload((await this.disks.read(drvm, copy, { part: disks > 1 ? 'all' : 'disk' }, signal)).bytes);
        return reviveMessages(warnings, warningTexts);
      }
    } finally {
      await this.disks.discard(drvm, copy);
    }
  }
}
