/** Calls of the `dvos` module about sockets: what BSD has and WASI lacks. VFS serves them, but for the state of connections. */

import {
  EFAULT,
  EINPROGRESS,
  EINVAL,
  EMSGSIZE,
  ENAMETOOLONG,
  ENOENT,
  ENOTCONN,
  ENOTSUP,
  OK,
  SUSPENDED,
} from '@drvs/drvmm-core';
import { MAX_DATAGRAM_BYTES } from '../../abi/file-limits.js';
import { countRead, countWrite } from '../../abi/process-io.js';
import * as calls from '../../abi/vfs-calls.js';
import { parseAddress } from '../../sockets/addresses.js';
import type { StreamEnd } from '../../sockets/stream-end.js';
import { isInside } from '../wasi/guest-memory.js';
import { isBuffered, reach, STREAM_WAIT, streamOf, waitFor } from '../wasi/streams.js';
import { ASKED, ask, begin, mustWait, result } from '../wasi/vfs-request.js';
import type { Caller } from './caller.js';

const NAME_BYTES = 8;
const MAX_HOST_NAME_BYTES = 255;
/** In `scratch`: 1 once VFS has done its part. */
const PHASE = 2;
const RECHECK_MS = 1_000;

/** Options of getsockopt and setsockopt, with Linux's numbers. */
const SO_REUSEADDR = 2;
const SO_TYPE = 3;
const SO_ERROR = 4;
const SO_BROADCAST = 6;
const SO_KEEPALIVE = 9;
/** What is always so, or never matters here: taken, and without effect. */
const WITHOUT_EFFECT: ReadonlySet<number> = new Set([SO_REUSEADDR, SO_BROADCAST, SO_KEEPALIVE]);

/** The end of a connection; or SUSPENDED, ENOTCONN (or OK: datagrams have none), or another status. */
function endOf(c: Caller, fd: number): StreamEnd | number {
  if (c.streams.find(c.endpoint, fd) === undefined) {
    // (Sets the step right for a call that goes on in another container.)
    streamOf(c, fd);
    if (c.step !== ASKED) {
      begin(c, calls.VFS_STREAM, fd);
      if (mustWait(c)) return SUSPENDED;
    }
    if (result(c) !== calls.IS_STREAM) return result(c);
    c.streams.learn(c.endpoint, fd, c.message);
  }
  return reach(c, fd);
}

/** Writes the address and port of a reply. */
function putName(c: Caller, pointer: number): void {
  if (pointer === 0) return;
  c.view().setInt32(pointer >>> 0, c.message.words[calls.ADDRESS]!, true);
  c.view().setInt32((pointer >>> 0) + 4, c.message.words[calls.PORT]!, true);
}

function askForName(c: Caller, fd: number, pointer: number, ofPeer: number): number {
  if (!isInside(c, pointer, NAME_BYTES)) return EFAULT;
  const status = ask(c, calls.VFS_SOCKET_NAME, fd, { [calls.OF_PEER]: ofPeer });
  if (status === OK) putName(c, pointer);
  return status;
}

