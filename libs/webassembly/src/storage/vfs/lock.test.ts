import { EAGAIN, type Endpoint } from '@drvs/drvmm-core';
import { beforeEach, describe, expect, it } from '@jest/globals';
import { EINVAL, OK } from '../../abi/statuses.js';
import {
  FD,
  LOCK_OPERATION,
  OPEN_CREATE,
  OPEN_FLAGS,
  RIGHT,
  RIGHTS,
  VFS_DUP,
  VFS_FLOCK,
  VFS_OPEN,
} from '../../abi/vfs-calls.js';
import { EXCLUSIVE, SHARED } from './lock.js';
import { VfsHarness } from './testing/vfs-harness.js';

const NOT_BLOCKING = 4;
const UNLOCK = 8;
const ONE = 100 as Endpoint;
const TWO = 101 as Endpoint;
const THREE = 102 as Endpoint;

let system: VfsHarness;
const fds = new Map<Endpoint, number>();
beforeEach(() => {
  system = new VfsHarness();
  for (const process of [ONE, TWO, THREE]) {
    system.vfs.control.attach(process, { stdinPath: null, directories: [{ path: '/', as: '/' }], ttyId: 8 });
    const words = { [FD]: 3, [OPEN_FLAGS]: OPEN_CREATE, [RIGHTS]: RIGHT.FD_READ };
    fds.set(process, system.ask(process, VFS_OPEN, words, 'tmp/lock')!.type);
  }
});

/** undefined: it waits. */
const flock = (process: Endpoint, operation: number, fd = fds.get(process)!): number | undefined =>
  system.ask(process, VFS_FLOCK, { [FD]: fd, [LOCK_OPERATION]: operation })?.type;

describe('locks of files', () => {
  it('are had by one alone or by several together, and waited for', () => {
    expect(flock(ONE, SHARED)).toBe(OK);
    expect(flock(TWO, SHARED)).toBe(OK);
    expect(flock(THREE, EXCLUSIVE | NOT_BLOCKING)).toBe(EAGAIN);
    expect(flock(THREE, EXCLUSIVE)).toBeUndefined();
    expect(flock(ONE, UNLOCK)).toBe(OK);
    expect(system.replies.has(THREE)).toBe(false);
    expect(flock(TWO, UNLOCK)).toBe(OK);
    expect(system.replies.get(THREE)?.type).toBe(OK);
    expect(flock(ONE, SHARED | NOT_BLOCKING)).toBe(EAGAIN);
    expect(flock(ONE, 3)).toBe(EINVAL);
  });

  it('belong to the open file: they go with its last descriptor, or with its process', () => {
    flock(ONE, EXCLUSIVE);
    const copy = system.ask(ONE, VFS_DUP, { [FD]: fds.get(ONE)! })!.type;
    expect(flock(ONE, EXCLUSIVE, copy)).toBe(OK);
    expect(flock(TWO, EXCLUSIVE)).toBeUndefined();
    system.close(ONE, copy);
    expect(system.replies.has(TWO)).toBe(false);
    system.close(ONE, fds.get(ONE)!);
    expect(system.replies.get(TWO)?.type).toBe(OK);
    expect(flock(THREE, SHARED)).toBeUndefined();
    system.vfs.control.detach(TWO);
    expect(system.replies.get(THREE)?.type).toBe(OK);
  });

  it('survive a switchover, with their waiters', () => {
    flock(ONE, EXCLUSIVE);
    expect(flock(TWO, EXCLUSIVE)).toBeUndefined();
    system.vfs.control.putBackWaiting();
    system.move(system.vfs.control.handover());
    expect(system.replies.has(TWO)).toBe(false);
    expect(flock(ONE, UNLOCK)).toBe(OK);
    expect(system.replies.get(TWO)?.type).toBe(OK);
  });
});
