/** One reconciliation: it kills the processes that no record names, checks the guests that run, and boots those that wait. */

import { DrvsError } from '@drvs/contracts';
import { Deadline } from '@drvs/drvmm-core/async';
import { logFailure } from '../../driver/log-failure.js';
import { AWAIT_NODES_MS, refusalOf } from '../../driver/suspension.js';
import type { Guests } from './guests.js';
import { checkGuest } from './health.js';
import { bootGuests } from './power.js';
import { discardOutdated, resumeGuests } from './suspension.js';

const BOOT_RETRY_MS = 10_000;

export async function reconcile(guests: Guests): Promise<void> {
  if (guests.deps.signal.aborted) return;
  await guests.sweep();
  await Promise.all(
    guests.running.map((guest) => checkGuest(guests, guest).catch(logFailure(`checking ${guest.name}`))),
  );
  await discardOutdated(guests);
  await bootWaiting(guests);
  await guests.route();
}

async function bootWaiting(guests: Guests): Promise<void> {
  const waiting = guests.all.filter(({ record }) => !record.instance && !record.isPoweredOff);
  if (guests.isHeld || waiting.length === 0 || !guests.nextBoot.hasPassed) return;
  guests.slicesAwaited ??= new Deadline(AWAIT_NODES_MS);
  if (guests.rooms().length < guests.slices.peers.all().length && !guests.slicesAwaited.hasPassed) return;
  guests.slicesAwaited = null;
  const saved = waiting.filter(({ record }) => record.saved);
  try {
    await guests.sweep();
    await (saved.length > 0 ? resumeGuests(guests, saved) : bootGuests(guests, waiting));
    guests.refusal = undefined;
  } catch (cause) {
    const error = DrvsError.from(cause);
    const { code, message, hint } = error;
    if (waiting.some(({ problem }) => String(problem) !== message)) logFailure('starting the guests')(error);
    guests.refusal =
      saved.length > 0 ? refusalOf(guests.deps.spec().drvmName, error) : { code, message, hint };
    for (const guest of waiting) guest.problem = error.texts.message;
    guests.nextBoot = new Deadline(BOOT_RETRY_MS);
  }
}
