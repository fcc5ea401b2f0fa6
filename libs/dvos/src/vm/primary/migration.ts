/**
 * Moves a guest, or a copy of its remote memory. The target of a guest stays paused until the record names it, and the source
 * has stopped by then. The reconciliation that follows kills the one that is not named, and continues the other.
 */

import { DrvsError, type MigrationMode, type MigrationResult, msg } from '@drvs/contracts';
import { Deadline } from '@drvs/drvmm-core/async';
import type { Params } from '../../driver/methods.js';
import { forwardedSocket } from '../protocol.js';
import { readGrowth } from '../qemu/hotplug.js';
import type { Qmp } from '../qemu/qmp.js';
import { newJail } from '../record.js';
import { cancelBackup } from './disks.js';
import type { Guest } from './guest.js';
import type { Guests } from './guests.js';
import { requireCompatible } from './model.js';
import { startQemu, switchTo } from './power.js';
import { brokenCopies, moveCopy, settleMirror } from './remote-memory.js';
import { listParts } from './rows.js';

const PARAMETERS = { 'downtime-limit': 20, 'max-bandwidth': 2 ** 40, 'cpu-throttle-increment': 20 };
const CAPABILITIES = ['events', 'return-path', 'late-block-activate', 'auto-converge'];
/** A guest that still writes faster than it is sent is then paused for the rest. */
const MAX_ROUNDS = 30;
const MAX_TIMES_SENT = 4;
/** With auto-converge, a current QEMU also looks for dirty pages this often within a round, and counts that as one. */
const DIRTY_SYNC_MS = 5_000;
const STALL_MS = 60_000;
const OVER = [undefined, 'none', 'completed', 'failed', 'cancelled'];

interface Progress {
  status?: string;
  downtime?: number;
  'total-time'?: number;
  'error-desc'?: string;
  ram?: { transferred: number; total: number; 'dirty-sync-count': number };
}
type Figures = Pick<MigrationResult, 'bytes' | 'pauseMs' | 'rounds'>;

export async function migratePart(
  guests: Guests,
  { pid, to, mode }: Params<'process.migrate'>,
): Promise<MigrationResult> {
  const { peers } = guests.slices;
  const beganMs = performance.now();
  const part = listParts(guests).find((each) => each.pid === pid);
  if (part === undefined || mode === 'post-copy') {
    throw new DrvsError('InvalidInput', 'only a guest or its remote memory can move, and not by post-copy', {
      hint: '`drvs ps` lists them first.',
    });
  }
  const { guest, jail, command } = part;
  const [from, index] = [peers.nameOf(jail.index), peers.indexOf(to)];
  const result = { pid, from, to, bytes: 0, pauseMs: 0, rounds: 1, totalMs: 0 };
  if (index === jail.index) return result;
  guest.moving = jail.name;
  try {
    guests.deps.nodes.require(index);
    await settleMirror(guests, guest);
    // The target of a failed move outlives a crash of its supervisor, and holds the memory that this one needs.
    await guests.sweep();
    if (jail === guest.instance.qemu) Object.assign(result, await moveGuest(guests, guest, index, mode));
    else result.bytes = await moveCopy(guests, guest, jail, index);
  } catch (cause) {
    const { message, hint } = DrvsError.from(cause).texts;
    const error = new DrvsError('MigrationFailed', msg`${command} cannot move to ${to}: ${message}`, {
      hint,
      cause,
    });
    guests.emit('process.migration-failed', error.message, pid);
    throw error;
  } finally {
    guest.moving = null;
  }
  const { bytes, pauseMs } = result;
  guests.emit('process.migrated', `${command} moved from ${from} to ${to}`, pid, {
    from,
    to,
    bytes,
    pauseMs,
  });
  return { ...result, totalMs: performance.now() - beganMs };
}

