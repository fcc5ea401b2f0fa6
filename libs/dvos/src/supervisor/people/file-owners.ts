/** Turns the host's ids in a file's entry into names, and into what the reader may do with the file. */
import {
  type FileStat,
  hostUidOf,
  LINUX_UIDS_PER_DRVM,
  type LinuxSpec,
  TASK_UID,
  type Viewer,
} from '@drvs/contracts';
import type { HostFileStat } from '../files/file-operations.js';
import type { People } from './people.js';
import { maySeePerson } from './visibility.js';

const SYSTEM_NAMES = new Map([
  [0, 'root'],
  [TASK_UID, 'user'],
]);

/** @param actingUid of the account with whose permissions the file was read */
export function ownerNamer(
  people: People,
  linux: Pick<LinuxSpec, 'number'>,
  viewer: Viewer,
  actingUid: number,
): (file: HostFileStat) => FileStat {
  const first = hostUidOf(linux, 0);
  // A site's ids are the same on the host and in a task.
  const inTask = (id: number): number => (id >= first && id < first + LINUX_UIDS_PER_DRVM ? id - first : id);
  const accounts = new Map(people.table!.all.map(({ uid, name }) => [uid, name]));
  return ({ hostIds, ...file }) => {
    if (hostIds === undefined) return file;
    const [uid, gid] = [inTask(hostIds.uid), inTask(hostIds.gid)];
    const account = accounts.get(uid);
    const isOwn = uid === actingUid;
    return {
      ...file,
      owner: account && maySeePerson(people, viewer, account) ? account : (SYSTEM_NAMES.get(uid) ?? `${uid}`),
      group: SYSTEM_NAMES.get(gid) ?? people.groups?.withGid(gid)?.name ?? `${gid}`,
      isOwn,
      // The group's bits are the mask of an ACL, so without them no entry of an ACL permits writing.
      isReadOnly: (file.mode & (isOwn ? 0o200 : 0o022)) === 0,
    };
  };
}
