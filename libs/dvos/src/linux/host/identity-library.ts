/**
 * Gives each new task its own copy of the library of native/identity. The copy is in the task's `/dev`, which the task cannot write
 * and a checkpoint contains, so a task keeps one build of it on every node and through upgrades.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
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

/** @param pids of a task's processes, on the host */
export const hasIdentityLibrary = (pids: readonly number[]): boolean =>
  pids.some((pid) => existsSync(`/proc/${pid}/root${IDENTITY_LIBRARY}`));
