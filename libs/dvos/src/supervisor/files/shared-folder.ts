/**
 * Keeps the people of admitted departments out of `/home/shared`, which belongs to the department that owns the DRVM.
 * All accounts are in the folder's group, so its ACL names people. An ACL of ext4 holds about 500, so it names the fewer.
 */
import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { DrvsError, SHARED_FOLDER } from '@drvs/contracts';
import { z } from 'zod';
import { ACL_ATTRIBUTES, attributeOf } from './archive-acls.js';
import { Inode, SETGID, unless } from './directory.js';
import type { FileCalls } from './file-calls.js';

/** A method of the file server. Its parameters are uids of the host. */
export const GuardSharedFolder = {
  method: 'home.guardShared',
  params: z.object({ insiders: z.array(z.uint32()), outsiders: z.array(z.uint32()) }),
} as const;
type People = z.infer<typeof GuardSharedFolder.params>;

function aclOf({ insiders, outsiders }: People): string {
  const named = (uids: number[], permissions: string): string[] =>
    uids.toSorted((a, b) => a - b).map((uid) => `user:${uid}:${permissions}`);
  const entries =
    outsiders.length <= insiders.length
      ? [...named(outsiders, '---'), 'group::rwx', 'mask::rwx', 'other::r-x']
      : [...named(insiders, 'rwx'), 'group::---', 'mask::rwx', 'other::---'];
  return ['user::rwx', ...entries].join();
}

/**
 * Where the pool cannot store the ACL, an empty folder is closed to everybody.
 * @param folder the DRVM's, in the pool
 * @throws DrvsError StateConflict if the outsiders could still read the folder's files
 */
export async function guardSharedFolder(folder: string, calls: FileCalls, people: People): Promise<void> {
  await using shared = await Inode.at(join(folder, SHARED_FOLDER));
  const result = await calls
    .setAttribute(shared, ACL_ATTRIBUTES.acl, attributeOf(aclOf(people)))
    .catch(unless('ENOTSUP', 'ENOSPC', 'E2BIG', 'ERANGE'));
  if (result !== null || people.outsiders.length === 0) return;
  if ((await readdir(shared.path)).length === 0) return await shared.setMode(SETGID | 0o700);
  throw new DrvsError(
    'StateConflict',
    'the storage pool cannot store the ACL that keeps other departments out of /home/shared',
    {
      hint: 'Ask a manager of the DRVM to move all files out of /home/shared, which is then closed to everybody.',
    },
  );
}
