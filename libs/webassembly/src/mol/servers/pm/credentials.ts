/** Users and groups of processes (MINIX's getset.c), and what they may do to those of others. */
import { EINVAL, EPERM, Message, OK } from '@drvs/drvmm-core';
import { type Credentials, MAX_GROUPS, ROOT_UID } from '../../../abi/credentials.js';
import { replyWith } from './forkexit.js';
import type { PmCall, PmState } from './state.js';
import type { ProcessEntry } from './table.js';

const GROUP_BYTES = 4;
const reply = new Message();

/** Whether it may send the other one signals, and change on what terms that runs. */
export function mayGovern({ credentials: own }: ProcessEntry, { credentials: other }: ProcessEntry): boolean {
  const { uid, euid } = own;
  if (euid === ROOT_UID) return true;
  return [other.uid, other.suid].some((each) => each === uid || each === euid);
}

export const getuid: PmCall = (pm, { endpoint, credentials }) =>
  pm.reply(endpoint, credentials.uid, credentials.euid);

export const getgid: PmCall = (pm, { endpoint, credentials }) =>
  pm.reply(endpoint, credentials.gid, credentials.egid);

export const setuid: PmCall = (pm, caller, { words }) => {
  const uid = words[2]!;
  const isRoot = caller.credentials.euid === ROOT_UID;
  become(pm, caller, isRoot ? { uid, euid: uid, suid: uid } : { euid: uid });
};

export const seteuid: PmCall = (pm, caller, { words }) => become(pm, caller, { euid: words[2]! });

export const setgid: PmCall = (pm, caller, { words }) => {
  const gid = words[2]!;
  const isRoot = caller.credentials.euid === ROOT_UID;
  become(pm, caller, isRoot ? { gid, egid: gid, sgid: gid } : { egid: gid });
};

export const setegid: PmCall = (pm, caller, { words }) => become(pm, caller, { egid: words[2]! });

/** Who is not root may go only to and fro between what it is and was. */
function become(pm: PmState, caller: ProcessEntry, change: Partial<Credentials>): void {
  const { uid, euid, suid, gid, sgid } = caller.credentials;
  const isOwn =
    (change.euid === undefined || change.euid === uid || change.euid === suid) &&
    (change.egid === undefined || change.egid === gid || change.egid === sgid);
  const isNumber = (change.euid ?? 0) >= 0 && (change.egid ?? 0) >= 0;
  const status = !isNumber ? EINVAL : euid === ROOT_UID || isOwn ? OK : EPERM;
  if (status === OK) pm.actions.setCredentials(caller, { ...caller.credentials, ...change });
  pm.reply(caller.endpoint, status);
}

export const getgroups: PmCall = (pm, { endpoint, credentials: { groups } }) => {
  reply.clear();
  reply.type = groups.length;
  pm.port.reply(endpoint, reply, new Uint8Array(Int32Array.from(groups).buffer));
};

export const setgroups: PmCall = (pm, caller, _request, data) => {
  const view = new DataView(data.buffer, data.byteOffset, data.byteLength);
  const count = Math.floor(data.length / GROUP_BYTES);
  const groups = Array.from({ length: count }, (_, index) => view.getInt32(GROUP_BYTES * index, true));
  const isRoot = caller.credentials.euid === ROOT_UID;
  const status = !isRoot ? EPERM : count > MAX_GROUPS || groups.some((gid) => gid < 0) ? EINVAL : OK;
  if (status === OK) pm.actions.setCredentials(caller, { ...caller.credentials, groups });
  pm.reply(caller.endpoint, status);
};

/** Pieces of the data, the first ones of these lengths, as texts. */
function texts(data: Uint8Array, ...lengths: number[]): string[] {
  const bytes = Buffer.from(data.buffer, data.byteOffset, data.byteLength);
  let at = 0;
  const found: string[] = [];
  for (const length of lengths) {
    found.push(bytes.toString('utf8', at, at + length));
    at += length;
  }
  return [...found, bytes.toString('utf8', at)];
}

export const login: PmCall = (pm, caller, { words }, data) => {
  const [name, password] = texts(data, words[2]!) as [string, string];
  replyWith(pm, caller, async () => {
    const found = await pm.actions.accounts.login(name, password, caller.credentials);
    if (typeof found === 'number') return found;
    const status = await pm.actions.setTerms(caller, pm.actions.accounts.termsOf(name, found, caller.terms));
    if (status === OK) pm.actions.setCredentials(caller, found);
    return status;
  });
};

export const passwd: PmCall = (pm, caller, { words }, data) => {
  const [name, former, password] = texts(data, words[2]!, words[3]!) as [string, string, string];
  replyWith(pm, caller, () => pm.actions.accounts.setPassword(name, former, password, caller.credentials));
};
