import { type Credentials, ROOT_UID } from '../../abi/credentials.js';

const OWNED = /^(uid|gid):(\d+)\//;

/**
 * Names below `uid:N/` are that user's, those below `gid:N/` that group's, and all others everybody's. The owner is in the name
 * because a lock or a process group exists only while it is used: if it were its first user's, anybody could come first.
 */
export function mayUse({ euid, egid, groups }: Credentials, name: string): boolean {
  const owned = euid === ROOT_UID ? null : OWNED.exec(name);
  if (owned === null) return true;
  const id = Number(owned[2]);
  return owned[1] === 'uid' ? id === euid : id === egid || groups.includes(id);
}
