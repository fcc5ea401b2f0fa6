import {
  type Endpoint,
  GateMode,
  type GroupCall,
  GroupService,
  type GroupsHandover,
  type LockCall,
  LockService,
  type LocksHandover,
  Message,
} from '@drvs/drvmm-core';
import * as calls from '../../abi/ds-calls.js';
import type { ServerPort } from '../../abi/server.js';
import { nameOf } from './names.js';

const NO_BYTES = new Uint8Array(0);

const isLockCall = (type: number): boolean => type >= calls.DS_LOCK && type <= calls.DS_COND_SIGNAL;

export const isCoordinationCall = (type: number): boolean =>
  isLockCall(type) || (type >= calls.DS_GROUP_JOIN && type <= calls.DS_GROUP_STATE);

/** Translates between the messages of guests and the DRVMM's lock and group services, which make every decision. */
export class Coordination {
  readonly locks: LockService;
  readonly groups: GroupService;
  readonly #services: readonly (LockService | GroupService)[];
  readonly #port: ServerPort;
  /** The messages of calls that wait, to be put back for the next instance. */
  readonly #waiting = new Map<Endpoint, { message: Message; data: Uint8Array }>();

  constructor(port: ServerPort, handover: { locks?: LocksHandover; groups?: GroupsHandover } = {}) {
    this.#port = port;
    const [lockReply, groupReply] = [new Message(), new Message()];
    this.locks = new LockService(
      {
        now: () => port.now(),
        answer: (to, status, token, value) => {
          lockReply.doubles[calls.DS_TOKEN] = token;
          this.#reply(to, status, lockReply, value);
        },
      },
      handover.locks,
    );
    this.groups = new GroupService(
      {
        answer: (to, status, event) => {
          groupReply.words[2] = event?.kind ?? 0;
          groupReply.words[3] = event?.member ?? 0;
          groupReply.words[4] = event?.view ?? 0;
          this.#reply(to, status, groupReply, event?.data);
        },
      },
      handover.groups,
    );
    this.#services = [this.locks, this.groups];
  }

  /** `data` begins with `name`. @returns false for a malformed call, which gets no reply */
  serve(original: Message, data: Uint8Array, name: string): boolean {
    const { source, type, words } = original;
    const value = data.length > words[2]! ? new Uint8Array(data.subarray(words[2]!)) : NO_BYTES;
    if (isLockCall(type)) {
      const call = lockCallOf(original, name, value);
      if (call === null) return false;
      this.locks.serve(source, call);
    } else this.groups.serve(source, groupCallOf(original, name, value));
    if ((isLockCall(type) ? this.locks : this.groups).isWaiting(source)) {
      const message = new Message();
      message.copyFrom(original);
      this.#waiting.set(source, { message, data: new Uint8Array(data) });
    }
    return true;
  }

  interrupt(endpoint: Endpoint): void {
    for (const service of this.#services) service.interrupt(endpoint);
  }

  cancel(endpoint: Endpoint): void {
    this.#waiting.delete(endpoint);
    for (const service of this.#services) service.cancel(endpoint);
  }

  detach(endpoint: Endpoint): void {
    this.#waiting.delete(endpoint);
    for (const service of this.#services) service.detach(endpoint);
  }

  putBackWaiting(): void {
    for (const [caller, { message, data }] of this.#waiting) this.#port.putBack(caller, message, data);
    this.#waiting.clear();
    for (const service of this.#services) service.forgetWaiting();
  }

  #reply(to: Endpoint, status: number, message: Message, data?: Uint8Array): void {
    this.#waiting.delete(to);
    message.type = status;
    this.#port.reply(to, message, data);
  }
}

function lockCallOf({ type, words }: Message, name: string, value: Uint8Array): LockCall | null {
  switch (type) {
    case calls.DS_UNLOCK:
      return { type, kind: 'release', name };
    case calls.DS_LEADER:
      return { type, kind: 'leader', name };
    case calls.DS_BARRIER:
      return { type, kind: 'enter', name, parties: words[4]! >>> 0 };
    case calls.DS_COND_SIGNAL:
      return { type, kind: 'signal', name, isAll: words[4] !== 0 };
    case calls.DS_COND_WAIT: {
      const lock = nameOf(value);
      return lock === null ? null : { type, kind: 'wait', name, lock };
    }
    default: {
      const mode = modeOf(type, words[3]! & ~calls.DS_NOHANG);
      if (mode === null) return null;
      const [permits, capacity] = mode === GateMode.Permits ? [words[4]!, words[5]!] : [1, 0];
      const isTry = (words[3]! & calls.DS_NOHANG) !== 0;
      return { type, kind: 'acquire', name, mode, permits, capacity, isTry, value };
    }
  }
}

function modeOf(type: number, flags: number): GateMode | null {
  if (type === calls.DS_SEM_ACQUIRE) return flags === 0 ? GateMode.Permits : null;
  if (flags === calls.DS_SHARED) return GateMode.Shared;
  return flags === calls.DS_EXCLUSIVE ? GateMode.Exclusive : null;
}

function groupCallOf({ type, words }: Message, name: string, data: Uint8Array): GroupCall {
  const isTry = (words[3]! & calls.DS_NOHANG) !== 0;
  switch (type) {
    case calls.DS_GROUP_JOIN:
      return { kind: 'join', name, isTry, withState: (words[3]! & calls.DS_WITH_STATE) !== 0 };
    case calls.DS_GROUP_LEAVE:
      return { kind: 'leave', name, isTry };
    case calls.DS_GROUP_SEND:
      return { kind: 'send', name, isTry, data };
    case calls.DS_GROUP_STATE:
      return { kind: 'state', name, isTry, view: words[4]!, data };
    default:
      return { kind: 'receive', name, isTry, roomBytes: words[4]! >>> 0 };
  }
}
