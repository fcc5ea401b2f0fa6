/** Boots guests, and turns them off. */

import { DrvsError, type GuestAction, layOutGuests, msg } from '@drvs/contracts';
import { within } from '@drvs/drvmm-core/async';
import { logFailure } from '../../driver/log-failure.js';
import { GUEST_SHUTDOWN_MS } from '../protocol.js';
import { diskPath, guestCommand, MACHINE_TYPE } from '../qemu/command-line.js';
import type { Qmp } from '../qemu/qmp.js';
import { type Instance, liveCopies, newJail } from '../record.js';
import { prepareDisk } from './disks.js';
import type { Guest } from './guest.js';
import type { Guests } from './guests.js';
import { forwardCopy, startLenders } from './remote-memory.js';

const TASK_GRACE_MS = 5_000;
/** Of the time for a shutdown, this much is kept for flushing the disk. */
const FLUSH_MS = 5_000;

export async function bootGuests(guests: Guests, waiting: readonly Guest[]): Promise<void> {
  const layouts = layOutGuests(guests.rooms(), guests.spec, waiting.length);
  for (const [nth, guest] of waiting.entries()) {
    const { index, shares, ...size } = layouts[nth]!;
    const { accelerator, cpu } = await guests.slices.call(index, 'vm.describe', {});
    guest.record.model = { machine: guest.record.model?.machine ?? MACHINE_TYPE, cpu };
    const instance: Instance = {
      ...size,
      ...(await prepareDisk(guests, guest, index)),
      accelerator,
      qemu: newJail(index),
      startedAt: Date.now(),
      applications: [],
      shares: shares.map(({ sizeMiB, indexes }) => ({ sizeMiB, copies: indexes.map(newJail) })),
    };
    await startLenders(guests, instance);
    guest.loseTasks(`node lost: ${guest.name} was restarted`);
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
}

export async function shutDownGuest(guests: Guests, guest: Guest, reason: string): Promise<void> {
  const { tasks, signal } = guests.primary;
  const shutDown = async (): Promise<void> => {
    const { qmp, agent } = guest;
    // ACPI's power button needs a daemon in the guest, and the agent may be missing too.
    if (agent.isUp) agent.runScript('sync; poweroff').catch(logFailure(`powering ${guest.name} off`));
    else await qmp.call('system_powerdown');
    await qmp.until(async () => (await qmp.status()) !== 'running');
  };
  const ending = guest.tasks;
  for (const task of ending) tasks.terminate(task, reason);
  await within(TASK_GRACE_MS, Promise.allSettled(ending.map(({ pid }) => tasks.wait(pid, signal))));
  await within(GUEST_SHUTDOWN_MS - FLUSH_MS, shutDown()).catch(logFailure(`shutting ${guest.name} down`));
  await powerOff(guests, guest, reason);
}

/** As a power cut. @throws DrvsError, and keeps the record, unless its QEMU is known to be gone */
export async function powerOff(guests: Guests, guest: Guest, reason: string): Promise<void> {
  const { instance } = guest.record;
  if (instance === undefined) return;
  // A stop writes QEMU's caches to the disk.
  await within(FLUSH_MS, Promise.allSettled([guest.qmp.call('stop')]));
  await guests.slices.kill(instance.qemu);
  guest.disconnect();
  guest.record.instance = undefined;
  guest.problem = null;
  guest.loseTasks(reason);
  await guests.store();
}

export function controlGuest(guests: Guests, guest: Guest, action: GuestAction): Promise<void> {
  const { slices } = guests;
  return guests.change(async () => {
    if (action === 'restart' && guest.agent.isUp)
      await shutDownGuest(guests, guest, `${guest.name} was restarted`);
    await powerOff(guests, guest, `${guest.name} was restarted`);
    if (action === 'reset') await slices.run(slices.peers.self, 'rm -f "$1"', diskPath(guest.record.number));
    Object.assign(
      guest.record,
      { isPoweredOff: undefined, stops: undefined },
      action === 'reset' && { diskBytes: undefined },
    );
    await guests.store();
    guests.wake();
  });
}
