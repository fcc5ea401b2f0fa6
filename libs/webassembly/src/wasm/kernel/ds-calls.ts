/** Calls of the `dvos` module about names and values that programs share. DS serves them. */
import { DS, E2BIG, EFAULT, MAX_RIDING_BYTES, SUSPENDED } from '@drvs/drvmm-core';
import { DS_CHECK, DS_DELETE, DS_LIST, DS_PUBLISH, DS_RETRIEVE, DS_SUBSCRIBE } from '../../abi/ds-calls.js';
import { isInside } from '../wasi/guest-memory.js';
import type { Caller } from './caller.js';

type Piece = readonly [pointer: number, length: number];

/** Sends both pieces as the data. @returns the reply's type, SUSPENDED, or why it was not sent */
export function askDs(
  c: Caller,
  call: number,
  flags: number,
  first: Piece,
  second: Piece = NOTHING,
  word4 = 0,
  word5 = 0,
): number {
  if (c.step === 0) {
    if (!isInside(c, ...first) || !isInside(c, ...second)) return EFAULT;
    if ((first[1] >>> 0) + (second[1] >>> 0) > MAX_RIDING_BYTES) return E2BIG;
    const data = Buffer.concat([pieceOf(c, first), pieceOf(c, second)]);
    c.message.clear();
    c.message.type = call;
    c.message.words[2] = first[1];
    c.message.words[3] = flags;
    c.message.words[4] = word4;
    c.message.words[5] = word5;
    c.step = 1;
    if (c.sendrec(DS, data) === SUSPENDED) return SUSPENDED;
  }
  return c.outcome < 0 ? c.outcome : c.message.type;
}

/** The same, and as much of the reply as there is room for. @returns the length of all of it */
export function fetch(c: Caller, [pointer, room]: Piece, ask: () => number): number {
  if (!isInside(c, pointer, room)) return EFAULT;
  const length = ask();
  if (length > 0) c.bytes().set(c.replyData().subarray(0, room >>> 0), pointer >>> 0);
  return length;
}

const pieceOf = (c: Caller, [pointer, length]: Piece) =>
  c.bytes().subarray(pointer >>> 0, (pointer >>> 0) + (length >>> 0));

export const dsCalls = {
  ds_publish: (c: Caller, name: number, length: number, value: number, bytes: number, flags: number) =>
    askDs(c, DS_PUBLISH, flags, [name, length], [value, bytes]),
  ds_retrieve: (c: Caller, name: number, length: number, value: number, room: number) =>
    fetch(c, [value, room], () => askDs(c, DS_RETRIEVE, 0, [name, length])),
  ds_delete: (c: Caller, name: number, length: number) => askDs(c, DS_DELETE, 0, [name, length]),
  ds_subscribe: (c: Caller, prefix: number, length: number, flags: number) =>
    askDs(c, DS_SUBSCRIBE, flags, [prefix, length]),
  ds_check: (c: Caller, name: number, room: number, flags: number) =>
    fetch(c, [name, room], () => askDs(c, DS_CHECK, flags, NOTHING)),
  ds_list: (
    c: Caller,
    prefix: number,
    length: number,
    after: number,
    bytes: number,
    names: number,
    room: number,
  ) => fetch(c, [names, room], () => askDs(c, DS_LIST, 0, [prefix, length], [after, bytes])),
};

export const NOTHING: Piece = [0, 0];
