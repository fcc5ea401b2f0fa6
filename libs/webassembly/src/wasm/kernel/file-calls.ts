/** Calls of the `dvos` module about files: what POSIX has and WASI lacks. VFS serves them. */

import { EFAULT, OK, SUSPENDED } from '@drvs/drvmm-core';
import { TERMIOS_BYTES } from '../../abi/termios.js';
import {
  ACCESS,
  CLOEXEC,
  GROUP,
  IOCTL_COLUMNS,
  IOCTL_REQUEST,
  IOCTL_VALUE,
  LENGTH,
  LOCK_OPERATION,
  LOOKUP,
  MODE,
  PIPE_FLAGS,
  PIPE_READER,
  PIPE_WRITER,
  POSITION,
  SECOND_FD,
  TTY_GET_ATTRIBUTES,
  TTY_GET_GROUP,
  TTY_GET_SIZE,
  TTY_IS,
  TTY_SET_ATTRIBUTES,
  TTY_SET_GROUP,
  TTY_SET_SIZE,
  USER,
  VFS_ACCESS,
  VFS_CHMOD,
  VFS_CHOWN,
  VFS_CLOEXEC,
  VFS_DUP,
  VFS_DUP2,
  VFS_FLOCK,
  VFS_IOCTL,
  VFS_LOCK_RANGE,
  VFS_OWNER,
  VFS_PIPE,
  VFS_SYNC,
  VFS_UMASK,
} from '../../abi/vfs-calls.js';
import { isInside } from '../wasi/guest-memory.js';
import { ask, begin, mustWait, result } from '../wasi/vfs-request.js';
import type { Caller } from './caller.js';

/** Asks VFS about the file at a path of the guest's memory. */
function askOfPath(
  c: Caller,
  call: number,
  directory: number,
  path: number,
  length: number,
  words: Readonly<Record<number, number>>,
): number {
  if (!isInside(c, path, length >>> 0)) return EFAULT;
  const at = path >>> 0;
  return ask(c, call, directory, words, c.bytes().subarray(at, at + (length >>> 0)));
}

function terminal(c: Caller, fd: number, request: number, value = 0, more = 0, data?: Uint8Array): number {
  const words = { [IOCTL_REQUEST]: request, [IOCTL_VALUE]: value, [IOCTL_COLUMNS]: more };
  return ask(c, VFS_IOCTL, fd, words, data);
}

export const fileCalls = {
  pipe(c: Caller, pointer: number, flags: number): number {
    if (!isInside(c, pointer, 8)) return EFAULT;
    const status = ask(c, VFS_PIPE, 0, { [PIPE_FLAGS]: flags });
    if (status !== OK) return status;
    c.view().setInt32(pointer >>> 0, c.message.words[PIPE_READER]!, true);
    c.view().setInt32((pointer >>> 0) + 4, c.message.words[PIPE_WRITER]!, true);
    return OK;
  },
  dup: (c: Caller, fd: number, min: number) => ask(c, VFS_DUP, fd, { [SECOND_FD]: min }),
  dup2(c: Caller, fd: number, to: number): number {
    c.streams.forget(c.endpoint, to);
    return ask(c, VFS_DUP2, fd, { [SECOND_FD]: to });
  },

  chmod: (c: Caller, directory: number, path: number, length: number, mode: number) =>
    askOfPath(c, VFS_CHMOD, directory, path, length, { [MODE]: mode }),
  chown: (
    c: Caller,
    directory: number,
    path: number,
    length: number,
    uid: number,
    gid: number,
    lookup: number,
  ) => askOfPath(c, VFS_CHOWN, directory, path, length, { [USER]: uid, [GROUP]: gid, [LOOKUP]: lookup }),
  access: (c: Caller, directory: number, path: number, length: number, wanted: number) =>
    askOfPath(c, VFS_ACCESS, directory, path, length, { [ACCESS]: wanted }),
  owner(c: Caller, directory: number, path: number, length: number, lookup: number, owner: number): number {
    if (!isInside(c, owner, 8)) return EFAULT;
    const mode = askOfPath(c, VFS_OWNER, directory, path, length, { [LOOKUP]: lookup });
    if (mode < 0) return mode;
    c.view().setInt32(owner >>> 0, c.message.words[USER]!, true);
    c.view().setInt32((owner >>> 0) + 4, c.message.words[GROUP]!, true);
    return mode;
  },
  sync: (c: Caller) => ask(c, VFS_SYNC, 0),
  umask: (c: Caller, mode: number) => ask(c, VFS_UMASK, 0, { [MODE]: mode }),

  flock: (c: Caller, fd: number, operation: number) => ask(c, VFS_FLOCK, fd, { [LOCK_OPERATION]: operation }),

  lock_range(c: Caller, fd: number, operation: number, from: bigint, length: bigint): number {
    if (c.step === 0) {
      begin(c, VFS_LOCK_RANGE, fd);
      c.message.words[LOCK_OPERATION] = operation;
      c.message.doubles[POSITION] = Number(from);
      c.message.doubles[LENGTH] = Number(length);
      if (mustWait(c)) return SUSPENDED;
    }
    return result(c);
  },

  isatty: (c: Caller, fd: number) => terminal(c, fd, TTY_IS),
  tcgetpgrp: (c: Caller, fd: number) => terminal(c, fd, TTY_GET_GROUP),
  tcsetpgrp: (c: Caller, fd: number, group: number) => terminal(c, fd, TTY_SET_GROUP, group),
  tcgetattr(c: Caller, fd: number, pointer: number): number {
    if (!isInside(c, pointer, TERMIOS_BYTES)) return EFAULT;
    const status = terminal(c, fd, TTY_GET_ATTRIBUTES);
    if (status === OK) c.bytes().set(c.replyData(), pointer >>> 0);
    return status;
  },
  tcsetattr(c: Caller, fd: number, when: number, pointer: number): number {
    if (!isInside(c, pointer, TERMIOS_BYTES)) return EFAULT;
    const at = pointer >>> 0;
    return terminal(c, fd, TTY_SET_ATTRIBUTES, when, 0, c.bytes().subarray(at, at + TERMIOS_BYTES));
  },
  tcgetwinsize(c: Caller, fd: number, pointer: number): number {
    if (!isInside(c, pointer, 4)) return EFAULT;
    const status = terminal(c, fd, TTY_GET_SIZE);
    if (status !== OK) return status;
    c.view().setUint16(pointer >>> 0, c.message.words[IOCTL_VALUE]!, true);
    c.view().setUint16((pointer >>> 0) + 2, c.message.words[IOCTL_COLUMNS]!, true);
    return OK;
  },
  tcsetwinsize: (c: Caller, fd: number, rows: number, columns: number) =>
    terminal(c, fd, TTY_SET_SIZE, rows, columns),

  cloexec: (c: Caller, fd: number, value: number) => ask(c, VFS_CLOEXEC, fd, { [CLOEXEC]: value }),
};
