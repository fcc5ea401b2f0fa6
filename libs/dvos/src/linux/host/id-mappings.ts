import { FIRST_SITE_UID, LINUX_UIDS_PER_DRVM, NOBODY_UID } from '@drvs/contracts';

export interface IdMapping {
  containerID: number;
  hostID: number;
  size: number;
}

/** The kernel takes a map of one page, which holds about this many single ids. */
const MAX_SINGLE_IDS = 129;

/** The DRVM's range of host ids, with gaps for `own`: host ids by their number in the task. */
export function idMappings(firstId: number, own: ReadonlyMap<number, number> = new Map()): IdMapping[] {
  const mappings: IdMapping[] = [];
  let next = 0;
  const fillUpTo = (id: number): void => {
    const size = Math.min(id, LINUX_UIDS_PER_DRVM) - next;
    if (size > 0) mappings.push({ containerID: next, hostID: firstId + next, size });
  };
  const singles = [...own]
    .sort(([a], [b]) => a - b)
    .map(([containerID, hostID]) => ({ containerID, hostID, size: 1 }));
  for (const mapping of singles.length > MAX_SINGLE_IDS ? joined(singles, firstId) : singles) {
    fillUpTo(mapping.containerID);
    mappings.push(mapping);
    next = mapping.containerID + mapping.size;
  }
  fillUpTo(LINUX_UIDS_PER_DRVM);
  return mappings;
}

/**
 * Joins ids that map to themselves into ranges, which never span the system's ids, `nobody` or the DRVM's host ids.
 * The ids between them give no rights, because a task cannot change its groups.
 */
function joined(singles: readonly IdMapping[], firstId: number): IdMapping[] {
  const ranges: IdMapping[] = [];
  for (const single of singles) {
    const last = ranges.at(-1);
    const joins =
      last !== undefined &&
      [last, single].every(({ containerID, hostID }) => containerID === hostID && hostID >= FIRST_SITE_UID) &&
      ![NOBODY_UID, firstId].some((id) => last.hostID < id && id < single.hostID);
    if (joins) last.size = single.hostID - last.hostID + 1;
    else ranges.push({ ...single });
  }
  return ranges;
}
