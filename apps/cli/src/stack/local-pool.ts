/** The storage pool of a stack on one machine: one folder that all its nodes share. */
import { chmod, mkdir, readdir } from 'node:fs/promises';
import { initPool, POOL_MARKER } from '@drvs/drvmm-core/storage';
import type { DataFolder } from './data-folder.js';

export async function makeLocalPool({ pool }: DataFolder): Promise<void> {
  await mkdir(pool, { recursive: true });
  await chmod(pool, 0o711);
  if (!(await readdir(pool)).includes(POOL_MARKER)) initPool(pool);
}
