/**
 * Each share of a guest's remote memory is a `quorum` node over its copies, which writes to all and reads the first that works.
 * A single copy cannot miss a write, because an error pauses the guest, so QEMU may reconnect to it. One of two can, so its
 * connection is single-use.
 */

import { DrvsError, lenderChargeMiB, msg } from '@drvs/contracts';
import { Deadline } from '@drvs/drvmm-core/async';
import { copyNode, lenderCommand } from '../qemu/command-line.js';
import {
  type Instance,
  type Jail,
  liveCopies,
  type MemoryCopy,
  type MemoryShare,
  mainSocket,
  newJail,
} from '../record.js';
import type { Guest } from './guest.js';
import type { Guests } from './guests.js';

const MIRROR_BUFFER_BYTES = 4 * 2 ** 20;
const SETTLE_MS = 60_000;

async function startLender({ slices }: Guests, jail: Jail, sizeMiB: number): Promise<void> {
  await slices.call(jail.index, 'vm.start', {
    name: jail.name,
    command: lenderCommand(jail, sizeMiB),
    memoryMiB: lenderChargeMiB(sizeMiB),
  });
}

export async function startLenders(guests: Guests, { shares }: Instance): Promise<void> {
  await Promise.all(
    shares.flatMap((share) => liveCopies(share).map((copy) => startLender(guests, copy, share.sizeMiB))),
  );
}

export async function forwardCopy({ slices, spec }: Guests, { qemu }: Instance, copy: Jail): Promise<void> {
  await slices.call(qemu.index, 'vm.forward', {
    name: qemu.name,
    index: copy.index,
    socket: mainSocket(copy),
    isSingleUse: spec.memoryReplicas > 1,
  });
}

async function disconnectedCopies({ slices }: Guests, { qemu, shares }: Instance): Promise<MemoryCopy[]> {
  const copies = shares.flatMap(liveCopies);
  if (copies.length === 0) return [];
  const broken = await slices.call(qemu.index, 'vm.listBroken', {
    name: qemu.name,
    expected: copies.map(mainSocket),
  });
  return copies.filter((copy) => broken.includes(mainSocket(copy)));
}

/** Those that count as live, but may have missed a write. */
export async function brokenCopies(guests: Guests, instance: Instance): Promise<MemoryCopy[]> {
  return guests.spec.memoryReplicas > 1 ? disconnectedCopies(guests, instance) : [];
}

/** Gives single copies their sockets back after a crash of the supervisor on the guest's node. */
export async function reconnectCopies(guests: Guests, instance: Instance): Promise<void> {
  if (guests.spec.memoryReplicas > 1) return;
  for (const copy of await disconnectedCopies(guests, instance)) await forwardCopy(guests, instance, copy);
}

/** Records the copies that are lost. @returns the nodes of a share that has none left */
export async function findLostShare(guests: Guests, guest: Guest): Promise<string | undefined> {
  await settleMirror(guests, guest);
  const { instance } = guest;
  const lost = [
    ...(await brokenCopies(guests, instance)),
    ...instance.shares.flatMap(liveCopies).filter((copy) => guests.isGone(copy)),
  ];
  for (const copy of lost) copy.isLost = true;
  if (lost.length > 0) await guests.store();
  return instance.shares
    .find((share) => liveCopies(share).length === 0)
    ?.copies.map(({ index }) => guests.slices.nameOf(index))
    .join(' and ');
}

/** Since when the slices have had the same room. */
const layouts = new WeakMap<Guests, { key: string; settled: Deadline }>();

/** A drain or a resize makes room some time before it moves something there. */
function isLayoutSettled(guests: Guests): boolean {
  const key = JSON.stringify(guests.rooms().map(({ index, freeMiB }) => [index, freeMiB]));
  if (layouts.get(guests)?.key !== key) layouts.set(guests, { key, settled: new Deadline(SETTLE_MS) });
  return layouts.get(guests)!.settled.hasPassed;
}

/** Replaces the copies that are lost, and separates those that share a node, if another node has room. */
export async function repairShares(guests: Guests, guest: Guest): Promise<void> {
  const { peers } = guests.slices;
  const isSettled = isLayoutSettled(guests);
  for (const share of guest.instance.shares.filter(isExposed)) {
    const kept = liveCopies(share)[0]!;
    const isOpen = (index: number): boolean =>
      peers.all().some((peer) => peer.index === index && !peer.isClosed);
    const room = guests
      .rooms()
      .find(
        ({ index, freeMiB }) =>
          index !== kept.index && isOpen(index) && freeMiB >= lenderChargeMiB(share.sizeMiB),
      );
    const copy = share.copies.find((each) => each !== kept)!;
    if (room && (copy.isLost || isSettled)) await moveCopy(guests, guest, copy, room.index);
  }
}

/** It should survive the loss of a lender, and would not. */
export const isExposed = (share: MemoryShare): boolean =>
  new Set(liveCopies(share).map(({ index }) => index)).size < share.copies.length;

/** @returns the size of the copy, in bytes */
export async function moveCopy(
  guests: Guests,
  guest: Guest,
  copy: MemoryCopy,
  index: number,
): Promise<number> {
  const { instance, qmp } = guest;
  const nth = instance.shares.findIndex(({ copies }) => copies.includes(copy));
  const { sizeMiB } = instance.shares[nth]!;
  const to = newJail(index);
  await startLender(guests, to, sizeMiB);
  await forwardCopy(guests, instance, to);
  instance.mirror = { from: copy.name, to };
  await guests.store();
  await qmp.call('blockdev-add', copyNode(to, sizeMiB));
  await qmp.call('blockdev-mirror', {
    'job-id': 'mirror',
    device: `memory-${nth}`,
    target: to.name,
    replaces: copy.name,
    sync: 'full',
    'copy-mode': 'write-blocking',
    granularity: 4096,
    'buf-size': MIRROR_BUFFER_BYTES,
    'auto-dismiss': false,
  });
  await qmp.finishJob('mirror');
  await settleMirror(guests, guest);
  return sizeMiB * 2 ** 20;
}

/** Ends a mirror at any stage, and records the copy that QEMU uses. */
export async function settleMirror(guests: Guests, { instance, qmp }: Guest): Promise<void> {
  if (instance.mirror === undefined) return;
  const { from, to } = instance.mirror;
  await qmp.removeJob('mirror');
  const [used, other] = await qmp.removeNodes(from, to.name);
  if (other !== undefined)
    throw new DrvsError('StateConflict', msg`QEMU reports: ${msg`the mirror is still in use`}`);
  for (const share of instance.shares)
    share.copies = share.copies.map((copy) => (copy.name === from && used === to.name ? to : copy));
  instance.mirror = undefined;
  await guests.store();
}
