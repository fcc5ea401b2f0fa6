import { z } from 'zod';

/** The largest user or group ID that fits in the result of a call. */
const Id = z
  .int()
  .min(0)
  .max(2 ** 31 - 1);
/** Groups that a process may have besides its own. */
export const MAX_GROUPS = 64;

/**
 * Who a process is, as in POSIX: its user and its group, real, effective and saved, and its other groups. A child begins with
 * its parent's, and they go with the process from node to node. They are replaced as a whole: processes share them.
 */
export const Credentials = z.object({
  uid: Id,
  euid: Id,
  suid: Id,
  gid: Id,
  egid: Id,
  sgid: Id,
  groups: z.array(Id).max(MAX_GROUPS),
});
export type Credentials = Readonly<z.infer<typeof Credentials>>;

/** The user who may do everything. */
export const ROOT_UID = 0;

/** What users start from outside runs so. */
export const ROOT: Credentials = { uid: 0, euid: 0, suid: 0, gid: 0, egid: 0, sgid: 0, groups: [] };
