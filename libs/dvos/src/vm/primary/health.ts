/** The periodic check of a guest that should be running. */

import { msg } from '@drvs/contracts';
import { failedBy } from '../../processes/ending.js';
import { DRVM_STOPPED } from '../../supervisor/primary/tasks.js';
import { diskNames, guestStem } from '../disks/disk-set.js';
import type { Qmp } from '../qemu/qmp.js';
import { partsOf } from '../record.js';
import { queryDisks, reopenDisk } from './disks.js';
import type { Guest } from './guest.js';
import type { Guests } from './guests.js';
import { cancelMigration } from './migration.js';
import { powerOff } from './power.js';
import { findLostShare, reconnectCopies, repairShares } from './remote-memory.js';
import { beginShutdown, endShutdown, restartReason } from './shutdown.js';

interface BlockStatistics {
  /** Absent for an empty CD drive. */
  'node-name'?: string;
  stats: Record<`${'rd' | 'wr'}_${'bytes' | 'operations'}`, number>;
}

/** Its counters begin anew with each process. */
const samples = new WeakMap<Qmp, { atMs: number; devices: BlockStatistics[] }>();

export async function checkGuest(guests: Guests, guest: Guest): Promise<void> {
  const { slices, deps } = guests;
  const { instance } = guest;
  const { qemu } = instance;
  if (guests.isGone(qemu)) {
    const message = await slices.kill(qemu);
    return failGuest(
      guests,
      guest,
      `its QEMU on ${slices.nameOf(qemu.index)} has ended${message && `: ${message}`}`,
    );
  }
  if (!slices.peers.isUp(qemu.index)) return;
  guest.connect();
  if (partsOf(instance).some(({ jail }) => deps.nodes.isStopping(jail.index)))
    beginShutdown(guests, guest, DRVM_STOPPED);
  if (guest.record.isRestarting) beginShutdown(guests, guest, restartReason(guest));
  const { shutdown } = guest;
  if (shutdown && !guests.forcedStop.hasPassed) return endShutdown(guests, guest, shutdown.reason, 'forced');
  if (shutdown?.deadline?.hasPassed) return endShutdown(guests, guest, shutdown.reason, 'timeout');
  const lost = await findLostShare(guests, guest);
  if (lost !== undefined) return failGuest(guests, guest, `its memory on ${lost} was lost`);
  await reconnectCopies(guests, instance);
  const { qmp } = guest;
  await cancelMigration(qmp);
  const status = await qmp.status();
  if (status === 'internal-error') return failGuest(guests, guest, 'its virtual CPU has failed');
  if (status === 'shutdown') {
    if (shutdown) return powerOff(guests, guest, shutdown.reason);
    guest.record.isPoweredOff = true;
    await powerOff(guests, guest, `${guest.name} was powered off`);
    return guests.emit('guest.powered-off', `${guest.name} has powered itself off`, null, {
      guest: guest.name,
    });
  }
  if (guests.diskLimit.awaited !== null && !shutdown) {
    guest.problem = msg`it is paused until ${guests.diskLimit.awaited}`;
    if (status === 'running') await qmp.call('stop');
    return;
  }
  if (status === 'io-error') await checkIoError(guests, guest);
  else guest.problem = null;
  if (status !== 'running') await qmp.call('cont');
  await sample(guests, guest);
  if (!shutdown) await repairShares(guests, guest);
}

async function failGuest(guests: Guests, guest: Guest, cause: string): Promise<void> {
  const text = `${guest.name} has stopped: ${cause}`;
  if (guest.shutdown) return endShutdown(guests, guest, failedBy('node-lost', text), 'failure');
  await powerOff(guests, guest, failedBy('node-lost', text));
  if (!guests.isHeld && guest.record.stops === guests.stops)
    guests.emit('system.restarted', `${text}. It boots again.`);
}

async function checkIoError(guests: Guests, guest: Guest): Promise<void> {
  const { qmp, instance, record } = guest;
  const statuses = (await queryDisks(qmp)).map((disk) => disk['io-status']);
  const status = ['failed', 'nospace'].find((each) => statuses.includes(each)) ?? 'ok';
  guest.problem =
    status === 'ok'
      ? msg`it is paused until its remote memory responds`
      : msg`it is paused until ${status === 'nospace' ? msg`the storage pool has room` : msg`the storage pool works again`}`;
  if (status !== 'failed' || instance.hardware === undefined) return;
  // The write fails if another primary has taken over, and may have booted the guest elsewhere.
  await guests.store();
  for (const { ending, suffix } of diskNames(instance.disks))
    await reopenDisk(qmp, guestStem(record.number) + ending, instance.isDirect, suffix);
}

async function sample({ counters }: Guests, guest: Guest): Promise<void> {
  const { qmp } = guest;
  const last = samples.get(qmp);
  const next = { devices: await qmp.call<BlockStatistics[]>('query-blockstats'), atMs: performance.now() };
  if (last && next.atMs - last.atMs < 1_000) return;
  samples.set(qmp, next);
  if (last === undefined) return;
  const growth = (node: string, key: keyof BlockStatistics['stats']): number => {
    const [before, after] = [last, next].map(({ devices }) =>
      devices.reduce(
        (sum, device) => sum + (device['node-name']?.startsWith(node) ? device.stats[key] : 0),
        0,
      ),
    );
    return before ? Math.max(0, after! - before) : 0;
  };
  counters.readBytes += growth('disk', 'rd_bytes');
  counters.writtenBytes += growth('disk', 'wr_bytes');
  counters.operations += growth('disk', 'rd_operations') + growth('disk', 'wr_operations');
  guest.pagingBytesPerSecond = Math.round(
    (1000 * (growth('memory', 'rd_bytes') + growth('memory', 'wr_bytes'))) / (next.atMs - last.atMs),
  );
}