export const socketCalls = {
  socket: (c: Caller, kind: number, flags: number) =>
    ask(c, calls.VFS_SOCKET, 0, { [calls.SOCKET_KIND]: kind, [calls.SOCKET_FLAGS]: flags }),
  bind: (c: Caller, fd: number, address: number, port: number) =>
    ask(c, calls.VFS_BIND, fd, { [calls.ADDRESS]: address, [calls.PORT]: port }),
  listen: (c: Caller, fd: number, backlog: number) =>
    ask(c, calls.VFS_LISTEN, fd, { [calls.BACKLOG]: backlog }),

  accept(c: Caller, fd: number, flags: number, pointer: number): number {
    if (!isInside(c, pointer, NAME_BYTES)) return EFAULT;
    const words = { [calls.SOCKET_FLAGS]: flags, [calls.NODE]: c.streams.node };
    const made = ask(c, calls.VFS_ACCEPT, fd, words);
    if (made < 0) return made;
    if (!isBuffered(c)) c.streams.learn(c.endpoint, made, c.message);
    putName(c, pointer);
    return made;
  },

  /** To a process of the DRVM it is done when that is found to listen; to a host outside, when that has responded. */
  connect(c: Caller, fd: number, address: number, port: number): number {
    if (c.scratch[PHASE] === 0) {
      const words = { [calls.ADDRESS]: address, [calls.PORT]: port, [calls.NODE]: c.streams.node };
      const status = ask(c, calls.VFS_CONNECT, fd, words);
      if (status !== calls.IS_STREAM) return status;
      c.streams.learn(c.endpoint, fd, c.message);
      c.scratch[PHASE] = 1;
    }
    const end = endOf(c, fd);
    if (typeof end === 'number') return end;
    if (end.failure !== OK) return end.failure;
    if (end.isEstablished) return OK;
    return end.isNonblocking ? EINPROGRESS : waitFor(c, end);
  },

  getsockname: (c: Caller, fd: number, pointer: number) => askForName(c, fd, pointer, 0),
  getpeername: (c: Caller, fd: number, pointer: number) => askForName(c, fd, pointer, 1),

  sendto(c: Caller, fd: number, pointer: number, length: number, address: number, port: number): number {
    if (!isInside(c, pointer, length)) return EFAULT;
    const at = pointer >>> 0;
    const words = { [calls.ADDRESS]: address, [calls.PORT]: port, [calls.NODE]: c.streams.node };
    if (length >>> 0 > MAX_DATAGRAM_BYTES) return EMSGSIZE;
    const sent = ask(c, calls.VFS_SENDTO, fd, words, c.bytes().subarray(at, at + (length >>> 0)));
    if (sent > 0) countWrite(c.io, c.message);
    return sent === calls.IS_STREAM ? ENOTSUP : sent;
  },

  recvfrom(c: Caller, fd: number, pointer: number, length: number, flags: number, name: number): number {
    if (!isInside(c, pointer, length) || !isInside(c, name, NAME_BYTES)) return EFAULT;
    if (c.step === 0) {
      begin(c, calls.VFS_RECVFROM, fd);
      c.message.words[calls.PEEK] = flags & 1;
      c.message.doubles[calls.LENGTH] = length >>> 0;
      if (mustWait(c)) return SUSPENDED;
    }
    const got = result(c);
    if (got > 0) c.bytes().set(c.replyData().subarray(0, got), pointer >>> 0);
    if (got > 0) countRead(c.io, c.message);
    if (got >= 0) putName(c, name);
    return got === calls.IS_STREAM ? ENOTSUP : got;
  },

  getsockopt(c: Caller, fd: number, option: number): number {
    if (option !== SO_ERROR && option !== SO_TYPE) return EINVAL;
    const end = endOf(c, fd);
    if (option === SO_TYPE) {
      if (typeof end !== 'number' || end === ENOTCONN) return calls.FILE_STREAM_SOCKET;
      if (end === OK && isBuffered(c)) return calls.FILE_STREAM_SOCKET;
      return end === OK ? calls.FILE_DATAGRAM_SOCKET : end;
    }
    if (typeof end === 'number') return end === ENOTCONN ? OK : end;
    return -end.failure;
  },

  setsockopt(c: Caller, fd: number, option: number, _value: number): number {
    if (!WITHOUT_EFFECT.has(option)) return EINVAL;
    const status = ask(c, calls.VFS_STREAM, fd);
    return status === ENOTCONN || status === calls.IS_STREAM ? OK : status;
  },

  /** What the DRVM does not know is asked of the node's own resolver, where programs may reach what is outside. */
  resolve(c: Caller, name: number, length: number, pointer: number): number {
    if (!isInside(c, name, length) || !isInside(c, pointer, 4)) return EFAULT;
    if (length >>> 0 > MAX_HOST_NAME_BYTES) return ENAMETOOLONG;
    const bytes = c.bytes().slice(name >>> 0, (name >>> 0) + (length >>> 0));
    const text = Buffer.from(bytes).toString('utf8');
    let address = parseAddress(text) ?? ENOENT;
    if (address < 0 && c.scratch[PHASE] === 0) {
      const status = ask(c, calls.VFS_RESOLVE, 0, {}, bytes);
      if (status === OK) address = c.message.words[calls.ADDRESS]! >>> 0;
      else if (status !== ENOENT) return status;
      else c.scratch[PHASE] = 1;
    }
    if (address < 0 && !c.isReplicated) address = c.streams.lookUp(text, c.endpoint);
    if (address === SUSPENDED) {
      c.step = STREAM_WAIT;
      return c.sleepUntil(c.monotonicMs() + RECHECK_MS, true);
    }
    if (address < 0) return address;
    c.view().setUint32(pointer >>> 0, address, true);
    return OK;
  },
};
