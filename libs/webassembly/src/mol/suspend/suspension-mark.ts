/**
 * A replica has the files of a suspended DRVM, but not its image. This mark in the replica's folder keeps it from becoming the
 * primary, which would make the image obsolete.
 */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { DrvsError } from '@drvs/contracts';
import { readJson, writeDurably } from '@drvs/drvmm-core/storage';
import { z } from 'zod';
import { ImageFolder } from './image-folder.js';

/** `stops` as in the image's manifest; null: the DRVM is not suspended. */
const Mark = z.object({ stops: z.int().min(0).nullable() });

const pathIn = (folder: string): string => join(folder, 'suspension.json');

export function writeMark(folder: string, stops: number | null): void {
  writeDurably(pathIn(folder), JSON.stringify({ stops }));
}

export function removeMark(folder: string): void {
  rmSync(pathIn(folder), { force: true });
}

/**
 * The `stops` of the image that belongs to the files in this folder, wherever it is.
 * @returns null: there is none; undefined: unknown, as of a replica that release 0.2.0 wrote
 */
export function suspendedAtStop(folder: string): number | null | undefined {
  try {
    return new ImageFolder(folder).head()?.stops ?? readJson(pathIn(folder), Mark)?.stops;
  } catch (error) {
    if (error instanceof DrvsError) return undefined;
    throw error;
  }
}
