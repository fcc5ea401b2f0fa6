import { EAGAIN, type Endpoint } from '@drvs/drvmm-core';
import { beforeEach, describe, expect, it } from '@jest/globals';
import { EINVAL, OK } from '../../abi/statuses.js';
import {
  FD,
  LENGTH,
  LOCK_OPERATION,
  OPEN_CREATE,
  OPEN_FLAGS,
  POSITION,
  RIGHT,
  RIGHTS,
  VFS_LOCK_RANGE,
  VFS_OPEN,
} from '../../abi/vfs-calls.js';
import { EXCLUSIVE, NOT_BLOCKING, SHARED, UNLOCK } from './lock.js';
import { OF_PROCESS, TEST } from './range-lock.js';
import { VfsHarness } from './testing/vfs-harness.js';

const ONE = 100 as Endpoint;
const TWO = 101 as Endpoint;
let system: VfsHarness;
let fd: number;

beforeEach(() => {
  system = new VfsHarness();
  for (const process of [ONE, TWO]) {
    system.vfs.control.attach(process, { stdinPath: null, directories: [{ path: '/', as: '/' }], ttyId: 8 });
    const words = { [FD]: 3, [OPEN_FLAGS]: OPEN_CREATE, [RIGHTS]: RIGHT.FD_READ };
    fd = system.ask(process, VFS_OPEN, words, 'tmp/table')!.type;
  }
});

/** undefined: it waits. */
const lock = (process: Endpoint, operation: number, from: number, length: number): number | undefined =>
  system.ask(process, VFS_LOCK_RANGE, {
    [FD]: fd,
    [LOCK_OPERATION]: operation,
    ...doubles(from, length),
  })?.type;

/** The words that two doubles of a message are. */
function doubles(from: number, length: number): Record<number, number> {
  const words = new Int32Array(new Float64Array([from, length]).buffer);
  return {
    [2 * POSITION]: words[0]!,
    [2 * POSITION + 1]: words[1]!,
    [2 * LENGTH]: words[2]!,
    [2 * LENGTH + 1]: words[3]!,
  };
}

describe('locks of parts of a file', () => {
  it('keep others from the same bytes alone, and split where a part is given back', () => {
    expect(lock(ONE, EXCLUSIVE, 0, 100)).toBe(OK);
    expect(lock(TWO, EXCLUSIVE, 100, 0)).toBe(OK);
    expect(lock(TWO, SHARED | NOT_BLOCKING, 99, 1)).toBe(EAGAIN);
    expect(lock(ONE, UNLOCK, 40, 20)).toBe(OK);
    expect(lock(TWO, EXCLUSIVE | NOT_BLOCKING, 40, 20)).toBe(OK);
    expect(lock(TWO, EXCLUSIVE | NOT_BLOCKING, 39, 1)).toBe(EAGAIN);
    expect(lock(TWO, EXCLUSIVE | NOT_BLOCKING, 60, 1)).toBe(EAGAIN);
    expect(lock(ONE, SHARED, 0, 40)).toBe(OK);
    expect(lock(TWO, SHARED | NOT_BLOCKING, 0, 40)).toBe(OK);
    expect(lock(ONE, EXCLUSIVE, -1, 4)).toBe(EINVAL);
  });

  it('are waited for, survive a switchover, and go with the open file', () => {
    lock(ONE, EXCLUSIVE, 8, 8);
    expect(lock(TWO, SHARED, 0, 9)).toBeUndefined();
    system.vfs.control.putBackWaiting();
    system.move(system.vfs.control.handover());
    expect(system.replies.has(TWO)).toBe(false);
    system.close(ONE, fd);
    expect(system.replies.get(TWO)?.type).toBe(OK);
  });

  it('may be the process’s own, by whichever descriptor, and go with the first that it closes', () => {
    const mine = OF_PROCESS | NOT_BLOCKING;
    const again = system.ask(ONE, VFS_OPEN, { [FD]: 3, [RIGHTS]: RIGHT.FD_READ }, 'tmp/table')!.type;
    expect(lock(ONE, EXCLUSIVE | mine, 0, 10)).toBe(OK);
    const first = fd;
    fd = again;
    expect(lock(ONE, EXCLUSIVE | mine, 5, 10)).toBe(OK);
    expect(lock(ONE, SHARED | NOT_BLOCKING, 0, 1)).toBe(EAGAIN);
    fd = first;
    expect(lock(TWO, SHARED | OF_PROCESS | TEST, 14, 1)).toBe(EAGAIN);
    expect(lock(TWO, SHARED | OF_PROCESS | TEST, 15, 1)).toBe(OK);
    system.move(system.vfs.control.handover());
    expect(lock(TWO, SHARED | mine, 14, 1)).toBe(EAGAIN);
    system.close(ONE, again);
    expect(lock(TWO, EXCLUSIVE | mine, 0, 0)).toBe(OK);
  });
});
