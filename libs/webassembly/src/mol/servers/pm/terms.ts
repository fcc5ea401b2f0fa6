/** On what terms processes run: priorities and limits (MINIX's misc.c), and the nodes where they may be. */
import { EACCES, EINVAL, EPERM, ESRCH, Message, OK } from '@drvs/drvmm-core';
import { ROOT_UID } from '../../../abi/credentials.js';
import { HARD, SOFT } from '../../../abi/pm-calls.js';
import { LIMIT_NAMES, type Limit, type ProcessTerms } from '../../../abi/process-terms.js';
import { mayGovern } from './credentials.js';
import type { PmCall, PmState } from './state.js';
import type { ProcessEntry } from './table.js';

const MIN_NICE = -20;
const MAX_NICE = 19;

function targetOf(pm: PmState, caller: ProcessEntry, pid: number): ProcessEntry | null {
  const target = pid === 0 ? caller : pm.table.byPid(pid);
  return target === undefined || target.ending !== null ? null : target;
}

/** Its new terms are in force when this resolves, and it is on a node where it may be. */
function change(pm: PmState, caller: ProcessEntry, target: ProcessEntry, terms: Partial<ProcessTerms>): void {
  const work = () => pm.actions.setTerms(target, { ...target.terms, ...terms });
  void pm.actions.trackInProgress(work).then((status) => {
    const { nodes } = target.terms;
    if (status !== OK || target.ending !== null || nodes === null || nodes.includes(target.index))
      pm.reply(caller.endpoint, status);
    else pm.actions.migrate(target, nodes[0]!, (moved) => pm.reply(caller.endpoint, moved));
  });
}

export const getpriority: PmCall = (pm, caller, { words }) => {
  const target = targetOf(pm, caller, words[2]!);
  pm.reply(caller.endpoint, target === null ? ESRCH : 20 - target.terms.nice);
};

/** Beyond -20 and 19 it is the nearest, as in POSIX; only root takes more of the CPU. */
export const setpriority: PmCall = (pm, caller, { words }) => {
  const target = targetOf(pm, caller, words[2]!);
  const nice = Math.min(MAX_NICE, Math.max(MIN_NICE, words[3]!));
  if (target === null) pm.reply(caller.endpoint, ESRCH);
  else if (!mayGovern(caller, target)) pm.reply(caller.endpoint, EPERM);
  else if (nice < target.terms.nice && caller.credentials.euid !== ROOT_UID)
    pm.reply(caller.endpoint, EACCES);
  else change(pm, caller, target, { nice });
};

/** What may be asked of and not be limited is without limit. */
export const getrlimit: PmCall = (pm, caller, { words }) => {
  const resource = words[2]!;
  const name = LIMIT_NAMES.get(resource);
  if (resource < 0 || resource > MAX_RLIMIT) {
    pm.reply(caller.endpoint, EINVAL);
    return;
  }
  const limit = name === undefined ? null : caller.terms.limits[name];
  reply.clear();
  reply.type = OK;
  reply.doubles[SOFT] = limit?.soft ?? -1;
  reply.doubles[HARD] = limit?.hard ?? -1;
  pm.port.reply(caller.endpoint, reply);
};

export const setrlimit: PmCall = (pm, caller, { words, doubles }) => {
  const name = LIMIT_NAMES.get(words[2]!);
  const [soft, hard] = [doubles[SOFT]!, doubles[HARD]!].map((value) => (value < 0 ? null : value)) as [
    number | null,
    number | null,
  ];
  if (name === undefined || !isAtMost(soft, hard) || doubles.subarray(SOFT, HARD + 1).some(Number.isNaN)) {
    pm.reply(caller.endpoint, EINVAL);
    return;
  }
  const { limits } = caller.terms;
  if (!isAtMost(hard, limits[name].hard)) {
    pm.reply(caller.endpoint, EPERM);
    return;
  }
  const limit: Limit = { soft, hard };
  change(pm, caller, caller, { limits: { ...limits, [name]: limit } });
};

export const getaffinity: PmCall = (pm, caller, { words }) => {
  const target = targetOf(pm, caller, words[2]!);
  reply.clear();
  reply.type = target === null ? ESRCH : OK;
  const bits = target === null ? undefined : bitsOf(target.terms.nodes ?? pm.actions.nodes());
  pm.port.reply(caller.endpoint, reply, bits);
};

/** All nodes there are: then it may also go to those that come later. Among them SCHED may move it. */
export const setaffinity: PmCall = (pm, caller, { words }, data) => {
  const target = targetOf(pm, caller, words[2]!);
  const wanted = pm.actions.nodes().filter((index) => ((data[index >> 3] ?? 0) >> (index & 7)) & 1);
  if (target === null) pm.reply(caller.endpoint, ESRCH);
  else if (!mayGovern(caller, target)) pm.reply(caller.endpoint, EPERM);
  else if (wanted.length === 0) pm.reply(caller.endpoint, EINVAL);
  else {
    target.isPlaced = false;
    change(pm, caller, target, { nodes: wanted.length === pm.actions.nodes().length ? null : wanted });
  }
};

function bitsOf(indexes: readonly number[]): Uint8Array {
  const bits = new Uint8Array((Math.max(...indexes) >> 3) + 1);
  for (const index of indexes) bits[index >> 3]! |= 1 << (index & 7);
  return bits;
}

const isAtMost = (value: number | null, max: number | null): boolean =>
  max === null || (value !== null && value <= max);

/** RLIMIT_RTTIME, Linux's last. */
const MAX_RLIMIT = 15;
const reply = new Message();
