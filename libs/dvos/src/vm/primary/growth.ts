/** Gives running guests the CPUs and the memory that a resize has added to their slices. */

import { DrvsError, guestCpus, guestMemoryMiB, type Localizable, msg, vmRoomMiB } from '@drvs/contracts';
import type { Params } from '../../driver/methods.js';
import { addCpus, DIMM_STEP_MIB, dimmParts, MEMORY_SLOTS, readGrowth } from '../qemu/hotplug.js';
import { partsOf } from '../record.js';
import type { Guest } from './guest.js';
import type { Guests } from './guests.js';

type SliceSize = Params<'guest.grow'>['slices'][number];

interface Wanted {
  cpus: number;
  chargedMiB: number;
}

/** Not every distribution takes new devices online by itself. Fails unless the kernel has them all within 15 seconds. */
const onlineScript = (cpus: number, memoryMiB: number): string => `cd /sys/devices/system
for _ in $(seq 15); do
  for file in $(grep -lx 0 cpu/cpu*/online memory/memory*/online); do echo 1 >"$file"; done
  bytes=$(($(cat memory/memory*/online | grep -c 1) * 0x$(cat memory/block_size_bytes || echo 0)))
  [ "$(grep -c ^processor /proc/cpuinfo)" -ge ${cpus} ] && [ $((bytes >> 20)) -ge ${memoryMiB} ] && exit
  sleep 1
done; exit 1`;

/** @returns warnings about what reaches a guest only at its next boot */
export async function growGuests(guests: Guests, slices: readonly SliceSize[]): Promise<Localizable[]> {
  const warnings: Localizable[] = [];
  const checks: (() => Promise<Localizable[]>)[] = [];
  await guests.change(async () => {
    for (const [guest, wanted] of guests.running.map(
      (each) => [each, shareOf(guests, each, slices)] as const,
    )) {
      const before = { ...guest.instance };
      const limits = await grow(guests, guest, wanted).catch((error: unknown) => [
        msg`${guest.name} grows at its next restart: ${DrvsError.from(error).texts.message}`,
      ]);
      warnings.push(...limits);
      const { cpus, memoryMiB } = guest.instance;
      const hasMoreMemory = memoryMiB > before.memoryMiB;
      if (cpus > before.cpus || hasMoreMemory)
        checks.push(() => takeOnline(guest, cpus, hasMoreMemory ? memoryMiB : 0));
    }
  });
  const unused = slices.filter(
    (slice) => !hasGuest(guests, slice) && freeMiBOf(guests, slice) >= DIMM_STEP_MIB,
  );
  if (unused.length > 0 && guests.running.length > 0)
    warnings.push(
      msg`the free memory on ${unused.map(({ node }) => node).join(', ')} reaches the guests at their next restart`,
    );
  return [...warnings, ...(await Promise.all(checks.map((check) => check()))).flat()];
}

const isOn = ({ slices }: Guests, index: number, { node }: SliceSize): boolean =>
  slices.nameOf(index) === node;

const hasGuest = (guests: Guests, slice: SliceSize): boolean =>
  guests.running.some(({ instance }) => isOn(guests, instance.qemu.index, slice));

function freeMiBOf(guests: Guests, slice: SliceSize): number {
  if (slice.memoryMiB === undefined) return 0;
  return guests.running
    .flatMap(({ instance }) => partsOf(instance))
    .filter(({ jail }) => isOn(guests, jail.index, slice))
    .reduce((free, { chargedMiB }) => free - chargedMiB, vmRoomMiB(slice.memoryMiB));
}

/** The guests of a slice share it equally. Those that are off keep a share of the memory, and at least the size of this one. */
function shareOf(guests: Guests, { instance }: Guest, slices: readonly SliceSize[]): Wanted {
  const { qemu, cpus, chargedMiB } = instance;
  const slice = slices.find((each) => isOn(guests, qemu.index, each));
  if (slice === undefined) return { cpus, chargedMiB };
  const here = guests.running.filter((guest) => guest.instance.qemu.index === qemu.index).length;
  const off = guests.all.length - guests.running.length;
  const spareMiB = Math.max(0, freeMiBOf(guests, slice) - off * chargedMiB);
  return {
    cpus: Math.max(cpus, guestCpus((slice.cpuMilli ?? 0) / here)),
    chargedMiB: chargedMiB + Math.floor(spareMiB / (here + off)),
  };
}

/** @returns a warning for each limit that it has met */
async function grow(guests: Guests, guest: Guest, wanted: Wanted): Promise<Localizable[]> {
  const { instance, qmp, name } = guest;
  await readGrowth(qmp, instance);
  const { maxCpus = instance.cpus, maxMemoryMiB = 0, dimms = [] } = instance.growth ?? {};
  const wholeSteps = (mib: number): number =>
    Math.max(0, Math.floor((mib - instance.memoryMiB) / DIMM_STEP_MIB) * DIMM_STEP_MIB);
  const cpus = Math.min(wanted.cpus, maxCpus);
  const wantedMiB = wholeSteps(guestMemoryMiB(wanted.chargedMiB));
  const sizeMiB = dimms.length < MEMORY_SLOTS ? Math.min(wantedMiB, wholeSteps(maxMemoryMiB)) : 0;
  try {
    if (cpus > instance.cpus) await addCpus(qmp, instance, cpus - instance.cpus);
    if (sizeMiB > 0) await addMemory(guests, guest, sizeMiB, wanted.chargedMiB);
  } finally {
    await readGrowth(qmp, instance);
    await guests.store();
  }
  return [
    ...(instance.cpus < wanted.cpus
      ? [msg`${name} can have ${instance.cpus} CPUs until it is restarted`]
      : []),
    ...(sizeMiB < wantedMiB
      ? [msg`${name} can have ${instance.memoryMiB} MiB of its own until it is restarted`]
      : []),
  ];
}

/** The higher limit comes first, so that the guest never has memory that it would be killed for using. */
async function addMemory(
  guests: Guests,
  { instance, qmp }: Guest,
  sizeMiB: number,
  chargedMiB: number,
): Promise<void> {
  await guests.slices.call(instance.qemu.index, 'vm.charge', {
    name: instance.qemu.name,
    memoryMiB: chargedMiB,
  });
  instance.chargedMiB = chargedMiB;
  await guests.store();
  const slot = Math.max(-1, ...instance.growth!.dimms.map((dimm) => dimm.slot)) + 1;
  const { backend, device } = dimmParts({ slot, sizeMiB });
  // An interrupted addition may have left it.
  await Promise.allSettled([qmp.call('object-del', { id: backend.id })]);
  await qmp.call('object-add', backend);
  await qmp.call('device_add', device);
}

async function takeOnline({ agent, name }: Guest, cpus: number, memoryMiB: number): Promise<Localizable[]> {
  if (!agent.isUp)
    return [
      msg`${name} has grown, and has no agent to check that it uses the new CPUs and memory; if it does not, restart it`,
    ];
  return agent.runScript(onlineScript(cpus, memoryMiB)).then(
    () => [],
    () => [msg`the kernel of ${name} ignores new CPUs or memory; restart it with \`drvs guest restart\``],
  );
}
