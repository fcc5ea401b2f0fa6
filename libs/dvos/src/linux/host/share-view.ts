/**
 * Files that show tasks their slice in place of the node, where programs look for the number of CPUs and the size of memory.
 * Unlike those of LXCFS they are plain files, so they need no daemon, and a task that has one open can move.
 */
import { existsSync, readFileSync, truncateSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { slotsOf } from '../../supervisor/init/settings.js';
import type { Bind } from './oci-spec.js';
import { writeReadable } from './public-files.js';
import { CPU_TOPOLOGY } from './task-root.js';

export const SHARE_FILES = ['/proc/meminfo', '/proc/cpuinfo', `${CPU_TOPOLOGY}/online`];
const UNCOUNTED = [
  'Buffers',
  'Cached',
  'SwapCached',
  'Inactive',
  'SwapTotal',
  'SwapFree',
  'Shmem',
  'Slab',
  'SReclaimable',
];

export interface Share {
  cpuMilli: number;
  memoryBytes: number;
  usedBytes: number;
}

export class ShareView {
  #cpus = 0;

  constructor(private readonly folder: string) {}

  get binds(): Bind[] {
    return SHARE_FILES.map((destination) => ({
      source: join(this.folder, basename(destination)),
      destination,
    }));
  }

  update(share: Share): void {
    const path = (name: string): string => join(this.folder, name);
    const isNew = !existsSync(path('meminfo'));
    if (isNew || this.#cpus !== slotsOf(share)) {
      const processors = readFileSync('/proc/cpuinfo', 'utf8')
        .split(/^(?=processor\s*:)/m)
        .slice(0, slotsOf(share));
      replaceContents(path('cpuinfo'), processors.join(''));
      replaceContents(path('online'), processors.length > 1 ? `0-${processors.length - 1}\n` : '0\n');
      this.#cpus = slotsOf(share);
    }
    replaceContents(path('meminfo'), meminfoOf(share));
  }
}

/** In place, as tasks have the file mounted. A reader never finds it empty. */
function replaceContents(path: string, text: string): void {
  if (!existsSync(path)) writeReadable(path, text);
  writeFileSync(path, text, { flag: 'r+' });
  truncateSync(path, Buffer.byteLength(text));
}

/** Always of one length, so that each field stays where a reader expects it. */
function meminfoOf({ memoryBytes, usedBytes }: Share): string {
  const free = Math.max(0, memoryBytes - usedBytes);
  const counted = { MemTotal: memoryBytes, MemFree: free, MemAvailable: free, Active: memoryBytes - free };
  return [...Object.entries(counted), ...UNCOUNTED.map((name) => [name, 0] as const)]
    .map(([name, bytes]) => `${`${name}:`.padEnd(15)}${String(Math.floor(bytes / 1_024)).padStart(12)} kB\n`)
    .join('');
}
