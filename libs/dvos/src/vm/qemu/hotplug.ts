/** CPUs and memory that are added to a running guest: its limits, its devices, and what QEMU reports of them. */

import { guestCpus } from '@drvs/contracts';
import { Growth, type Instance } from '../record.js';
import { addressBitsFor } from './cpu-model.js';
import type { Qmp } from './qmp.js';

const MIB = 2 ** 20;
export const MEMORY_SLOTS = 16;
/** Linux takes memory online in blocks of this size. */
export const DIMM_STEP_MIB = 128;
/** A guest's kernel sets memory aside for each possible CPU, so the limits are not the largest that QEMU allows. */
const GROWTH_FACTOR = 4;
const LEAST_MAX_CPUS = 16;
const LEAST_MAX_MEMORY_MIB = 65_536;
/** With slots, Linux reserves 64 MiB for DMA buffers, which a smaller guest cannot spare. */
const MIN_MIB_FOR_SLOTS = 512;
/** The emulator's cache of translated code. QEMU divides it into regions, and empties it only when all are taken. */
export const CODE_CACHE_MIB = 64;
const MAX_CODE_REGION_MIB = 2;

export function growthFor({ cpus, memoryMiB }: Pick<Instance, 'cpus' | 'memoryMiB'>): Growth {
  // QEMU may align each slot to 1 GiB. The guest must not need more address bits for what it may never get.
  const fits = (maxMiB: number): boolean =>
    addressBitsFor(maxMiB + MEMORY_SLOTS * 1024) === addressBitsFor(memoryMiB);
  const limits = [Math.max(LEAST_MAX_MEMORY_MIB, GROWTH_FACTOR * memoryMiB), 2 * memoryMiB];
  return {
    bootCpus: cpus,
    maxCpus: guestCpus(1_000 * Math.max(LEAST_MAX_CPUS, GROWTH_FACTOR * cpus)),
    bootMemoryMiB: memoryMiB,
    maxMemoryMiB: memoryMiB < MIN_MIB_FOR_SLOTS ? undefined : limits.find(fits),
    cpus: [],
    dimms: [],
  };
}

export const cpuDevice = ({ driver, place }: Growth['cpus'][number]): object => ({
  ...place,
  driver,
  id: `cpu-${place['socket-id']}-${place['core-id']}`,
});

/** QEMU chooses an absent address. */
export function dimmParts({ slot, addr, sizeMiB }: { slot: number; addr?: number; sizeMiB: number }): {
  backend: { id: string } & Record<string, unknown>;
  device: object;
} {
  const id = `ram${slot}`;
  return {
    backend: { 'qom-type': 'memory-backend-ram', id, size: sizeMiB * MIB },
    device: { driver: 'pc-dimm', id: `dimm${slot}`, memdev: id, slot, addr },
  };
}

interface CpuPlace {
  type: string;
  props: Record<string, number>;
  'qom-path'?: string;
}

const cpusWhere = async (qmp: Qmp, isWanted: (path?: string) => boolean): Promise<Growth['cpus']> =>
  (await qmp.call<CpuPlace[]>('query-hotpluggable-cpus'))
    .filter((cpu) => isWanted(cpu['qom-path']))
    .map(({ type, props }) => ({ driver: type, place: props }))
    .reverse();

/** Adds up to `count` CPUs. An emulated guest pauses for it, so that its code cache does not fill meanwhile. */
export async function addCpus(qmp: Qmp, { accelerator, cpus }: Instance, count: number): Promise<void> {
  const isEmulated = accelerator === 'tcg';
  const mustPause = isEmulated && (await qmp.status()) === 'running';
  if (mustPause) await qmp.call('stop');
  try {
    const limit = isEmulated ? Math.min(count, await freeCodeRegions(qmp, cpus)) : count;
    const places = await cpusWhere(qmp, (path) => path === undefined);
    for (const cpu of places.slice(0, limit)) await qmp.call('device_add', cpuDevice(cpu));
  } finally {
    if (mustPause) await qmp.call('cont');
  }
}

/** Each emulated CPU needs a region of the code cache, and QEMU aborts if a new one finds none. @returns a lower bound */
async function freeCodeRegions(qmp: Qmp, cpus: number): Promise<number> {
  const report = await qmp.call<{ 'human-readable-text': string }>('x-query-jit');
  const size = /^gen code size +(\d+)\/(\d+)$/m.exec(report['human-readable-text']);
  if (size === null) return 0;
  const regions = CODE_CACHE_MIB / MAX_CODE_REGION_MIB;
  return Math.max(0, Math.floor(regions * (1 - Number(size[1]) / Number(size[2]))) - cpus);
}

/** Updates the instance, since an addition may have been interrupted, and a guest may eject a device. The caller stores it. */
export async function readGrowth(qmp: Qmp, instance: Instance): Promise<void> {
  if (instance.growth === undefined) return;
  const cpus = await cpusWhere(qmp, (path) => path?.startsWith('/machine/peripheral/') === true);
  const devices =
    await qmp.call<{ data: { slot: number; addr: number; size: number } }[]>('query-memory-devices');
  const dimms = devices.map(({ data: { slot, addr, size } }) => ({ slot, addr, sizeMiB: size / MIB }));
  const growth = Growth.parse({ ...instance.growth, cpus, dimms });
  Object.assign(instance, {
    growth,
    cpus: growth.bootCpus + cpus.length,
    memoryMiB: dimms.reduce((sum, { sizeMiB }) => sum + sizeMiB, growth.bootMemoryMiB),
  });
}
