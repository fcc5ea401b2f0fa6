/**
 * Orderly shutdowns. A shutdown may take minutes, so it does not hold the queue of changes: `beginShutdown` keeps asking the
 * guest in the background, and the periodic check ends its QEMU when the guest is off or its time is over.
 */

import {
  type GuestAction,
  guestStopMs,
  type PowerCutCause,
  powerCutWarning,
  shutdownSecondsOf,
} from '@drvs/contracts';
import { Deadline, poll, within } from '@drvs/drvmm-core/async';
import { logFailure } from '../../driver/log-failure.js';
import { type EndReason } from '../../processes/ending.js';
import { DRVM_STOPPED } from '../../supervisor/primary/tasks.js';
import { guestStem } from '../disks/disk-set.js';
import type { Guest, Shutdown } from './guest.js';
import type { Guests } from './guests.js';
import { powerOff } from './power.js';

const TASK_GRACE_MS = 5_000;
/** A guest that is still booting misses the power button, so the button is pressed again. */
const PRESS_EVERY_MS = 3_000;
const STATUS_MS = 3_000;
/** Clients and proxies wait a minute for a response. A slower restart continues after the response. */
const RESTART_RESPONSE_MS = 45_000;
const POLL_MS = 50;

export const restartReason = ({ name }: Guest): string => `${name} was restarted`;

/** A shutdown that is under way keeps its deadline. */
export function beginShutdown(guests: Guests, guest: Guest, reason: EndReason): void {
  if (guest.shutdown) return;
  guest.shutdown = { reason, seconds: shutdownSecondsOf(guests.spec), deadline: null };
  void askToShutDown(guests, guest, guest.shutdown).catch(logFailure(`shutting ${guest.name} down`));
}

async function askToShutDown({ deps }: Guests, guest: Guest, shutdown: Shutdown): Promise<void> {
  const { tasks, signal } = deps;
  const ending = guest.tasks;
  for (const task of ending) tasks.terminate(task, shutdown.reason);
  await within(TASK_GRACE_MS, Promise.allSettled(ending.map(({ pid }) => tasks.wait(pid, signal))));
  shutdown.deadline = new Deadline(shutdown.seconds * 1_000);
  const isOver = (): boolean => guest.shutdown !== shutdown || !guest.record.instance || signal.aborted;
  let hasAskedAgent = false;
  while (!isOver()) {
    await guest.qmp.call('system_powerdown').catch(logFailure(`pressing the power button of ${guest.name}`));
    await poll(isOver, { timeoutMs: PRESS_EVERY_MS, intervalMs: POLL_MS });
    if (isOver() || hasAskedAgent || !guest.agent.isUp) continue;
    // Some images have no program that listens to ACPI.
    hasAskedAgent = true;
    void guest.agent.runScript('sync; poweroff').catch(logFailure(`powering ${guest.name} off`));
  }
}

/** Ends the guest's QEMU, with a warning unless the guest has shut down. */
export async function endShutdown(
  guests: Guests,
  guest: Guest,
  reason: EndReason,
  cause: PowerCutCause,
): Promise<void> {
  const seconds = guest.shutdown?.seconds;
  const status = await within(STATUS_MS, guest.qmp.status().catch(logFailure(`checking ${guest.name}`)));
  if (status === 'shutdown') return powerOff(guests, guest, reason);
  const warning = powerCutWarning(guest.name, cause, seconds);
  guest.warning = warning;
  await powerOff(guests, guest, reason);
  guests.emit('guest.power-cut', String(warning), null, {
    guest: guest.name,
    cause,
    ...(seconds !== undefined && { seconds }),
  });
}

/** Shuts guests down in parallel, for a stop of the DRVM or of the primary's node. */
export async function stopGuests(
  guests: Guests,
  isAffected: (guest: Guest) => boolean,
  mayWait: boolean,
): Promise<void> {
  const remaining = (): Guest[] => guests.running.filter((guest) => guest.shutdown || isAffected(guest));
  if (mayWait) {
    await guests.change(async () => {
      for (const guest of remaining()) beginShutdown(guests, guest, DRVM_STOPPED);
    });
    const isDone = (): boolean =>
      !remaining().some(({ instance }) => guests.slices.peers.isUp(instance.qemu.index));
    await poll(isDone, { timeoutMs: guestStopMs(guests.spec), intervalMs: POLL_MS });
  }
  const cut = (guest: Guest): Promise<void> =>
    endShutdown(guests, guest, DRVM_STOPPED, 'failure').catch(logFailure(`stopping ${guest.name}`));
  await guests.change(() => Promise.all(remaining().map(cut)));
}

export async function controlGuest(
  guests: Guests,
  guest: Guest,
  action: GuestAction,
  force = false,
): Promise<void> {
  const { slices } = guests;
  const { record } = guest;
  await guests.change(async () => {
    guest.warning = undefined;
    if (action === 'reset') {
      await powerOff(guests, guest, restartReason(guest));
      await slices.run(slices.peers.self, 'rm -f "$1".*', guestStem(record.number));
      record.diskBytes = undefined;
      if (guests.spec.cdrom) record.hasAgent = undefined;
    } else if (record.instance && force) await endShutdown(guests, guest, restartReason(guest), 'forced');
    if (!record.instance) Object.assign(record, { isPoweredOff: undefined, stops: undefined });
    else if (slices.peers.isUp(record.instance.qemu.index)) record.isRestarting = true;
    else throw slices.peers.unreachable(record.instance.qemu.index);
    await guests.store();
    guests.wake();
  });
  // The reconciliation that ends the shutdown also boots the guest.
  if (await poll(() => !record.isRestarting, { timeoutMs: RESTART_RESPONSE_MS, intervalMs: POLL_MS }))
    await guests.change(async () => {});
}
