/** Boots guests, and turns them off. */

import { DrvsError, layOutGuests, msg } from '@drvs/contracts';
import { within } from '@drvs/drvmm-core/async';
import { type EndReason, failedBy } from '../../processes/ending.js';
import { guestCommand } from '../qemu/command-line.js';
import { growthFor } from '../qemu/hotplug.js';
import type { Qmp } from '../qemu/qmp.js';
import { type Instance, liveCopies, newJail } from '../record.js';
import { prepareDisk } from './disks.js';
import type { Guest } from './guest.js';
import type { Guests } from './guests.js';
import { chooseModel } from './model.js';
import { forwardCopy, startLenders } from './remote-memory.js';

const FLUSH_MS = 5_000;

export async function bootGuests(guests: Guests, waiting: readonly Guest[]): Promise<void> {
  const layouts = layOutGuests(guests.rooms(), guests.spec, waiting.length);
  for (const [nth, guest] of waiting.entries()) {
    const { index, shares, ...size } = layouts[nth]!;
    const { accelerator, ...model } = await chooseModel(guests, guest, index, size.memoryMiB);
    guest.record.model = model;
    const instance: Instance = {
      ...size,
      ...(await prepareDisk(guests, guest, index)),
      accelerator,
      growth: growthFor(size),
      qemu: newJail(index),
      startedAt: Date.now(),
      applications: [],
      shares: shares.map(({ sizeMiB, indexes }) => ({ sizeMiB, copies: indexes.map(newJail) })),
    };
    await startLenders(guests, instance);
    guest.loseTasks(failedBy('node-lost', `${guest.name} was restarted`));
    await switchTo(guests, guest, instance, await startQemu(guests, guest, instance));
  }
}

/** It is paused, and is killed at the next reconciliation unless `switchTo` follows. */
export async function startQemu(
  guests: Guests,
  guest: Guest,
  instance: Instance,
  ...more: string[]
): Promise<Qmp> {
  const { slices, lan } = guests;
  const { index, name } = instance.qemu;
  const slot = guest.record.number;
  for (const share of instance.shares)
    for (const copy of liveCopies(share)) await forwardCopy(guests, instance, copy);
  const command = [...guestCommand(guest.record, instance, lan !== null), ...more];
  await slices.call(index, 'vm.start', { name, command, memoryMiB: instance.chargedMiB, slot });
  const qmp = slices.openQmp(
    instance.qemu,
    (event) => guest.record.instance === instance && guest.onEvent(event),
  );
  await qmp.status().catch(async (error: Error) => {
    throw new DrvsError(
      'StateConflict',
      msg`QEMU reports: ${(await slices.kill(instance.qemu)) || error.message}`,
    );
  });
  await slices.call(index, 'vm.attachTap', { name, slot });
  return qmp;
}

/** The commit of a boot, a resume or a migration. */
export async function switchTo(guests: Guests, guest: Guest, instance: Instance, qmp: Qmp): Promise<void> {
  Object.assign(guest.record, { instance, saved: undefined, screen: undefined, stops: guests.stops });
  guest.problem = null;
  guest.expectAgent();
  guest.connect(qmp);
  await guests.store();
  await qmp.call('cont');
  guest.connect();
}

/** As a power cut. @throws DrvsError, and keeps the record, unless its QEMU is known to be gone */
export async function powerOff(guests: Guests, guest: Guest, reason: EndReason): Promise<void> {
  const { instance } = guest.record;
  if (instance === undefined) return;
  // A stop writes QEMU's caches to the disk.
  await within(FLUSH_MS, Promise.allSettled([guest.qmp.call('stop')]));
  await guests.slices.kill(instance.qemu);
  if (guest.record.hasAgent && guest.hasLostAgent && guests.deps.spec().linux?.image)
    guest.record.hasAgent = false;
  if (!guests.slices.peers.has(instance.qemu.index)) guest.record.wasFenced = true;
  guest.disconnect();
  guest.record.instance = undefined;
  // The disk may grow at a boot that a user has asked for.
  if (guest.record.isRestarting) guest.record.stops = undefined;
  guest.record.isRestarting = undefined;
  guest.shutdown = null;
  guest.problem = null;
  guest.loseTasks(reason);
  await guests.store();
}
