/**
 * A stop ends a blocked call that has transferred part of its data. The identity library finishes most such calls
 * (native/identity/transfers.c). This module finds the others before the task is stopped, since the stop itself does the harm.
 */
import { existsSync } from 'node:fs';
import { open, readdir, readlink } from 'node:fs/promises';
import { msg } from '@drvs/contracts';
import { addTransfersLibrary } from '../identity-library.js';
import { cpuTimeRisk, identityObstacle } from './identity-risks.js';
import { pinnedError } from './obstacles.js';
import { fieldOf } from './proc-fields.js';
import {
  describeProcess,
  hasEntries,
  injectionObstacle,
  readProc,
  type TaskProcess,
} from './task-processes.js';

/** By name, the call's numbers on x86-64 and on arm64, and the position of its socket flags among its arguments. */
const CALLS = {
  write: { x64: 1, arm64: 64 },
  writev: { x64: 20, arm64: 66 },
  pwritev2: { x64: 328, arm64: 287 },
  sendfile: { x64: 40, arm64: 71 },
  splice: { x64: 275, arm64: 76 },
  sendto: { x64: 44, arm64: 206, flagsAt: 3 },
  sendmsg: { x64: 46, arm64: 211, flagsAt: 2 },
  sendmmsg: { x64: 307, arm64: 269, flagsAt: 3 },
  recvfrom: { x64: 45, arm64: 207, flagsAt: 3 },
  recvmsg: { x64: 47, arm64: 212, flagsAt: 2 },
  recvmmsg: { x64: 299, arm64: 243, flagsAt: 3 },
  io_getevents: { x64: 208, arm64: 4 },
  io_pgetevents: { x64: 333, arm64: 292 },
} as const;
const CALLS_BY_NUMBER = new Map(
  Object.entries(CALLS).map(([name, call]) => [
    String(process.arch === 'x64' ? call.x64 : call.arm64),
    { name: name as keyof typeof CALLS, flagsAt: 'flagsAt' in call ? call.flagsAt : undefined },
  ]),
);
const MSG_WAITALL = 0x100;
const MSG_WAITFORONE = 0x1_0000;
/** A pipe takes a write of this size whole. */
const PIPE_BUF = 4_096;
/** Of `msg_control` in `struct msghdr`. */
const CONTROL_OFFSET = 32n;

interface Call {
  readonly name: keyof typeof CALLS;
  readonly args: readonly bigint[];
  readonly flags: number;
}

/**
 * Comes before each stop of a task.
 * @param pids of the host
 * @throws DrvsError with `details.pinned`
 */
export async function prepareTransfersForStop(pids: readonly number[]): Promise<void> {
  const pid = pids.find((each) => existsSync(`/proc/${each}/root/.drvs/bin`));
  if (process.arch === 'x64' && pid !== undefined && !(await hasEntries(pid))) await addTransfersLibrary(pid);
  await requireNoFragileTransfer(pids);
}

/**
 * A call that begins after this check is not seen. The library then still finishes it as far as it can.
 * @param pids of the host
 * @throws DrvsError with `details.pinned`
 */
export async function requireNoFragileTransfer(pids: readonly number[]): Promise<void> {
  // On arm64 only the library's wrappers finish a call, so a program that has to stay is not stopped either.
  const risk = process.arch === 'x64' ? undefined : identityObstacle(await cpuTimeRisk(pids));
  if (risk !== undefined) throw pinnedError(risk);
  for (const pid of pids) {
    for (const thread of await readdir(`/proc/${pid}/task`).catch(() => [])) {
      const call = await callOf(pid, thread);
      const caller = call && (await mayBePartial(pid, call)) ? await describeProcess(pid) : undefined;
      if (!call || !caller || (await isFinished(caller, call))) continue;
      // A wait for a disk is not interrupted.
      if (fieldOf(await readProc(pid, `task/${thread}/status`), 'State').startsWith('S'))
        throw pinnedError(
          msg`its program ${caller.name} waits in ${call.name}, which a pause could cut short; it can move once that call has returned`,
        );
    }
  }
}

async function callOf(pid: number, thread: string): Promise<Call | undefined> {
  const [number = '', ...values] = (await readProc(pid, `task/${thread}/syscall`)).trim().split(' ');
  const call = CALLS_BY_NUMBER.get(number);
  if (call === undefined) return undefined;
  const args = values.map(BigInt);
  const flags = call.flagsAt === undefined ? 0 : Number(BigInt.asIntN(32, args[call.flagsAt]!));
  return { name: call.name, args, flags };
}

async function mayBePartial(pid: number, { name, args, flags }: Call): Promise<boolean> {
  if (name === 'recvfrom' || name === 'recvmsg') return (flags & MSG_WAITALL) !== 0;
  if (name === 'recvmmsg') return (flags & MSG_WAITALL) !== 0 || (!(flags & MSG_WAITFORONE) && args[2]! > 1);
  if (name === 'io_getevents' || name === 'io_pgetevents') return args[1]! > 1;
  if (name !== 'write' || args[2]! > PIPE_BUF) return true;
  return !(await readlink(`/proc/${pid}/fd/${args[0]}`).catch(() => '')).startsWith('pipe:');
}

async function isFinished(caller: TaskProcess, { name, args, flags }: Call): Promise<boolean> {
  // The stop overwrites the size of the buffer for control messages, so the library could not deliver one.
  const fillsMessage = (name === 'recvmsg' || name === 'recvmmsg') && (flags & MSG_WAITALL) !== 0;
  if (fillsMessage && (await isPointerSet(caller.pid, args[1]! + CONTROL_OFFSET))) return false;
  return (await injectionObstacle(caller)) === undefined;
}

async function isPointerSet(pid: number, address: bigint): Promise<boolean> {
  await using memory = await open(`/proc/${pid}/mem`).catch(() => undefined);
  const pointer = Buffer.alloc(8);
  await memory?.read(pointer, 0, pointer.length, Number(address)).catch(() => undefined);
  return pointer.readBigUInt64LE() !== 0n;
}
