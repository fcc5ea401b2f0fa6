export interface HostIds {
  readonly uid: number;
  readonly gid: number;
  readonly groups: readonly number[];
}

/**
 * Runs `work` with the permissions of `ids`, so that the kernel decides what it may do. The ids are those of the whole
 * process, which must be root's and must touch no other file meanwhile.
 */
export async function actingAs<T>({ uid, gid, groups }: HostIds, work: () => Promise<T>): Promise<T> {
  try {
    process.setgroups!(groups);
    process.setegid!(gid);
    process.seteuid!(uid);
    return await work();
  } finally {
    process.seteuid!(0);
    process.setegid!(0);
    process.setgroups!([]);
  }
}
