/** Saves the guests' local and remote memory in the pool. Their tasks stay in the table, and the next primary adopts them. */

import { DrvsError, msg, type SuspendResult, type VmRoom } from '@drvs/contracts';
import { unlessAborted, within } from '@drvs/drvmm-core/async';
import { logFailure } from '../../driver/log-failure.js';
import { type EndReason } from '../../processes/ending.js';
import { requireCheckpointRoom } from '../../supervisor/files/pool-share.js';
import { DRVM_STOPPED } from '../../supervisor/primary/tasks.js';
import { qcow2Node } from '../qemu/command-line.js';
import { readGrowth } from '../qemu/hotplug.js';
import type { Qmp } from '../qemu/qmp.js';
import {
  type Instance,
  type InstancePart,
  type Jail,
  liveCopies,
  mainSocket,
  newJail,
  partsOf,
} from '../record.js';
import { cancelBackup } from './disks.js';
import type { Guest } from './guest.js';
import type { Guests } from './guests.js';
import { requireCompatible } from './model.js';
import { startQemu, switchTo } from './power.js';
import { findLostShare, startLenders } from './remote-memory.js';

export const SAVED_FOLDER = '/pool/work/saved';
/** QEMU responds to nothing while it saves or loads. */
const STATE_TIMEOUT_MS = 6 * 3_600_000;
const SYNC_MS = 15_000;

const pathOf = ({ name }: Guest, part: number | 'state'): string => `${SAVED_FOLDER}/${name}.${part}`;
const urlOf = (copy: Jail): string => `nbd+unix:///memory?socket=/sockets/${mainSocket(copy)}`;
const removeSaved = ({ slices }: Guests): Promise<string> =>
  slices.run(slices.peers.self, 'rm -rf "$1"/*', SAVED_FOLDER);

export const isSuspended = ({ all }: Guests): boolean => all.some(({ record }) => record.saved);

export async function suspendGuests(guests: Guests, signal: AbortSignal): Promise<SuspendResult> {
  const { running, deps, slices } = guests;
  const beganMs = performance.now();
  const sizesMiB = running.flatMap(({ instance }) => [
    instance.memoryMiB,
    ...instance.shares.map(({ sizeMiB }) => sizeMiB),
  ]);
  if (running.length > 0)
    requireCheckpointRoom(await deps.files.poolSpace(), sizesMiB.reduce((sum, size) => sum + size) * 2 ** 20);
  await unlessAborted(Promise.all(running.map(syncDisk)), signal);
  await Promise.all(running.map(({ qmp }) => qmp.call('stop')));
  try {
    for (const guest of running) await unlessAborted(save(guests, guest), signal);
    await deps.table.flush();
  } catch (error) {
    if (!isSuspended(guests)) await removeSaved(guests).catch(logFailure('removing a failed suspension'));
    throw error;
  }
  const bytes = Number.parseInt(
    await slices.run(slices.peers.self, 'mkdir -p "$1"; sync -f "$1"; du -sB1 "$1"', SAVED_FOLDER),
    10,
  );
  signal.throwIfAborted();
  for (const guest of running) {
    guest.disconnect();
    Object.assign(guest.record, { saved: guest.instance, instance: undefined, stops: guests.stops });
  }
  await guests.store();
  guests.isHeld = true;
  const processes = deps.table.alive().length + running.length;
  guests.emit('system.suspended', `${deps.spec().drvmName} is suspended`, null, { processes, bytes });
  return { processes, bytes, totalMs: performance.now() - beganMs };
}

/** So that a backup or a collection of the suspended guest finds its latest writes. */
async function syncDisk({ agent, record }: Guest): Promise<void> {
  const sync = (): Promise<boolean> =>
    agent.runScript('sync').then(
      () => true,
      () => false,
    );
  record.isSynced = agent.isUp && (await within(SYNC_MS, sync())) === true;
}

async function save(guests: Guests, guest: Guest): Promise<void> {
  const { slices } = guests;
  const { instance, qmp } = guest;
  if ((await findLostShare(guests, guest)) !== undefined)
    throw new DrvsError('StateConflict', 'a lender was lost meanwhile');
  await cancelBackup(guest);
  await readGrowth(qmp, instance);
  await qmp.removeJob('state');
  await qmp.removeNodes('state');
  await slices.run(
    instance.qemu.index,
    'mkdir -p "$1"; qemu-img create -q -f qcow2 "$2" 1M',
    SAVED_FOLDER,
    pathOf(guest, 'state'),
  );
  const copies = instance.shares.map((share, nth) => {
    const copy = liveCopies(share)[0]!;
    return slices.run(
      copy.index,
      // A lender that 0.3.0 started accepts requests of any size, and has no memory for several.
      'qemu-img convert -m 1 -t writeback -f raw -O qcow2 "$@"',
      urlOf(copy),
      pathOf(guest, nth),
    );
  });
  await Promise.all([transferState('snapshot-save', guest, instance, qmp), ...copies]);
}

