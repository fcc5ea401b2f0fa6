/** The file that makes a folder a storage pool. An unmounted mount point has none, so nothing is ever stored there. */
import { randomUUID } from 'node:crypto';
import { chmodSync, linkSync, mkdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { DrvsError, valueOr } from '@drvs/contracts';
import { z } from 'zod';
import { writeDurably } from './durable-file.js';

export const POOL_MARKER = 'drvs-pool.json';
const VERSION = 1;

const Versioned = z.object({ version: z.int().min(1) });
const Marker = z.object({ version: z.literal(VERSION), id: z.uuid() });

/** @throws DrvsError when the marker is damaged or from a later version */
export function poolIdIn(text: string, folder: string): string {
  const json: unknown = valueOr(() => JSON.parse(text), null);
  const marker = Marker.safeParse(json);
  if (marker.success) return marker.data.id;
  const version = Versioned.safeParse(json).data?.version ?? VERSION;
  if (version > VERSION) {
    throw new DrvsError('StateConflict', `the storage pool ${folder} has version ${version}`, {
      hint: `Update this agent, which supports version ${VERSION}.`,
    });
  }
  throw new DrvsError('StateConflict', `${join(folder, POOL_MARKER)} is damaged`, {
    hint: 'Restore it from a backup, or remove it and run the agent with `init-pool`.',
  });
}

/** Makes an existing folder a pool, unless it is one already. @returns the pool's id */
export function initPool(folder: string): string {
  const marker = join(folder, POOL_MARKER);
  const id = randomUUID();
  const draft = `${marker}.${id}`;
  try {
    // Supervisors run as other users, and must pass through.
    for (const [name, mode] of [
      ['drvms', 0o711],
      ['trash', 0o700],
    ] as const) {
      unlessExisting(() => mkdirSync(join(folder, name)));
      chmodSync(join(folder, name), mode);
    }
    writeDurably(draft, `${JSON.stringify({ version: VERSION, id })}\n`, { mode: 0o644 });
    // Unlike a rename, a link never replaces the marker of a pool that is in use.
    unlessExisting(() => linkSync(draft, marker));
    rmSync(draft);
    return poolIdIn(readFileSync(marker, 'utf8'), folder);
  } catch (error) {
    if (error instanceof DrvsError) throw error;
    throw new DrvsError('InvalidInput', `${folder} cannot be a storage pool: ${(error as Error).message}`, {
      hint: 'Name an existing folder that this user can write, on a mounted POSIX file system.',
    });
  }
}

function unlessExisting(create: () => void): void {
  try {
    create();
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error;
  }
}
