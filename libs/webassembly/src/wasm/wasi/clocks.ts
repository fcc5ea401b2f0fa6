/** clock_*, poll_oneoff. */
import { EINTR, ETIMEDOUT, SUSPENDED } from '@drvs/drvmm-core';
import {
  POLL_HUNG_UP,
  POLL_IS_STREAM,
  POLL_NOTHING_YET,
  POLL_READ,
  POLL_READY,
  POLL_RESULT_BYTES,
  POLL_WRITE,
  RIGHT,
  RIGHTS_SOCKET,
  SELECT_WAITS,
  VFS_SELECT,
} from '../../abi/vfs-calls.js';
import type { OpenStream } from '../../sockets/guest-streams.js';
import type { StreamEnd } from '../../sockets/stream-end.js';
import type { Caller } from '../kernel/caller.js';
import { ERRNO, errnoOf } from './errno.js';
import { isInside, setSize, staging } from './guest-memory.js';
import { ASK_AGAIN_MS } from './streams.js';
import { isClock, MONOTONIC, REALTIME, readClock, setNanos, THREAD_CPU, toMs } from './time.js';
import { ASKED, begin, mustWait, result } from './vfs-request.js';

/** Clocks are reported in steps of a microsecond: finer ones would measure only this system. */
const RESOLUTION_MS = 0.001;

export function clock_res_get(c: Caller, clock: number, address: number): number {
  if (!isClock(clock)) return ERRNO.INVAL;
  if (!isInside(c, address, 8)) return ERRNO.FAULT;
  setNanos(c.view(), address >>> 0, RESOLUTION_MS);
  return ERRNO.SUCCESS;
}

export function clock_time_get(c: Caller, clock: number, _precision: bigint, address: number): number {
  if (!isInside(c, address, 8)) return ERRNO.FAULT;
  if (!isClock(clock)) return ERRNO.INVAL;
  setNanos(c.view(), address >>> 0, readClock(c, clock));
  return ERRNO.SUCCESS;
}

/** subscription: u64 userdata, u8 tag, then at 16 a u32 fd, or a clock with these fields. */
interface SubscriptionLayout {
  bytes: number;
  clock: number;
  timeout: number;
  flags: number;
}
const PREVIEW_1: SubscriptionLayout = { bytes: 48, clock: 16, timeout: 24, flags: 40 };
/** wasi_unstable's clocks begin with an identifier. */
const UNSTABLE: SubscriptionLayout = { bytes: 56, clock: 24, timeout: 32, flags: 48 };
/** event: u64 userdata, u16 error, u8 kind, then at 16 u64 bytes and u16 flags. */
const EVENT_BYTES = 32;
/** What one SELECT can ask about. */
export const MAX_SUBSCRIPTIONS = 4096;
const TAG_CLOCK = 0;
const TAG_READ = 1;
const TAG_WRITE = 2;
const ABSOLUTE = 1;
/** In an event's flags: the other end is closed. */
const HANG_UP = 1;
const NEVER = Number.POSITIVE_INFINITY;
const stagingView = new DataView(staging.buffer);

/** In `scratch`, by the monotonic clock: when the call began, and when an end that is elsewhere is asked for again. */
const BEGAN = 0;
const RETRY_AT = 1;
/** 1: nothing was ready at first. */
const HAS_WAITED = 2;
/** In `step`, besides ASKED: it sleeps, is about to ask, or has a request with VFS that waits there. */
const SLEEPING = 2;
const LOOKING = 3;
const WATCHING = 4;

/**
 * VFS is first asked what there is now, so that no timeout is too short for what is ready. If nothing is, a second request waits
 * at VFS as a read would, until a clock, a signal or a connection (whose end is in this container) has it cancelled.
 * Relative times count from the first entry, also when the process is moved while it waits.
 */
export const poll_oneoff = pollCall(PREVIEW_1);
export const unstable_poll_oneoff = pollCall(UNSTABLE);

function pollCall(layout: SubscriptionLayout) {
  return (c: Caller, input: number, output: number, count: number, stored: number): number =>
    poll(c, layout, input, output, count, stored);
}

