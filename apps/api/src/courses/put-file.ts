import { createHash, randomUUID } from 'node:crypto';
import { posix } from 'node:path';
import type { FileStat } from '@drvs/contracts';
import { type Call, contentOf, PIECE_BYTES, statOf } from './drvm-visits.js';

export interface Version {
  size: number;
  sha256: string;
}

export interface HandedOutFile extends Version {
  path: string;
  mode: number;
  /** What the course has handed out at this path, including this. */
  versions: readonly Version[];
  content(): Promise<Uint8Array>;
}

/**
 * Writes a file unless something other than a handed-out version is in its place. With `replace`, that is renamed first.
 * @param beforeReplacing may refuse that a file is replaced
 * @returns whether there was such a changed file
 */
export async function putFile(
  call: Call,
  file: HandedOutFile,
  replace: boolean,
  beforeReplacing = (): void => {},
): Promise<boolean> {
  const { path } = file;
  const found = await statOf(call, path);
  const version = found && (await versionOf(call, found, file));
  if (version?.sha256 === file.sha256) return false;
  let isChanged = found !== null && version === undefined;
  if (isChanged && !replace) return true;

  if (found !== null) beforeReplacing();
  const draft = posix.join(posix.dirname(path), `.${randomUUID()}.part`);
  const discard = () => call('file.remove', { path: draft });
  try {
    const content = await file.content();
    for (let offset = 0; offset === 0 || offset < content.length; offset += PIECE_BYTES) {
      const piece = content.subarray(offset, offset + PIECE_BYTES);
      await call(
        'file.write',
        { path: draft, offset, parents: offset === 0, mustExist: offset > 0, mode: file.mode },
        piece,
      );
    }
    // It may have been saved during the upload.
    const now = await statOf(call, path);
    isChanged =
      now !== null && (isChanged || now.modifiedAt !== found?.modifiedAt || now.size !== found.size);
    if (isChanged && !replace) return await discard().then(() => true);
    if (isChanged) await call('file.rename', { from: path, to: await freeName(call, path) });
    await call('file.rename', { from: draft, to: path, keep: 'owner' });
    return isChanged;
  } catch (error) {
    await discard().catch(() => undefined);
    throw error;
  }
}

/** Whether something other than a handed-out version is in the file's place. */
export async function isChangedIn(call: Call, file: HandedOutFile): Promise<boolean> {
  const found = await statOf(call, file.path);
  return found !== null && (await versionOf(call, found, file)) === undefined;
}

async function versionOf(
  call: Call,
  { kind, size }: FileStat,
  file: HandedOutFile,
): Promise<Version | undefined> {
  if (kind !== 'file' || !file.versions.some((version) => version.size === size)) return undefined;
  const content = await contentOf(call, file.path, size);
  const sha256 = content && createHash('sha256').update(content).digest('hex');
  return file.versions.find((version) => version.sha256 === sha256);
}

/** `main.c.~1~`, as `cp --backup=numbered` names it. */
async function freeName(call: Call, path: string): Promise<string> {
  for (let number = 1; ; number++) {
    const name = `${path}.~${number}~`;
    if ((await statOf(call, name)) === null) return name;
  }
}
