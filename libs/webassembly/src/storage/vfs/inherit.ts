import { EAGAIN, type Endpoint } from '@drvs/drvmm-core';
import { MAX_OPEN_FILES } from '../../abi/file-limits.js';
import { EBADCALL, EBADF, OK } from '../../abi/statuses.js';
import { type Descriptor, ProcessFiles } from './filedes.js';
import type { VfsState } from './state.js';

const STANDARD_ERROR = 2;

/** (descriptor of the child, descriptor of its parent) */
export type DescriptorPair = readonly [child: number, parent: number];

/**
 * A spawned child gets its parent's descriptors: the same open files, so that they share positions. With `pairs`, only its
 * standard streams, the directories opened to it by name, and what the pairs say. @returns OK, or a negative status
 */
export function inherit(
  vfs: VfsState,
  parent: Endpoint,
  child: Endpoint,
  pairs: readonly DescriptorPair[] | null,
): number {
  const from = vfs.processes.get(parent);
  if (from === undefined) return EBADCALL;
  const given = new Map<number, Descriptor>();
  const displaced: Descriptor[] = [];
  for (const fd of from.numbers()) {
    const descriptor = from.find(fd, 0) as Descriptor;
    const isGiven = pairs === null ? !descriptor.closesAtExec : fd <= 2 || descriptor.preopenName !== null;
    if (isGiven) given.set(fd, descriptor);
  }
  for (const [to, fd] of pairs ?? []) {
    const descriptor = from.find(fd, 0);
    if (typeof descriptor === 'number' || to < 0 || to >= MAX_OPEN_FILES) return EBADF;
    const before = given.get(to);
    const isAmongDirectories = to > STANDARD_ERROR && descriptor.preopenName === null;
    given.set(to, isAmongDirectories ? { ...descriptor, isPassed: true } : descriptor);
    if (to > STANDARD_ERROR && before != null && before.preopenName !== null) displaced.push(before);
  }
  // Programs look for their directories from 3 on, without a gap.
  for (const directory of displaced) {
    let fd = STANDARD_ERROR + 1;
    while (given.has(fd)) fd++;
    given.set(fd, directory);
  }
  if (!from.mayPassOn(given.size)) return EAGAIN;
  const process = new ProcessFiles(child, from.line, vfs.descriptorRoom);
  from.passOn(process);
  for (const [fd, descriptor] of given) process.put(fd, { ...descriptor, closesAtExec: false });
  vfs.processes.set(child, process);
  return OK;
}
