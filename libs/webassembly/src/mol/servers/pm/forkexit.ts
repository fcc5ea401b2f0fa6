/** fork, exec, spawn and wait (MINIX's forkexit.c and exec.c): how processes come, and how their parents hear of their ends. */
import { ECHILD, EILSEQ, EINVAL, EIO, Message } from '@drvs/drvmm-core';
import { SIGCHLD } from '@drvs/dvos/processes';
import {
  CHILD_CAUGHT,
  SPAWN_FOREGROUND,
  SPAWN_GROUP,
  SPAWN_NODE_SHIFT,
  STATUS_CONTINUED,
  WAIT_CONTINUED,
  WAIT_NOHANG,
  WAIT_UNTRACED,
} from '../../../abi/pm-calls.js';
import type { PmCall, PmState, ProgramRequest, SpawnRequest } from './state.js';
import type { ProcessEntry } from './table.js';

const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** Strings that end with a NUL each. @returns a negative status when the bytes are none. */
function strings(bytes: Uint8Array): string[] | number {
  if (bytes.length === 0) return [];
  if (bytes.at(-1) !== 0) return EINVAL;
  try {
    return decoder.decode(bytes.subarray(0, -1)).split('\0');
  } catch {
    return EILSEQ;
  }
}

const PAIR_BYTES = 8;

/** Has `make` begin, and gives the caller its result, or EIO when it fails. */
export function replyWith(pm: PmState, { endpoint }: ProcessEntry, make: () => Promise<number>): void {
  void pm.actions.trackInProgress(make).then(
    (result) => pm.reply(endpoint, result),
    () => pm.reply(endpoint, EIO),
  );
}

export const fork: PmCall = (pm, caller, { words }) => {
  pm.table.slots.check();
  const index = words[2] === 1 ? words[3]! : null;
  if (index !== null && !pm.actions.hasNode(index)) pm.reply(caller.endpoint, EINVAL);
  else replyWith(pm, caller, () => pm.actions.origins.fork(caller, index));
};

export const exec: PmCall = (pm, caller, { words }, data) => {
  const request = parseProgram(words, data);
  if (typeof request === 'number') pm.reply(caller.endpoint, request);
  else replyWith(pm, caller, () => pm.actions.origins.exec(caller, request));
};

export const spawn: PmCall = (pm, caller, { words }, data) => {
  pm.table.slots.check();
  const request = parseSpawn(words, data);
  if (typeof request === 'number') pm.reply(caller.endpoint, request);
  else if (request.index !== null && !pm.actions.hasNode(request.index)) pm.reply(caller.endpoint, EINVAL);
  else replyWith(pm, caller, () => pm.actions.origins.spawn(caller, request));
};

/** Path, arguments and environment, which fill `data`. */
function parseProgram(words: Int32Array, data: Uint8Array): ProgramRequest | number {
  const pathEnd = words[3]!;
  const argsEnd = pathEnd + words[4]!;
  const envEnd = argsEnd + words[5]!;
  if (pathEnd < 0 || argsEnd < pathEnd || envEnd < argsEnd || envEnd !== data.length) return EINVAL;
  const args = strings(data.subarray(pathEnd, argsEnd));
  if (typeof args === 'number') return args;
  const env = strings(data.subarray(argsEnd));
  if (typeof env === 'number') return env;
  return { directory: words[2]!, path: data.slice(0, pathEnd), args, env };
}

function parseSpawn(words: Int32Array, data: Uint8Array): SpawnRequest | number {
  const count = words[6]!;
  const flags = words[7]!;
  const pairsAt = data.length - PAIR_BYTES * Math.max(0, count);
  if ((flags & ~(SPAWN_GROUP | SPAWN_FOREGROUND | 0xff00)) !== 0 || pairsAt < 0) return EINVAL;
  const program = parseProgram(words, data.subarray(0, pairsAt));
  if (typeof program === 'number') return program;
  const pairs = new DataView(data.buffer, data.byteOffset + pairsAt);
  const fd = (index: number) => pairs.getInt32(4 * index, true);
  const node = (flags >>> SPAWN_NODE_SHIFT) & 0xff;
  return {
    ...program,
    files: count < 0 ? null : Array.from({ length: count }, (_, index) => [fd(2 * index), fd(2 * index + 1)]),
    foundsGroup: (flags & SPAWN_GROUP) !== 0,
    isForeground: (flags & SPAWN_FOREGROUND) !== 0,
    index: node === 0 ? null : node - 1,
  };
}

export const waitpid: PmCall = (pm, caller, request) => {
  const options = request.words[3]!;
  if ((options & ~(WAIT_NOHANG | WAIT_UNTRACED | WAIT_CONTINUED)) !== 0) {
    pm.reply(caller.endpoint, EINVAL);
    return;
  }
  if (replyToWait(pm, caller, request)) return;
  if (options & WAIT_NOHANG) {
    pm.reply(caller.endpoint, 0);
    return;
  }
  const kept = new Message();
  kept.copyFrom(request);
  pm.waiting.set(caller.endpoint, kept);
};

export const times: PmCall = (pm, caller) => {
  const reply = new Message();
  reply.doubles[2] = caller.childrenCpuMs;
  pm.port.reply(caller.endpoint, reply);
};

/** A child of `parent` has ended, or was stopped, or goes on. */
export function childChanged(pm: PmState, parent: ProcessEntry): void {
  if (parent.onChild === CHILD_CAUGHT) void pm.actions.signal(parent, SIGCHLD);
  const request = pm.waiting.get(parent.endpoint);
  if (request !== undefined && replyToWait(pm, parent, request)) pm.waiting.delete(parent.endpoint);
}

/** @returns whether there was something to report. */
function replyToWait(pm: PmState, parent: ProcessEntry, { words }: Message): boolean {
  let hasChild = false;
  for (const child of pm.table.childrenOf(parent)) {
    if (!isMeant(child, words[2]!, parent)) continue;
    hasChild = true;
    const { news } = child;
    if (news === null || !isAskedFor(child, news, words[3]!)) continue;
    if (child.ending !== null) parent.childrenCpuMs += child.cpuMs + child.childrenCpuMs;
    pm.table.taken(child);
    pm.reply(parent.endpoint, child.pid, news);
    return true;
  }
  if (!hasChild) pm.reply(parent.endpoint, ECHILD);
  return !hasChild;
}

function isMeant({ pid, pgid }: ProcessEntry, wanted: number, parent: ProcessEntry): boolean {
  if (wanted > 0) return pid === wanted;
  if (wanted === -1) return true;
  return pgid === (wanted === 0 ? parent.pgid : -wanted);
}

function isAskedFor({ ending }: ProcessEntry, status: number, options: number): boolean {
  if (ending !== null) return true;
  return (options & (status === STATUS_CONTINUED ? WAIT_CONTINUED : WAIT_UNTRACED)) !== 0;
}