async function moveGuest(
  guests: Guests,
  guest: Guest,
  index: number,
  mode?: MigrationMode,
): Promise<Figures> {
  const { instance, qmp: source } = guest;
  await readGrowth(source, instance);
  const moved = { ...instance, qemu: newJail(index) };
  const socket = `${moved.qemu.name}.state`;
  requireCompatible(await guests.slices.call(index, 'vm.describe', {}), guest.record.model!, instance);
  const target = await startQemu(guests, guest, moved, '-incoming', 'defer');
  await cancelBackup(guest);
  for (const qmp of [source, target])
    await qmp.call('migrate-set-capabilities', {
      capabilities: CAPABILITIES.map((capability) => ({ capability, state: true })),
    });
  await source.call('migrate-set-parameters', PARAMETERS);
  await target.call('migrate-incoming', { uri: `unix:/sockets/${socket}` });
  await guests.slices.call(instance.qemu.index, 'vm.forward', {
    name: instance.qemu.name,
    index,
    socket,
    isSingleUse: true,
  });
  // Added memory cannot have the size that keeps emulation from missing a write (command-line.ts).
  const mustPause = instance.accelerator === 'tcg' && !!instance.growth?.dimms.length;
  const stoppedAtMs = mustPause || mode === 'stop-and-copy' ? performance.now() : undefined;
  if (stoppedAtMs !== undefined) await source.call('stop');
  await source.call('migrate', { uri: `unix:/sockets/${forwardedSocket(socket)}` });
  const { pausedAtMs, ...figures } = await transfer(source, stoppedAtMs);
  await target.until(async () => (await target.status()) !== 'inmigrate');
  // The target has its own connection to such a copy, and would read it.
  if ((await brokenCopies(guests, instance)).length > 0)
    throw new DrvsError('StateConflict', 'a lender was lost meanwhile');
  await switchTo(guests, guest, moved, target);
  const pauseMs = performance.now() - pausedAtMs;
  await guests.route();
  return { ...figures, pauseMs };
}

/** Slow rounds do not count: much is left after them, so the pause would be long. */
export function isNotConverging({ ram, 'total-time': elapsedMs = 0 }: Progress): boolean {
  if (ram === undefined) return false;
  const quickRounds = ram['dirty-sync-count'] - Math.floor(elapsedMs / DIRTY_SYNC_MS);
  return quickRounds > MAX_ROUNDS || ram.transferred > MAX_TIMES_SENT * ram.total;
}

function transfer(
  source: Qmp,
  stoppedFirstAtMs: number | undefined,
): Promise<Omit<Figures, 'pauseMs'> & { pausedAtMs: number }> {
  let stoppedAtMs = stoppedFirstAtMs;
  let last = { bytes: 0, deadline: new Deadline(STALL_MS) };
  return source.until(async () => {
    const progress = await source.call<Progress>('query-migrate');
    const { status, ram, downtime = 0, 'error-desc': cause } = progress;
    const { transferred: bytes = 0, 'dirty-sync-count': rounds = 0 } = ram ?? {};
    if (status === 'completed')
      return { bytes, rounds, pausedAtMs: stoppedAtMs ?? performance.now() - downtime };
    if (bytes > last.bytes) last = { bytes, deadline: new Deadline(STALL_MS) };
    if (OVER.includes(status) || last.deadline.hasPassed)
      throw new DrvsError(
        'StateConflict',
        msg`QEMU reports: ${cause ?? msg`the transfer has failed or stalled`}`,
      );
    if (stoppedAtMs === undefined && isNotConverging(progress)) {
      stoppedAtMs = performance.now();
      await source.call('stop');
    }
    return false;
  });
}

export async function cancelMigration(qmp: Qmp): Promise<void> {
  const isOver = async (): Promise<boolean> =>
    OVER.includes((await qmp.call<Progress>('query-migrate')).status);
  if (await isOver()) return;
  await qmp.call('migrate_cancel');
  await qmp.until(isOver);
}
