/** Calls of the `dvos` module about processes. PM serves them. */

import { E2BIG, EAGAIN, EFAULT, EINVAL, MAX_RIDING_BYTES, OK, PM, SUSPENDED } from '@drvs/drvmm-core';
import {
  PM_EXEC,
  PM_FORK,
  PM_GETGID,
  PM_GETGROUPS,
  PM_GETPGID,
  PM_GETPID,
  PM_GETUID,
  PM_KILL,
  PM_LOGIN,
  PM_MIGRATE,
  PM_PASSWD,
  PM_SETEGID,
  PM_SETEUID,
  PM_SETGID,
  PM_SETGROUPS,
  PM_SETPGID,
  PM_SETSID,
  PM_SETUID,
  PM_SPAWN,
  PM_TIMES,
  PM_WAITPID,
} from '../../abi/pm-calls.js';
import { isInside } from '../wasi/guest-memory.js';
import { result } from '../wasi/vfs-request.js';
import type { Caller } from './caller.js';
import { NO_BYTES } from './guest-machine.js';

const PAIR_BYTES = 8;
const STATUS_BYTES = 4;
const GROUP_BYTES = 4;
const TIMES_BYTES = 16;

/** Asks PM with words from 2 on. @returns its reply's type, or SUSPENDED. */
export function askPm(c: Caller, call: number, a = 0, b = 0, data?: Uint8Array): number {
  if (c.step === 0) {
    c.message.clear();
    c.message.type = call;
    c.message.words[2] = a;
    c.message.words[3] = b;
    c.step = 1;
    if (c.sendrec(PM, data) === SUSPENDED) return SUSPENDED;
  }
  return result(c);
}

/** The same where the second word of the reply is the result. */
function secondOf(c: Caller, call: number, a = 0): number {
  const status = askPm(c, call, a);
  return status < 0 ? status : c.message.words[2]!;
}

/** A refused fork returns only after this delay: a fork bomb that has filled the DRVM leaves its CPU to the others. */
const REFUSAL_DELAY_MS = 500;
const STEP_REFUSED = 2;

function childOrRefusal(c: Caller, status: number): number {
  if (c.step === STEP_REFUSED) return EAGAIN;
  if (status !== EAGAIN) return status;
  c.step = STEP_REFUSED;
  return c.sleepUntil(c.monotonicMs() + REFUSAL_DELAY_MS);
}

/** A copy of a piece of the guest's memory, or EFAULT. */
function piece(c: Caller, pointer: number, length: number): Uint8Array | number {
  const at = pointer >>> 0;
  const end = at + (length >>> 0);
  return end > c.bytes().length ? EFAULT : c.bytes().slice(at, end);
}

/** Sends PM pieces of the guest's memory (pointer, length), with their lengths from word 2 on. @returns its reply's type, or SUSPENDED. */
function sendToPm(c: Caller, call: number, places: readonly number[]): number {
  if (c.step === 0) {
    c.message.clear();
    c.message.type = call;
    const pieces: Uint8Array[] = [];
    for (let at = 0; at < places.length; at += 2) {
      const bytes = piece(c, places[at]!, places[at + 1]!);
      if (typeof bytes === 'number') return bytes;
      c.message.words[2 + pieces.length] = bytes.length;
      pieces.push(bytes);
    }
    const data = Buffer.concat(pieces);
    if (data.length > MAX_RIDING_BYTES) return E2BIG;
    c.step = 1;
    if (c.sendrec(PM, data) === SUSPENDED) return SUSPENDED;
  }
  return result(c);
}

const environment = (c: Caller): Buffer => Buffer.from(c.env.map((variable) => `${variable}\0`).join(''));

type ProgramArguments = [
  directory: number,
  path: number,
  pathLength: number,
  args: number,
  argsLength: number,
  env: number,
  envLength: number,
];

/** Sends PM what is to be run, with `more` behind it. @returns OK when there is a reply, SUSPENDED, or why it was not sent */
function askToRun(
  c: Caller,
  call: number,
  [directory, path, pathLength, args, argsLength, env, envLength]: [...ProgramArguments, ...number[]],
  more: Uint8Array,
): number {
  const pieces = [
    piece(c, path, pathLength),
    piece(c, args, argsLength),
    envLength === -1 ? environment(c) : piece(c, env, envLength),
  ];
  const lengths: number[] = [];
  for (const bytes of pieces) {
    if (typeof bytes === 'number') return bytes;
    lengths.push(bytes.length);
  }
  const data = Buffer.concat([...(pieces as Uint8Array[]), more]);
  if (data.length > MAX_RIDING_BYTES) return E2BIG;
  c.message.type = call;
  c.message.words.set([directory, ...lengths], 2);
  c.step = 1;
  return c.sendrec(PM, data);
}

