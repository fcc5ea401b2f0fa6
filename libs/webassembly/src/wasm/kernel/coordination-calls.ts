/** Calls of the `dvos` module about locks and other synchronization, and about process groups. DS serves them. */
import { EFAULT } from '@drvs/drvmm-core';
import * as calls from '../../abi/ds-calls.js';
import { isInside } from '../wasi/guest-memory.js';
import type { Caller } from './caller.js';
import { askDs, fetch, NOTHING } from './ds-calls.js';

const TOKEN_BYTES = 8;
/** Kind, member and view, an i32 each: words 2 to 4 of the reply. */
const EVENT_BYTES = 12;
const EVENT_OFFSET = 8;

/** Asks, and on success writes the reply's fencing token as a u64 at `pointer`, unless that is 0. */
function withToken(c: Caller, pointer: number, ask: () => number): number {
  if (!isInside(c, pointer, TOKEN_BYTES)) return EFAULT;
  const status = ask();
  if (status >= 0 && pointer !== 0)
    c.view().setBigUint64(pointer >>> 0, BigInt(c.message.doubles[calls.DS_TOKEN]!), true);
  return status;
}

export const coordinationCalls: Record<string, (c: Caller, ...args: number[]) => number> = {
  lock: (c, name, length, flags, token) =>
    withToken(c, token, () => askDs(c, calls.DS_LOCK, flags, [name, length])),
  sem_acquire: (c, name, length, permits, capacity, flags, token) =>
    withToken(c, token, () =>
      askDs(c, calls.DS_SEM_ACQUIRE, flags, [name, length], NOTHING, permits, capacity),
    ),
  elect: (c, name, length, value, bytes, flags, token) =>
    withToken(c, token, () =>
      askDs(c, calls.DS_LOCK, flags | calls.DS_EXCLUSIVE, [name, length], [value, bytes]),
    ),
  leader: (c, name, length, value, room, token) =>
    withToken(c, token, () => fetch(c, [value, room], () => askDs(c, calls.DS_LEADER, 0, [name, length]))),
  unlock: (c, name, length) => askDs(c, calls.DS_UNLOCK, 0, [name, length]),
  barrier: (c, name, length, parties) => askDs(c, calls.DS_BARRIER, 0, [name, length], NOTHING, parties),
  cond_wait: (c, name, length, lock, bytes, token) =>
    withToken(c, token, () => askDs(c, calls.DS_COND_WAIT, 0, [name, length], [lock, bytes])),
  cond_signal: (c, name, length, all) => askDs(c, calls.DS_COND_SIGNAL, 0, [name, length], NOTHING, all),

  group_join: (c, name, length, flags) => askDs(c, calls.DS_GROUP_JOIN, flags, [name, length]),
  group_leave: (c, name, length) => askDs(c, calls.DS_GROUP_LEAVE, 0, [name, length]),
  group_send: (c, name, length, data, bytes, flags) =>
    askDs(c, calls.DS_GROUP_SEND, flags, [name, length], [data, bytes]),
  group_state: (c, name, length, view, data, bytes) =>
    askDs(c, calls.DS_GROUP_STATE, 0, [name, length], [data, bytes], view),
  group_receive(c, name, length, event, data, room, flags) {
    if (!isInside(c, event, EVENT_BYTES)) return EFAULT;
    const bytes = fetch(c, [data, room], () =>
      askDs(c, calls.DS_GROUP_RECEIVE, flags, [name, length], NOTHING, room),
    );
    if (bytes >= 0)
      c.bytes().set(c.message.bytes.subarray(EVENT_OFFSET, EVENT_OFFSET + EVENT_BYTES), event >>> 0);
    return bytes;
  },
};
