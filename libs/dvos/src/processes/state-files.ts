/** Changes to the files of a state folder that cannot harm a later primary, however late they arrive. Call them inside `guard`. */
import { randomUUID } from 'node:crypto';
import { constants } from 'node:fs';
import { open, rename, rm, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { writeDurablyAsync } from '@drvs/drvmm-core/storage';
import { ifMissing, type StateFolder } from './state-folder.js';

const draftFor = async ({ term }: StateFolder, path: string): Promise<string> =>
  join((await term?.draftFolder()) ?? dirname(path), `${randomUUID()}.new`);

/** Creates or replaces a file as a whole. */
export async function replaceFile(
  state: StateFolder,
  path: string,
  contents: string | Uint8Array,
  { syncs = true } = {},
): Promise<void> {
  const draft = await draftFor(state, path);
  if (syncs) return writeDurablyAsync(path, contents, { draft });
  try {
    await writeFile(draft, contents, { mode: 0o600 });
    await rename(draft, path);
  } catch (error) {
    await rm(draft, { force: true });
    throw error;
  }
}

/** Appends to a file that this primary has created with `replaceFile`. */
export async function appendToFile(
  state: StateFolder,
  path: string,
  contents: string | Uint8Array,
  { syncs = true } = {},
): Promise<void> {
  await using file = await open(path, constants.O_WRONLY | constants.O_APPEND);
  // Checked after the open, which may have found a successor's file under that name.
  await state.term?.requireLatest();
  await file.writeFile(contents);
  if (syncs) await file.datasync();
}

/** A missing file is no error. */
export async function removeFile(state: StateFolder, path: string): Promise<void> {
  const draft = await draftFor(state, path);
  await rename(path, draft).catch(ifMissing(undefined));
  await rm(draft, { force: true });
}