function poll(
  c: Caller,
  layout: SubscriptionLayout,
  input: number,
  output: number,
  count: number,
  stored: number,
): number {
  const length = count >>> 0;
  if (length === 0 || length > MAX_SUBSCRIPTIONS) return ERRNO.INVAL;
  const isValid =
    isInside(c, input, length * layout.bytes) &&
    isInside(c, output, length * EVENT_BYTES) &&
    isInside(c, stored, 4);
  if (!isValid) return ERRNO.FAULT;
  const start = input >>> 0;
  if (c.step === 0) {
    c.scratch[BEGAN] = c.monotonicMs();
    c.step = LOOKING;
  } else if (c.step !== ASKED && c.outcome === EINTR) return ERRNO.INTR;
  for (;;) {
    const asked = descriptorsOf(c, layout, start, length);
    if (asked < 0) return -asked;
    if (c.step === LOOKING && asked > 0 && mustWaitForSelect(c, asked, ASKED)) return SUSPENDED;
    let results: Uint8Array | null = null;
    if (c.step === ASKED || (c.step === WATCHING && c.outcome !== ETIMEDOUT)) {
      if (result(c) < 0) return errnoOf(result(c));
      results = c.replyData();
      // The process has come here meanwhile; or VFS was asked about connections, which are asked here.
      if (results.length !== asked * POLL_RESULT_BYTES || learnStreams(c, results)) {
        c.step = LOOKING;
        continue;
      }
    }
    const streams = pollStreams(c, layout, start, length);
    const isReady = (results !== null && !isNothingYet(results)) || streams === READY;
    const deadline = earliest(c, layout, start, length);
    const now = c.monotonicMs();
    if (isReady || deadline <= now) {
      // What was ready at the first request has not timed out, however long the reply or a migration took.
      const at = isReady && c.scratch[HAS_WAITED] === 0 ? c.scratch[BEGAN]! : now;
      const events = putEvents(c, layout, start, output >>> 0, length, results, at);
      c.view().setUint32(stored >>> 0, events, true);
      return ERRNO.SUCCESS;
    }
    c.scratch[HAS_WAITED] = 1;
    c.scratch[RETRY_AT] = streams === ELSEWHERE ? c.scratch[RETRY_AT] || now + ASK_AGAIN_MS : 0;
    const wakeAt = Math.min(deadline, c.scratch[RETRY_AT] || NEVER);
    if (wakeAt <= now) {
      // An end is long in coming: VFS says where it is.
      c.streams.forgetAbsent(c.endpoint);
      c.scratch[RETRY_AT] = 0;
      c.step = LOOKING;
    } else if (asked === 0) {
      c.step = SLEEPING;
      return c.sleepUntil(wakeAt, streams !== NONE);
    } else if (mustWaitForSelect(c, asked, WATCHING)) return c.cancelAt(wakeAt);
  }
}

/** Asks VFS about the descriptors in `staging`. @returns as `mustWait` */
function mustWaitForSelect(c: Caller, count: number, step: typeof ASKED | typeof WATCHING): boolean {
  begin(c, VFS_SELECT, 0);
  c.message.words[SELECT_WAITS] = Number(step === WATCHING);
  const isSuspended = mustWait(c, staging.subarray(0, count * 8));
  c.step = step;
  return isSuspended;
}

/** Whether each of the descriptors asked about has to be waited for. */
function isNothingYet(results: Uint8Array): boolean {
  const view = new DataView(results.buffer, results.byteOffset, results.length);
  for (let at = 0; at < results.length; at += POLL_RESULT_BYTES)
    if (view.getInt32(at + 4, true) !== POLL_NOTHING_YET) return false;
  return true;
}

/** What connections among the subscriptions have. */
const NONE = 0;
const WAITED_FOR = 1;
const ELSEWHERE = 2;
const READY = 3;

/** Asks the ends of connections; those that have nothing yet will wake the process. */
function pollStreams(c: Caller, layout: SubscriptionLayout, start: number, length: number): number {
  let state = NONE;
  const view = c.view();
  for (let i = 0; i < length; i++) {
    const at = start + i * layout.bytes;
    const stream = streamAt(c, view, at);
    if (stream === undefined) continue;
    const end = c.streams.ends.use(stream.name, c.endpoint);
    if (end === null) state = Math.max(state, ELSEWHERE);
    else if (readinessOf(end, view.getUint8(at + 8)) !== POLL_NOTHING_YET) state = READY;
    else {
      c.streams.ends.await(end, c.endpoint);
      state = Math.max(state, WAITED_FOR);
    }
  }
  return state;
}

function readinessOf(end: StreamEnd, tag: number): number {
  if (tag === TAG_WRITE)
    return end.isHungUp ? POLL_HUNG_UP : end.writable > 0 ? POLL_READY : POLL_NOTHING_YET;
  if (end.readable > 0) return POLL_READY;
  return end.isAtEnd ? POLL_HUNG_UP : POLL_NOTHING_YET;
}

/** The connection that a subscription is about, if it is known to be one. */
function streamAt(c: Caller, view: DataView, at: number): OpenStream | undefined {
  if (view.getUint8(at + 8) === TAG_CLOCK) return undefined;
  const stream = c.streams.find(c.endpoint, view.getInt32(at + 16, true));
  return stream && stream.rights & RIGHT.POLL_FD_READWRITE ? stream : undefined;
}