export const processCalls = {
  getppid: (c: Caller) => secondOf(c, PM_GETPID),
  getpgid: (c: Caller, pid: number) => askPm(c, PM_GETPGID, pid),
  getsid: (c: Caller, pid: number) => secondOf(c, PM_GETPGID, pid),
  setpgid: (c: Caller, pid: number, pgid: number) => askPm(c, PM_SETPGID, pid, pgid),
  setsid: (c: Caller) => askPm(c, PM_SETSID),
  kill: (c: Caller, pid: number, signal: number) => askPm(c, PM_KILL, pid, signal),
  migrate: (c: Caller, index: number) => askPm(c, PM_MIGRATE, 0, index),
  migrate_process: (c: Caller, pid: number, index: number) => askPm(c, PM_MIGRATE, pid, index),

  getuid: (c: Caller) => askPm(c, PM_GETUID),
  geteuid: (c: Caller) => secondOf(c, PM_GETUID),
  getgid: (c: Caller) => askPm(c, PM_GETGID),
  getegid: (c: Caller) => secondOf(c, PM_GETGID),
  setuid: (c: Caller, uid: number) => askPm(c, PM_SETUID, uid),
  seteuid: (c: Caller, uid: number) => askPm(c, PM_SETEUID, uid),
  setgid: (c: Caller, gid: number) => askPm(c, PM_SETGID, gid),
  setegid: (c: Caller, gid: number) => askPm(c, PM_SETEGID, gid),

  getgroups(c: Caller, room: number, groups: number): number {
    const count = askPm(c, PM_GETGROUPS);
    if (count <= 0 || room === 0) return count;
    if (room < count) return EINVAL;
    if (!isInside(c, groups, GROUP_BYTES * count)) return EFAULT;
    c.bytes().set(c.replyData(), groups >>> 0);
    return count;
  },

  setgroups: (c: Caller, count: number, groups: number) =>
    sendToPm(c, PM_SETGROUPS, [groups, GROUP_BYTES * Math.max(0, count)]),
  login: (c: Caller, ...texts: number[]) => sendToPm(c, PM_LOGIN, texts),
  passwd: (c: Caller, ...texts: number[]) => sendToPm(c, PM_PASSWD, texts),

  fork: (c: Caller) => childOrRefusal(c, askPm(c, PM_FORK)),
  fork_on: (c: Caller, index: number) => childOrRefusal(c, askPm(c, PM_FORK, 1, index)),

  times(c: Caller, pointer: number): number {
    if (!isInside(c, pointer, TIMES_BYTES)) return EFAULT;
    const status = askPm(c, PM_TIMES);
    if (status !== OK) return status;
    for (const [place, ms] of [c.cpuMs(), c.message.doubles[2]!].entries())
      c.view().setBigUint64((pointer >>> 0) + 8 * place, BigInt(Math.round(ms * 1e6)), true);
    return OK;
  },

  exec(c: Caller, ...program: ProgramArguments): number {
    if (c.step === 0) {
      c.message.clear();
      const status = askToRun(c, PM_EXEC, program, NO_BYTES);
      if (status !== OK) return status;
    }
    return result(c);
  },

  spawn(c: Caller, ...args: [...ProgramArguments, files: number, filesCount: number, flags: number]): number {
    if (c.step === 0) {
      const [files, filesCount, flags] = args.slice(-3);
      const pairs = piece(c, files, PAIR_BYTES * Math.max(0, filesCount));
      if (typeof pairs === 'number') return pairs;
      c.message.clear();
      c.message.words[6] = filesCount;
      c.message.words[7] = flags;
      const status = askToRun(c, PM_SPAWN, args, pairs);
      if (status !== OK) return status;
    }
    return childOrRefusal(c, result(c));
  },

  wait(c: Caller, pid: number, options: number, status: number): number {
    const at = status >>> 0;
    if (at + STATUS_BYTES > c.bytes().length) return EFAULT;
    const child = askPm(c, PM_WAITPID, pid, options);
    if (child > 0 && at !== 0) c.view().setInt32(at, c.message.words[2]!, true);
    return child;
  },
};