async function transferState(command: string, guest: Guest, { isDirect }: Instance, qmp: Qmp): Promise<void> {
  await qmp.call('migrate-set-capabilities', {
    capabilities: ['return-path', 'auto-converge'].map((capability) => ({ capability, state: false })),
  });
  await qmp.call('blockdev-add', qcow2Node('state', pathOf(guest, 'state'), isDirect));
  try {
    await qmp.call(
      command,
      { 'job-id': 'state', tag: 'state', vmstate: 'state', devices: ['state'] },
      STATE_TIMEOUT_MS,
    );
    await qmp.finishJob('state', STATE_TIMEOUT_MS);
  } finally {
    await qmp.removeNodes('state');
  }
}

/** No guest runs before all are loaded. */
export async function resumeGuests(guests: Guests, saved: readonly Guest[]): Promise<void> {
  const instances = saved.map(({ record }) => structuredClone(record.saved!));
  place(instances, guests.rooms());
  const loaded: Qmp[] = [];
  for (const [nth, guest] of saved.entries()) {
    const instance = instances[nth]!;
    requireCompatible(
      await guests.slices.call(instance.qemu.index, 'vm.describe', {}),
      guest.record.model!,
      instance,
    );
    await startLenders(guests, instance);
    const script = 'true <"$(dirname "$1")"; qemu-img convert -n --target-is-zero -f qcow2 -O raw "$@"';
    await Promise.all(
      instance.shares.flatMap((share, part) =>
        liveCopies(share).map((copy) =>
          guests.slices.run(copy.index, script, pathOf(guest, part), urlOf(copy)),
        ),
      ),
    );
    loaded.push(await startQemu(guests, guest, instance));
    await transferState('snapshot-load', guest, instance, loaded[nth]!);
  }
  for (const [nth, guest] of saved.entries()) await switchTo(guests, guest, instances[nth]!, loaded[nth]!);
  await removeSaved(guests).catch(logFailure('removing the saved memory'));
  const { table, spec } = guests.deps;
  guests.emit('system.resumed', `${spec().drvmName} has resumed`, null, {
    processes: table.alive().length + saved.length,
  });
}

/** Gives each part a new process: on its former slice if that has room, and otherwise, largest first, where most is free. */
function place(instances: readonly Instance[], rooms: VmRoom[]): void {
  const take = ({ jail, chargedMiB }: InstancePart, room?: VmRoom): boolean => {
    if (room === undefined || room.freeMiB < chargedMiB) return false;
    room.freeMiB -= chargedMiB;
    Object.assign(jail, newJail(room.index));
    return true;
  };
  const parts = instances.flatMap(partsOf).sort((a, b) => b.chargedMiB - a.chargedMiB);
  for (const part of parts.filter(
    (each) =>
      !take(
        each,
        rooms.find(({ index }) => index === each.jail.index),
      ),
  )) {
    const [room] = rooms.sort((a, b) => b.freeMiB - a.freeMiB);
    const apart = rooms.find(
      ({ index }) => !part.share?.copies.some((copy) => !copy.isLost && copy.index === index),
    );
    if (take(part, apart) || take(part, room)) continue;
    throw new DrvsError(
      'InsufficientResources',
      msg`it needs ${part.chargedMiB} MiB, and the slice has ${room?.freeMiB ?? 0} MiB free`,
      {
        hint: 'Add memory or a node with `drvs drvm resize`.',
      },
    );
  }
}

/** A stop of the DRVM ends a suspension, and a power-off. */
export async function discardOutdated(guests: Guests): Promise<void> {
  const isOutdated = ({ record }: Guest): boolean =>
    !!(record.saved ?? record.isPoweredOff) && (record.stops ?? 0) < guests.stops;
  if (guests.all.some(isOutdated)) await discardSaved(guests, DRVM_STOPPED);
}

export async function discardSaved(guests: Guests, reason: EndReason): Promise<void> {
  for (const { record, tasks } of guests.all.filter((guest) => !guest.record.instance)) {
    Object.assign(record, {
      saved: undefined,
      isPoweredOff: undefined,
      isRestarting: undefined,
      stops: undefined,
    });
    for (const task of tasks) guests.deps.tasks.abort(task, reason);
  }
  await guests.store();
  await removeSaved(guests);
}