/** Notes which of the descriptors in `staging` VFS says to be connections. @returns whether there are any */
function learnStreams(c: Caller, results: Uint8Array): boolean {
  const resultView = new DataView(results.buffer, results.byteOffset, results.length);
  let hasSome = false;
  for (let i = 0, at = 0; at < results.length; i++, at += POLL_RESULT_BYTES) {
    if (resultView.getInt32(at + 4, true) !== POLL_IS_STREAM) continue;
    const where = resultView.getInt32(at, true);
    const name = { connection: resultView.getFloat64(at + 8, true), side: where & 1, place: where >> 1 };
    c.streams.put(c.endpoint, stagingView.getInt32(i * 8, true), { name, rights: RIGHTS_SOCKET });
    hasSome = true;
  }
  return hasSome;
}

/** Puts the descriptors that VFS is to be asked about into `staging`. @returns how many, or a negative WASI errno. */
function descriptorsOf(c: Caller, layout: SubscriptionLayout, start: number, length: number): number {
  const view = c.view();
  let asked = 0;
  for (let i = 0; i < length; i++) {
    const at = start + i * layout.bytes;
    const tag = view.getUint8(at + 8);
    if (tag === TAG_CLOCK) continue;
    if (tag > TAG_WRITE) return -ERRNO.INVAL;
    if (streamAt(c, view, at) !== undefined) continue;
    stagingView.setInt32(asked * 8, view.getInt32(at + 16, true), true);
    stagingView.setInt32(asked * 8 + 4, tag === TAG_READ ? POLL_READ : POLL_WRITE, true);
    asked++;
  }
  return asked;
}

/** When a clock subscription is due, by the monotonic clock; at once for one that is not valid. */
function deadlineOf(c: Caller, layout: SubscriptionLayout, view: DataView, at: number): number {
  const clock = view.getUint32(at + layout.clock, true);
  const timeoutMs = toMs(view.getBigUint64(at + layout.timeout, true));
  const isAbsolute = view.getUint16(at + layout.flags, true) & ABSOLUTE;
  if (clock !== REALTIME && clock !== MONOTONIC) return 0;
  if (!isAbsolute) return c.scratch[BEGAN]! + timeoutMs;
  return clock === MONOTONIC ? timeoutMs : c.monotonicMs() + timeoutMs - c.realtimeMs();
}

function earliest(c: Caller, layout: SubscriptionLayout, start: number, length: number): number {
  const view = c.view();
  let deadline = NEVER;
  for (let i = 0; i < length; i++) {
    const at = start + i * layout.bytes;
    if (view.getUint8(at + 8) === TAG_CLOCK) deadline = Math.min(deadline, deadlineOf(c, layout, view, at));
  }
  return deadline;
}

/** The events that are due, in the order of their subscriptions. They may lie over the input: it is read first. */
function putEvents(
  c: Caller,
  layout: SubscriptionLayout,
  start: number,
  output: number,
  length: number,
  results: Uint8Array | null,
  now: number,
): number {
  const guest = c.view();
  const input = c.bytes().slice(start, start + length * layout.bytes);
  const view = new DataView(input.buffer);
  const resultView = results && new DataView(results.buffer, results.byteOffset, results.length);
  let events = 0;
  let asked = 0;
  for (let i = 0; i < length; i++) {
    const at = i * layout.bytes;
    const tag = view.getUint8(at + 8);
    let errno: number = ERRNO.SUCCESS;
    let bytes = 0;
    let flags = 0;
    if (tag === TAG_CLOCK) {
      if (deadlineOf(c, layout, view, at) > now) continue;
      const clock = view.getUint32(at + layout.clock, true);
      if (clock > THREAD_CPU) errno = ERRNO.INVAL;
      else if (clock > MONOTONIC) errno = ERRNO.NOTSUP;
    } else if (streamAt(c, view, at) !== undefined) {
      const end = c.streams.ends.find(streamAt(c, view, at)!.name);
      const state = end === undefined ? POLL_NOTHING_YET : readinessOf(end, tag);
      if (state === POLL_NOTHING_YET) continue;
      if (state === POLL_HUNG_UP) flags = HANG_UP;
      bytes = tag === TAG_READ ? end!.readable : end!.writable;
    } else {
      if (resultView === null) continue;
      const place = asked++ * POLL_RESULT_BYTES;
      const state = resultView.getInt32(place + 4, true);
      if (state === POLL_NOTHING_YET) continue;
      if (state === POLL_HUNG_UP) flags = HANG_UP;
      errno = errnoOf(resultView.getInt32(place, true));
      bytes = resultView.getFloat64(place + 8, true);
    }
    const to = output + events++ * EVENT_BYTES;
    guest.setBigUint64(to, view.getBigUint64(at, true), true);
    guest.setUint16(to + 8, errno, true);
    guest.setUint8(to + 10, tag);
    for (let k = 11; k < 16; k++) guest.setUint8(to + k, 0);
    setSize(guest, to + 16, bytes);
    setSize(guest, to + 24, flags);
  }
  return events;
}
