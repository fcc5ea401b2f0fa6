import { LINUX_UIDS_PER_DRVM } from '@drvs/contracts';

export interface IdMapping {
  containerID: number;
  hostID: number;
  size: number;
}

/** The DRVM's range of host ids, with gaps for `own`: host ids by their number in the task. */
export function idMappings(firstId: number, own: ReadonlyMap<number, number> = new Map()): IdMapping[] {
  const mappings: IdMapping[] = [];
  let next = 0;
  const fillUpTo = (id: number): void => {
    const size = Math.min(id, LINUX_UIDS_PER_DRVM) - next;
    if (size > 0) mappings.push({ containerID: next, hostID: firstId + next, size });
  };
  for (const [containerID, hostID] of [...own].sort(([a], [b]) => a - b)) {
    fillUpTo(containerID);
    mappings.push({ containerID, hostID, size: 1 });
    next = containerID + 1;
  }
  fillUpTo(LINUX_UIDS_PER_DRVM);
  return mappings;
}
