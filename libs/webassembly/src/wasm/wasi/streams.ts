/** Connections: what is written and read goes by the container's own end of them (sockets/), not by VFS. */
import { EAGAIN, ECONNRESET, EINTR, EPIPE, SUSPENDED } from '@drvs/drvmm-core';
import { SIGPIPE } from '@drvs/dvos/processes';
import { IS_BUFFERED, RIGHT } from '../../abi/vfs-calls.js';
import type { OpenStream } from '../../sockets/guest-streams.js';
import type { StreamEnd } from '../../sockets/stream-end.js';
import type { Caller } from '../kernel/caller.js';
import { ERRNO, errnoOf } from './errno.js';
import { gather, scatter } from './guest-memory.js';

/** Step of a write behind SIGPIPE. */
export const BROKEN = 3;
/** Step of a call that sleeps until something has changed at an end, or the end is here. */
export const STREAM_WAIT = 4;
/** In `scratch`: bytes done, and since when the end has been waited for. */
const DONE = 0;
const MISSED = 3;
/** An end that is elsewhere is asked for again so often, and given up after so long. */
export const ASK_AGAIN_MS = 50;
const FOUND_WITHIN_MS = 5_000;
const NEVER = Number.POSITIVE_INFINITY;
const NEXT = 2;

/** The connection that the descriptor is known to be. After a migration in the middle of a call, VFS has to say it again. */
export function streamOf(c: Caller, fd: number): OpenStream | undefined {
  if (c.step !== 0 && c.step !== STREAM_WAIT) return undefined;
  const stream = c.streams.find(c.endpoint, fd);
  if (stream === undefined && c.step === STREAM_WAIT) c.step = NEXT;
  return stream;
}

/** Whether the reply is about a connection whose bytes pass through VFS. */
export const isBuffered = (c: Caller): boolean => c.outcome >= 0 && c.message.words[IS_BUFFERED] === 1;

/** The end, here; or SUSPENDED while it comes from where it was, or EINTR or ECONNRESET. */
export function reach(c: Caller, fd: number): StreamEnd | number {
  if (c.step === STREAM_WAIT && c.outcome === EINTR) return EINTR;
  const stream = c.streams.find(c.endpoint, fd);
  const end = stream && c.streams.ends.use(stream.name, c.endpoint);
  if (end) {
    c.scratch[MISSED] = 0;
    // No byte is taken from a damaged one, which INET's supervisor will find, too.
    return end.isSound ? end : ECONNRESET;
  }
  const now = c.monotonicMs();
  const isAgain = c.scratch[MISSED]! > 0;
  if (!isAgain) c.scratch[MISSED] = now;
  else if (now - c.scratch[MISSED]! > FOUND_WITHIN_MS) return ECONNRESET;
  // Where it is now, VFS says.
  else c.streams.forget(c.endpoint, fd);
  c.step = STREAM_WAIT;
  return c.sleepUntil(now + ASK_AGAIN_MS, true);
}

/** Sleeps until something has changed at the end. @returns SUSPENDED */
export function waitFor(c: Caller, end: StreamEnd): number {
  c.streams.ends.await(end, c.endpoint);
  c.step = STREAM_WAIT;
  return c.sleepUntil(NEVER, true);
}

/** Nobody reads what was to be written. */
export function brokenPipe(caller: Caller): number {
  caller.step = BROKEN;
  return caller.raise(SIGPIPE) === SUSPENDED ? SUSPENDED : ERRNO.PIPE;
}

/** A blocking write ends when all is taken. */
export function writeStream(
  c: Caller,
  fd: number,
  { rights }: OpenStream,
  vectors: number,
  count: number,
  total: number,
  resultAddress: number,
): number {
  if (!(rights & RIGHT.FD_WRITE)) return ERRNO.NOTCAPABLE;
  let done = c.scratch[DONE]!;
  const end = reach(c, fd);
  if (typeof end === 'number' && (end !== EINTR || done === 0)) return errnoOf(end);
  while (typeof end !== 'number') {
    const taken = end.write(gather(c, vectors, count >>> 0, done));
    if (taken > 0) done += taken;
    if (done >= total && taken >= 0) break;
    if (taken > 0) continue;
    c.streams.ends.say(end);
    if (taken === EAGAIN && !end.isNonblocking) {
      c.scratch[DONE] = done;
      return waitFor(c, end);
    }
    if (done > 0) break;
    return taken === EPIPE ? brokenPipe(c) : errnoOf(taken);
  }
  if (typeof end !== 'number') c.streams.ends.say(end);
  c.io.networkSent += done;
  c.view().setUint32(resultAddress >>> 0, done, true);
  return ERRNO.SUCCESS;
}

/** What there is; with `wantsAll`, it waits until it is as much as was asked for. */
export function readStream(
  c: Caller,
  fd: number,
  { rights }: OpenStream,
  vectors: number,
  count: number,
  total: number,
  resultAddress: number,
  wantsAll = false,
  isPeeking = false,
): number {
  if (!(rights & RIGHT.FD_READ)) return ERRNO.NOTCAPABLE;
  let done = c.scratch[DONE]!;
  const end = reach(c, fd);
  if (typeof end === 'number' && (end !== EINTR || done === 0)) return errnoOf(end);
  while (typeof end !== 'number' && done < total) {
    const piece = end.peek(total - done, isPeeking ? done : 0);
    if (typeof piece !== 'number') {
      scatter(c, vectors, count >>> 0, done, piece);
      done += piece.length;
      if (!isPeeking) end.consume(piece.length);
      continue;
    }
    const waits = piece === EAGAIN && !end.isNonblocking && (done === 0 || wantsAll);
    if (waits) {
      if (done > 0) {
        c.scratch[DONE] = done;
        c.streams.ends.say(end);
      }
      return waitFor(c, end);
    }
    if (done === 0 && piece < 0) return errnoOf(piece);
    break;
  }
  if (typeof end !== 'number' && !isPeeking) c.streams.ends.say(end);
  if (!isPeeking) c.io.networkReceived += done;
  c.view().setUint32(resultAddress >>> 0, done, true);
  return ERRNO.SUCCESS;
}
