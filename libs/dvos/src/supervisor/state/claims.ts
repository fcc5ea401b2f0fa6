/**
 * Who may write the state folder. A supervisor becomes the primary by creating the symbolic link `primary/<term>` for the term
 * after the latest. That is atomic on every shared file system, so each term has one winner.
 */
import { mkdir, open, readdir, readlink, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import { ifMissing, type StateFolder } from '../../processes/state-folder.js';
import { Claim } from '../slice/protocol.js';

const folderOf = (state: StateFolder): string => join(state.path, 'primary');

async function read(state: StateFolder, term: number): Promise<Claim> {
  const [index, epoch] = (await readlink(join(folderOf(state), String(term)))).split(':').map(Number);
  return Claim.parse({ index, epoch, term });
}

export function latestClaim(state: StateFolder): Promise<Claim | null> {
  return state.guard(async () => {
    const names = await readdir(folderOf(state)).catch(ifMissing([]));
    const term = names
      .filter((name) => /^\d+$/.test(name))
      .reduce((last, name) => Math.max(last, Number(name)), 0);
    return term === 0 ? null : read(state, term);
  });
}

/** Idempotent. @returns the claim that holds the term: this one, or one that came first */
export function stakeClaim(state: StateFolder, { index, epoch, term }: Claim): Promise<Claim> {
  return state.guard(async () => {
    await mkdir(folderOf(state), { recursive: true });
    await symlink(`${index}:${epoch}`, join(folderOf(state), String(term))).catch(
      (error: NodeJS.ErrnoException) => {
        if (error.code !== 'EEXIST') throw error;
      },
    );
    return read(state, term);
  });
}

/** Call it inside `guard`. */
export async function successorOf(state: StateFolder, { term }: Claim): Promise<Claim | null> {
  // An NFS client remembers that a name is missing, until it opens the folder and finds that changed.
  await using _folder = await open(folderOf(state)).catch(ifMissing(null));
  return await read(state, term + 1).catch(ifMissing(null));
}
