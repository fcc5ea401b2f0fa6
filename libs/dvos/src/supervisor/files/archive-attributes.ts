/** The extended attributes of a backup. Tasks can set only those of the namespace `user`, besides ACLs (archive-acls.ts). */
import type { ArchiveEntry } from '@drvs/contracts';
import { type Inode, unless } from './directory.js';
import type { FileCalls } from './file-calls.js';

type Attributes = NonNullable<ArchiveEntry['attributes']>;

const gone = unless('ENOENT', 'ESTALE');
/** A file system that has no attributes, or no room for them in one inode. */
const refused = unless('ENOTSUP', 'E2BIG', 'ERANGE', 'ENOSPC');

/** The file must be readable. @returns undefined if it has none */
export async function readAttributes(
  calls: FileCalls,
  file: Pick<Inode, 'path'>,
): Promise<Attributes | undefined> {
  const attributes: Attributes = {};
  for (const name of ((await calls.attributeNames(file).catch(gone)) ?? []).sort()) {
    const value = name.startsWith('user.') && (await calls.attribute(file, name).catch(gone));
    if (value) attributes[name] = value.toString('base64');
  }
  return Object.keys(attributes).length > 0 ? attributes : undefined;
}

/** The file must be writable. @returns whether the pool has taken all of them */
export async function writeAttributes(
  calls: FileCalls,
  file: Inode,
  attributes: Attributes,
): Promise<boolean> {
  let isComplete = true;
  for (const [name, value] of Object.entries(attributes))
    if ((await calls.setAttribute(file, name, Buffer.from(value, 'base64')).catch(refused)) === null)
      isComplete = false;
  return isComplete;
}
