/** sock_*. */

import { EPIPE, SUSPENDED } from '@drvs/drvmm-core';
import { countRead, countWrite } from '../../abi/process-io.js';
import {
  DATAGRAM_BYTES,
  IS_STREAM,
  LENGTH,
  NODE,
  PEEK,
  SHUT,
  SHUT_READ,
  SHUT_WRITE,
  SOCKET_FLAGS,
  VFS_ACCEPT,
  VFS_RECVFROM,
  VFS_SENDTO,
  VFS_STREAM,
} from '../../abi/vfs-calls.js';
import type { OpenStream } from '../../sockets/guest-streams.js';
import type { Caller } from '../kernel/caller.js';
import { ERRNO, errnoOf } from './errno.js';
import { gather, isInside, scatter, vectorLength } from './guest-memory.js';
import { BROKEN, brokenPipe, isBuffered, reach, readStream, streamOf, writeStream } from './streams.js';
import { ASKED, ask, begin, mustWait, result } from './vfs-request.js';

/** WASI's riflags and roflags. */
const RECV_PEEK = 1;
const RECV_WAITALL = 2;
const RECV_TRUNCATED = 1;
/** In `scratch`: bytes done. The step between two requests for a connection that VFS keeps. */
const DONE = 0;
const NEXT = 2;

export function sock_accept(c: Caller, fd: number, flags: number, resultAddress: number): number {
  if (!isInside(c, resultAddress, 4)) return ERRNO.FAULT;
  const made = ask(c, VFS_ACCEPT, fd, { [SOCKET_FLAGS]: flags, [NODE]: c.streams.node });
  if (made < 0) return errnoOf(made);
  if (!isBuffered(c)) c.streams.learn(c.endpoint, made, c.message);
  c.view().setUint32(resultAddress >>> 0, made, true);
  return ERRNO.SUCCESS;
}

export function sock_recv(
  c: Caller,
  fd: number,
  vectors: number,
  count: number,
  flags: number,
  sizeAddress: number,
  flagsAddress: number,
): number {
  const total = vectorLength(c, vectors, count);
  if (total < 0) return -total;
  if (!isInside(c, sizeAddress, 4) || !isInside(c, flagsAddress, 2)) return ERRNO.FAULT;
  const isPeeking = (flags & RECV_PEEK) !== 0;
  const isKnown = (flags & ~(RECV_PEEK | RECV_WAITALL)) === 0;
  const ofStream = (stream: OpenStream): number => {
    if (!isKnown) return ERRNO.INVAL;
    c.view().setUint16(flagsAddress >>> 0, 0, true);
    const wantsAll = (flags & RECV_WAITALL) !== 0;
    return readStream(c, fd, stream, vectors, count, total, sizeAddress, wantsAll, isPeeking);
  };
  const stream = streamOf(c, fd);
  if (stream !== undefined) return ofStream(stream);
  const { scratch } = c;
  for (;;) {
    if (c.step !== ASKED) {
      begin(c, VFS_RECVFROM, fd);
      c.message.doubles[LENGTH] = total - scratch[DONE]!;
      c.message.words[PEEK] = isPeeking ? 1 : 0;
      if (mustWait(c)) return SUSPENDED;
    }
    const got = result(c);
    if (got === IS_STREAM) return ofStream(c.streams.learn(c.endpoint, fd, c.message));
    if (got < 0 && scratch[DONE] === 0) return errnoOf(got);
    if (!isKnown) return ERRNO.INVAL;
    if (got > 0) scatter(c, vectors, count >>> 0, scratch[DONE]!, c.replyData());
    if (got >= 0) countRead(c.io, c.message);
    scratch[DONE]! += Math.max(0, got);
    if (got <= 0 || !isBuffered(c) || flags !== RECV_WAITALL || scratch[DONE] === total) break;
    c.step = NEXT;
  }
  c.view().setUint32(sizeAddress >>> 0, scratch[DONE]!, true);
  const isCut = c.message.words[DATAGRAM_BYTES]! > scratch[DONE]!;
  c.view().setUint16(flagsAddress >>> 0, isCut ? RECV_TRUNCATED : 0, true);
  return ERRNO.SUCCESS;
}

export function sock_send(
  c: Caller,
  fd: number,
  vectors: number,
  count: number,
  flags: number,
  sizeAddress: number,
): number {
  const total = vectorLength(c, vectors, count);
  if (total < 0) return -total;
  if (!isInside(c, sizeAddress, 4)) return ERRNO.FAULT;
  if (c.step === BROKEN) return ERRNO.PIPE;
  const stream = streamOf(c, fd);
  if (stream !== undefined) {
    if (flags !== 0) return ERRNO.INVAL;
    return writeStream(c, fd, stream, vectors, count, total, sizeAddress);
  }
  const { scratch } = c;
  for (;;) {
    if (c.step !== ASKED) {
      begin(c, VFS_SENDTO, fd);
      c.message.words[NODE] = c.streams.node;
      if (mustWait(c, gather(c, vectors, count >>> 0, scratch[DONE]!))) return SUSPENDED;
    }
    const sent = result(c);
    if (sent === IS_STREAM) {
      const learnt = c.streams.learn(c.endpoint, fd, c.message);
      return writeStream(c, fd, learnt, vectors, count, total, sizeAddress);
    }
    if (sent < 0 && scratch[DONE] === 0) return sent === EPIPE ? brokenPipe(c) : errnoOf(sent);
    if (sent >= 0) countWrite(c.io, c.message);
    scratch[DONE]! += Math.max(0, sent);
    if (sent <= 0 || !isBuffered(c) || scratch[DONE] === total) break;
    c.step = NEXT;
  }
  c.view().setUint32(sizeAddress >>> 0, scratch[DONE]!, true);
  return ERRNO.SUCCESS;
}

export function sock_shutdown(c: Caller, fd: number, how: number): number {
  if (streamOf(c, fd) === undefined) {
    if (c.step !== ASKED) {
      begin(c, VFS_STREAM, fd);
      c.message.words[SHUT] = how;
      if (mustWait(c)) return SUSPENDED;
    }
    const outcome = result(c);
    if (isBuffered(c)) return how === 0 ? ERRNO.INVAL : errnoOf(outcome);
    if (outcome !== IS_STREAM) return outcome < 0 ? errnoOf(outcome) : ERRNO.NOTCONN;
    c.streams.learn(c.endpoint, fd, c.message);
  }
  if (how < 1 || how > (SHUT_READ | SHUT_WRITE)) return ERRNO.INVAL;
  const end = reach(c, fd);
  if (typeof end === 'number') return errnoOf(end);
  const status = end.shutDown((how & SHUT_READ) !== 0, (how & SHUT_WRITE) !== 0);
  c.streams.ends.say(end);
  return errnoOf(status);
}
