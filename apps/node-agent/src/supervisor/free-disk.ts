/** A container that cannot write dies and is started again, so a full disk is named before that, or in its place. */
import { statfsSync } from 'node:fs';
import { DrvsError, isDiskFull, nodeDiskFull } from '@drvs/contracts';

const MIB = 2 ** 20;
/** A DRVM's files leave 32 MiB to the host, and a new one needs room beyond that for its programs. */
export const FREE_FOR_NEW_BYTES = 64 * MIB;
/** One that is here may start with less, so that its users can remove files. */
export const FREE_TO_START_BYTES = MIB;

const freeBytes = (folder: string): number => {
  const { bavail, bsize } = statfsSync(folder);
  return bavail * bsize;
};

/** @throws DrvsError InsufficientResources */
export function requireFreeBytes(folder: string, bytes: number): void {
  if (freeBytes(folder) < bytes) throw nodeDiskFull();
}

/** The error of a container that was not started or changed: the disk's, if that is the likely cause. */
export function blameFullDisk(folder: string, error: unknown): unknown {
  const hasDied = error instanceof DrvsError && error.code === 'ContainerUnreachable';
  const isFull = isDiskFull(error) || (hasDied && freeBytes(folder) < FREE_FOR_NEW_BYTES);
  return isFull ? nodeDiskFull(error) : error;
}
