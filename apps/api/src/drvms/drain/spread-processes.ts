import { capabilitiesOf, committedBytes, type ProcessRow } from '@drvs/contracts';
import type { SpecifiedDrvm } from '../specs/container-spec.js';

const MIB = 1_048_576;

/** A process that must leave its slice, and where there is room for it. */
export interface LeavingProcess {
  pid: number;
  memoryBytes: number;
  reservedBytes?: number;
  replicaGroup?: string;
}

export interface SliceRoom {
  /** The node's name. */
  node: string;
  /** For guests, not used by any. */
  freeBytes: number;
  /** What each process there gets of the CPU falls with their number. */
  cpuMilli: number;
  processes: number;
  replicaGroups?: readonly string[];
}

/**
 * Where each process goes: the largest first, each to the slice that has the most CPU for one more of those that have
 * the memory; of equals to the one with more memory, then to the first. One that fits nowhere goes where the most
 * memory is: whether it really does not fit is for the DVOS to say, which knows. Replicas stay apart where they fit.
 */
export function spreadProcesses(
  processes: readonly LeavingProcess[],
  rooms: readonly SliceRoom[],
): Map<number, string> {
  const left = rooms.map((room) => ({ ...room, groups: new Set(room.replicaGroups) }));
  const targets = new Map<number, string>();
  if (left.length === 0) return targets;
  const largestFirst = processes
    .map((each) => ({ ...each, memoryBytes: committedBytes(each) }))
    .sort((a, b) => b.memoryBytes - a.memoryBytes || a.pid - b.pid);
  for (const { pid, memoryBytes, replicaGroup } of largestFirst) {
    const share = ({ cpuMilli, processes: count }: SliceRoom): number => cpuMilli / (count + 1);
    const fitting = left.filter(({ freeBytes }) => freeBytes >= memoryBytes);
    const by = fitting.length > 0 ? share : ({ freeBytes }: SliceRoom): number => freeBytes;
    const apart = fitting.filter(({ groups }) => !replicaGroup || !groups.has(replicaGroup));
    const among = [apart, fitting].find(({ length }) => length > 0) ?? left;
    const best = among.reduce((found, room) =>
      by(room) > by(found) || (by(room) === by(found) && room.freeBytes > found.freeBytes) ? room : found,
    );
    best.freeBytes -= memoryBytes;
    best.processes++;
    if (replicaGroup) best.groups.add(replicaGroup);
    targets.set(pid, best.node);
  }
  return targets;
}

/** @param processes all of the DRVM */
export function roomsOf(
  { dvos }: SpecifiedDrvm,
  slices: SpecifiedDrvm['slices'],
  processes: readonly ProcessRow[],
): SliceRoom[] {
  return slices.map((slice) => {
    const there = processes.filter(({ node }) => node === slice.node.name);
    return {
      node: slice.node.name,
      cpuMilli: slice.heldCpuMilli,
      processes: there.length,
      replicaGroups: there.flatMap(({ replicaGroup }) => replicaGroup ?? []),
      freeBytes:
        (slice.heldMemoryMiB - capabilitiesOf(dvos).memoryOverheadMiB) * MIB -
        there.reduce((sum, row) => sum + committedBytes(row), 0),
    };
  });
}
