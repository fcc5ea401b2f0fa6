import { existsSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { compareVersions, StorageVersion, UNVERSIONED } from '@drvs/contracts';
import { z } from 'zod';
import { hostFiles } from '../vfs/host-files.js';
import { Journal } from '../vfs/journal.js';

/** What the journal of a copy of a DRVM's files says about it. */
export const Copy = z.object({
  /** Null: it has no stamp. */
  drvmId: z.string().nullable(),
  version: StorageVersion,
  /** Of its latest change, by the primary's clock. It orders copies of one version. */
  changedAt: z.number(),
  /** Why it cannot be opened. */
  damage: z.string().nullable(),
  /** The DRVM's programs are in an image on the primary. Missing: unknown. */
  isSuspended: z.boolean().optional(),
});
export type Copy = z.infer<typeof Copy>;

/** Positive when `a` is the better one. */
export const compareCopies = (a: Copy, b: Copy): number =>
  Number(a.damage === null) - Number(b.damage === null) ||
  compareVersions(a.version, b.version) ||
  a.changedAt - b.changedAt;

/** Reads copies without changing them; each journal once, until it changes. */
export class CopyInspector {
  readonly #known = new Map<string, { state: string; copy: Copy }>();

  /** @returns null when the folder has no files of a DRVM */
  inspect(folder: string): Copy | null {
    const path = join(folder, 'vfs', 'metadata');
    const copy: Copy = { drvmId: null, version: UNVERSIONED, changedAt: 0, damage: null };
    const found = statSync(path, { throwIfNoEntry: false });
    if (found === undefined)
      return hostFiles.list(join(folder, 'vfs', 'data')).length === 0
        ? null
        : { ...copy, damage: `${path} is missing` };
    const state = `${found.ino}:${found.size}:${found.ctimeMs}`;
    const known = this.#known.get(folder);
    if (known?.state === state) return known.copy;
    try {
      Journal.read(path, (record) => {
        if (record.kind === 'stamp') Object.assign(copy, { drvmId: record.drvmId, version: record.version });
        else if ('at' in record) copy.changedAt = Math.max(copy.changedAt, record.at);
        else if ('changedMs' in record) copy.changedAt = Math.max(copy.changedAt, record.changedMs);
      });
    } catch (error) {
      copy.damage = (error as Error).message;
    }
    const data = join(folder, 'vfs', 'data');
    if (copy.drvmId !== null && !existsSync(data)) return { ...copy, damage: `${data} is missing` };
    this.#known.set(folder, { state, copy });
    return copy;
  }
}
