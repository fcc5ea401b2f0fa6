/**
 * Gives each new task its own copy of the library of native/identity. The copy is in the task's `/dev`, which the task cannot write
 * and a checkpoint contains, so a task keeps one build of it on every node and through upgrades.
 */
import { existsSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { execute } from '../../host/programs.js';
import { initProgramFolder } from '../../supervisor/host/init-program.js';
import { isRepairing } from './checkpoint/repairs.js';
import type { OciHook } from './oci-spec.js';

export const IDENTITY_FOLDER = '/dev/.drvs';
export const IDENTITY_LIBRARY = `${IDENTITY_FOLDER}/identity.so`;
/** A container's own copy (native/host/enter-container.c). */
export const containerLibraryOf = (libc: 'glibc' | 'musl'): string =>
  `${IDENTITY_FOLDER}/identity-${libc}.so`;
/** In a generated root. `/etc/ld.so.preload` leads to the task's copy, and so nowhere in a task of release 0.4.0. */
export const PRELOAD_LIST = '.drvs/ld.so.preload';

/** $0: the task's root. An image with glibc's cache is one of glibc, even if it has musl too. */
const INSTALL = `umask 022; cd "$0"; mkdir .${IDENTITY_FOLDER}; echo >.${IDENTITY_FOLDER}/walking
build=identity.so; set -- lib/ld-musl-*.so.1
if [ ! -e etc/ld.so.cache ] && { [ -L "$1" ] || [ -e "$1" ]; }; then build=identity-musl.so; echo >.${IDENTITY_FOLDER}/musl; fi
cp ${PRELOAD_LIST} .${IDENTITY_FOLDER}
exec cp --sparse=always .drvs/bin/$build .${IDENTITY_LIBRARY}`;

/** @returns nothing in a slice that an agent of release 0.4.0 has opened */
export const identityHook = (root: string, programs: string): OciHook | undefined =>
  isRepairing('identity') && existsSync(join(programs, 'identity.so'))
    ? { path: '/bin/sh', args: ['sh', '-ec', INSTALL, root], env: ['PATH=/usr/bin:/bin'] }
    : undefined;

/** $0: the task's /dev, where only its root can create files; $1 and $2: that account's ids; $3: the library. */
const ADD = `cd "$0"; exec <"$3" setpriv --reuid="$1" --regid="$2" --clear-groups sh -ec 'umask 022; mkdir -p .drvs; cd .drvs
dd conv=sparse bs=4096 status=none of=draft$$; ln draft$$ transfers.so || [ -e transfers.so ]; rm draft$$'`;

/** For a task whose own library has no entries: adds this release's, to finish its transfers (TRANSFERS_LIBRARY in native/identity/table.h). */
export async function addTransfersLibrary(pid: number): Promise<void> {
  const root = `/proc/${pid}/root`;
  // The process may have ended. The host's own /dev belongs to root.
  const dev = statSync(`${root}/dev`, { throwIfNoEntry: false });
  if (!dev?.uid || existsSync(`${root}${IDENTITY_FOLDER}/transfers.so`)) return;
  const library = join(await initProgramFolder(), 'identity.so');
  await execute('sh', ['-ec', ADD, `${root}/dev`, String(dev.uid), String(dev.gid), library]);
}

/** @param pids of a task's processes, on the host */
export const hasIdentityLibrary = (pids: readonly number[]): boolean =>
  pids.some((pid) => existsSync(`/proc/${pid}/root${IDENTITY_LIBRARY}`));
