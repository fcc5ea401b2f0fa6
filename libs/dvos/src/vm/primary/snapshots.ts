/** Snapshots while the DRVM runs. */

import { type Localizable, msg } from '@drvs/contracts';
import type { Params } from '../../driver/methods.js';
import { changeSnapshot } from '../disks/snapshots.js';
import { diskOf, warnNotFrozen, whileFrozen } from './disks.js';
import type { Guests } from './guests.js';
import { powerOff } from './power.js';

export function changeGuestSnapshot(
  guests: Guests,
  request: Params<'guest.snapshot'>,
): Promise<{ warnings?: string[]; warningTexts?: Localizable[] }> {
  const { all, deps } = guests;
  return changeSnapshot(
    {
      disks: all.map((guest) => diskOf(guests, guest)),
      isOverLimit: async () => (await deps.files.usedBytes()) > deps.files.disk.limitBytes,
      whileFrozen: async (work) =>
        warnNotFrozen(guests, await whileFrozen(guests.running, work), msg`the snapshot ${request.name}`),
      async powerOff() {
        for (const guest of all) {
          await powerOff(guests, guest, 'a snapshot was restored');
          Object.assign(guest.record, { isPoweredOff: undefined, stops: undefined });
        }
      },
    },
    request,
  );
}
