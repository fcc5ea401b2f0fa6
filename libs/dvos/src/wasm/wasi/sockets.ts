/** sock_*. */
import { SUSPENDED } from '@drvs/drvmm-core';
import { countRead, countWrite } from '../../abi/process-io.js';
import {
  DATAGRAM_BYTES,
  IS_STREAM,
  LENGTH,
  NODE,
  PEEK,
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
import { BROKEN, failed, reach, readStream, streamOf, writeStream } from './streams.js';
import { ASKED, begin, mustWait, result } from './vfs-request.js';

/** WASI's riflags, roflags and sdflags. */
const RECV_PEEK = 1;
const RECV_WAITALL = 2;
const RECV_TRUNCATED = 1;
const SHUT_READ = 1;
const SHUT_WRITE = 2;

export function sock_accept(c: Caller, fd: number, flags: number, resultAddress: number): number {
  if (!isInside(c, resultAddress, 4)) return ERRNO.FAULT;
  if (c.step === 0) {
    begin(c, VFS_ACCEPT, fd);
    c.message.words[SOCKET_FLAGS] = flags;
    c.message.words[NODE] = c.streams.node;
    if (mustWait(c)) return SUSPENDED;
  }
  const made = result(c);
  if (made < 0) return errnoOf(made);
  c.streams.learn(c.endpoint, made, c.message);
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
  if (c.step !== ASKED) {
    begin(c, VFS_RECVFROM, fd);
    c.message.doubles[LENGTH] = total;
    c.message.words[PEEK] = isPeeking ? 1 : 0;
    if (mustWait(c)) return SUSPENDED;
  }
  const got = result(c);
  if (got === IS_STREAM) return ofStream(c.streams.learn(c.endpoint, fd, c.message));
  if (got < 0) return errnoOf(got);
  if (!isKnown) return ERRNO.INVAL;
  if (got > 0) scatter(c, vectors, count >>> 0, 0, c.replyData());
  countRead(c.io, c.message);
  c.view().setUint32(sizeAddress >>> 0, got, true);
  const isCut = c.message.words[DATAGRAM_BYTES]! > got;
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
  if (c.step !== ASKED) {
    begin(c, VFS_SENDTO, fd);
    c.message.words[NODE] = c.streams.node;
    if (mustWait(c, gather(c, vectors, count >>> 0, 0))) return SUSPENDED;
  }
  const sent = result(c);
  if (sent === IS_STREAM) {
    const learnt = c.streams.learn(c.endpoint, fd, c.message);
    return writeStream(c, fd, learnt, vectors, count, total, sizeAddress);
  }
  if (sent < 0) return errnoOf(sent);
  countWrite(c.io, c.message);
  c.view().setUint32(sizeAddress >>> 0, sent, true);
  return ERRNO.SUCCESS;
}

export function sock_shutdown(c: Caller, fd: number, how: number): number {
  if (streamOf(c, fd) === undefined) {
    if (c.step !== ASKED) {
      begin(c, VFS_STREAM, fd);
      if (mustWait(c)) return SUSPENDED;
    }
    const answer = result(c);
    if (answer !== IS_STREAM) return answer < 0 ? errnoOf(answer) : ERRNO.NOTCONN;
    c.streams.learn(c.endpoint, fd, c.message);
  }
  if (how < 1 || how > (SHUT_READ | SHUT_WRITE)) return ERRNO.INVAL;
  const end = reach(c, fd);
  if (typeof end === 'number') return failed(end);
  const status = end.shutDown((how & SHUT_READ) !== 0, (how & SHUT_WRITE) !== 0);
  c.streams.ends.say(end);
  return errnoOf(status);
}
