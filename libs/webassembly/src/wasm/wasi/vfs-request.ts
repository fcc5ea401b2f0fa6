import { SUSPENDED, VFS } from '@drvs/drvmm-core';
import { MAX_PATH_BYTES } from '../../abi/file-limits.js';
import { FD } from '../../abi/vfs-calls.js';
import type { Caller } from '../kernel/caller.js';
import { ERRNO, errnoOf } from './errno.js';
import { isInside, staging } from './guest-memory.js';

/** Step of a system call whose request is with VFS. */
export const ASKED = 1;

export function begin(caller: Caller, call: number, fd: number): void {
  caller.message.clear();
  caller.message.type = call;
  caller.message.words[FD] = fd;
}

/** Sends it. @returns whether the system call must return SUSPENDED now. */
export function mustWait(caller: Caller, data?: Uint8Array): boolean {
  caller.step = ASKED;
  return caller.sendrec(VFS, data) === SUSPENDED;
}

/** What came of it: the reply's type, or why there is no reply. */
export function result(caller: Caller): number {
  return caller.outcome < 0 ? caller.outcome : caller.message.type;
}

/** Asks VFS. `words` are by their places in the request. @returns its reply's type, or SUSPENDED. */
export function ask(
  c: Caller,
  call: number,
  fd: number,
  words?: Readonly<Record<number, number>>,
  data?: Uint8Array,
): number {
  if (c.step === 0) {
    begin(c, call, fd);
    for (const place in words) c.message.words[Number(place)] = words[Number(place)]!;
    if (mustWait(c, data)) return SUSPENDED;
  }
  return result(c);
}

export function resultErrno(caller: Caller): number {
  return errnoOf(result(caller));
}

/** SUCCESS when a path can be taken from there. */
export function checkPath(caller: Caller, address: number, length: number): number {
  if (!isInside(caller, address, length)) return ERRNO.FAULT;
  return length >>> 0 > MAX_PATH_BYTES ? ERRNO.NAMETOOLONG : ERRNO.SUCCESS;
}

/** A checked path, as bytes of the guest's memory. */
export function pathBytes(caller: Caller, address: number, length: number): Uint8Array {
  const start = address >>> 0;
  return caller.bytes().subarray(start, start + (length >>> 0));
}

/** Two checked paths, one after the other. */
export function twoPaths(
  caller: Caller,
  first: number,
  firstLength: number,
  second: number,
  secondLength: number,
): Uint8Array {
  staging.set(pathBytes(caller, first, firstLength));
  staging.set(pathBytes(caller, second, secondLength), firstLength);
  return staging.subarray(0, firstLength + secondLength);
}
