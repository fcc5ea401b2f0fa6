import { isDeadlock } from './deadlock.js';
import { ANY, type Endpoint, isServerEndpoint } from './endpoint.js';
import { EAGAIN, EDEADSRCDST, ELOCKED, EMIGRATE, ENOTBIND, OK, SUSPENDED } from './errors.js';
import {
  EXPECTS_REPLY,
  FrameKind,
  kindOf,
  MESSAGE_END,
  makeFrame,
  makeMessageFrame,
  sequenceOf,
  sourceOf,
} from './frame.js';
import { FRAME_BUFFER_BYTES, giveFrameBufferBack, takeFrameBuffer } from './frame-buffers.js';
import { CallKind, LOCATING, type LocalProcess, NO_BYTES, Phase, type Waiting } from './local-process.js';
import { Message } from './message.js';
import { nextNotification, writeNotification } from './notification.js';
import type { Parts } from './parts.js';
import { UNREACHABLE } from './places.js';

/** Posts that wait for a busy server: it is busy only while its handler runs, so this many mean a loop. */
const MAX_WAITING_POSTS = 4_096;
/** Frames held for a process that is being moved: a reply, copies, and one notification per source. */
const MAX_HELD_FRAMES = 4_096;

/** The message of a call that ended without one. */
export const NOTHING = new Message();

/**
 * How senders and receivers that are bound here meet: a call waits at its target until it is taken, and then, if it
 * wants a reply, until that is given. Calls to other containers leave through Places; their ends come back here.
 */
export class Rendezvous {
  readonly #parts: Parts;
  #nextPostKey = -0x1_0000_0000;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** The call of `caller` cannot end at once: keeps it and routes it. */
  suspendCall(caller: LocalProcess, message: Message, data: Uint8Array): number {
    caller.callMessage.copyFrom(message);
    caller.callMessage.words[0] = caller.endpoint;
    // (A call that leaves keeps its bytes in the frame.)
    const isHere = this.#parts.table.find(caller.callTarget) !== undefined;
    caller.callData = isHere && data.length > 0 ? new Uint8Array(data) : data;
    caller.trail = [this.#parts.index];
    caller.refutedIndex = -1;
    caller.isVerifying = false;
    caller.needsRouting = false;
    caller.phase = Phase.Outstanding;
    if (caller.callKind === CallKind.Sendrec) this.#parts.callTimer.begin(caller);
    const status = this.#route(caller);
    if (status !== SUSPENDED) caller.phase = Phase.Idle;
    return status;
  }

  /** Brings an outstanding call to where its target is. SUSPENDED: it waits there, or was handed over. */
  #route(caller: LocalProcess): number {
    const to = caller.callTarget;
    const target = this.#parts.table.find(to);
    const expectsReply = caller.callKind === CallKind.Sendrec;
    if (target === undefined) {
      const flags = expectsReply ? EXPECTS_REPLY : 0;
      const { endpoint, sequence, epoch, callMessage, callData } = caller;
      const frame = makeMessageFrame(
        FrameKind.Send,
        flags,
        endpoint,
        to,
        sequence,
        epoch,
        callMessage,
        callData,
      );
      keepCallData(caller, frame);
      const place = this.#parts.places.transmit(to, frame, caller.refutedIndex, caller.refutedEpoch);
      const isAwaited = this.#parts.awaitsPrimary && isServerEndpoint(to);
      if (place === UNREACHABLE && !isAwaited) return EDEADSRCDST;
      caller.sentTo = place === UNREACHABLE ? this.#parts.primary : place;
      return SUSPENDED;
    }
    caller.sentTo = this.#parts.index;
    if (caller.callBuffer !== null) {
      caller.callData = new Uint8Array(caller.callData);
      releaseCallBuffer(caller);
    }
    if (takesNow(target, caller.endpoint)) {
      this.#parts.counters.localMessages++;
      const { endpoint, sequence, callMessage, callData } = caller;
      this.hand(target, endpoint, sequence, expectsReply, callMessage, callData);
      if (!expectsReply) this.settle(to, endpoint, sequence, OK);
      return SUSPENDED;
    }
    if (isDeadlock(this.#parts.table, caller, to)) return ELOCKED;
    target.queue.set(caller.endpoint, {
      source: caller.endpoint,
      sequence: caller.sequence,
      expectsReply,
      isPost: false,
      message: caller.callMessage,
      data: caller.callData,
    });
    return SUSPENDED;
  }

  /** As #route, for a call that had returned SUSPENDED already: what ends now is reported. */
  reroute(caller: LocalProcess): void {
    if (caller.isFrozen) {
      caller.needsRouting = true;
      caller.sentTo = LOCATING;
      return;
    }
    // It is resent from here: statuses from its former locations are obsolete.
    caller.trail = [this.#parts.index];
    const status = caller.phase === Phase.Receiving ? this.watch(caller) : this.#route(caller);
    if (status !== SUSPENDED) this.complete(caller, status, caller.callTarget, NOTHING, NO_BYTES);
  }

  /** A receiver of one source alone must learn of its death. */
  watch(receiver: LocalProcess): number {
    const source = receiver.callTarget;
    const local = this.#parts.table.find(source);
    if (local !== undefined) {
      local.watchers.set(receiver.endpoint, receiver.sequence);
      receiver.sentTo = this.#parts.index;
      return SUSPENDED;
    }
    const frame = makeFrame(
      FrameKind.Watch,
      0,
      receiver.endpoint,
      source,
      receiver.sequence,
      receiver.epoch,
      0,
      0,
      0,
    );
    const place = this.#parts.places.transmit(source, frame, receiver.refutedIndex, receiver.refutedEpoch);
    if (place === UNREACHABLE) return EDEADSRCDST;
    receiver.sentTo = place;
    return SUSPENDED;
  }

  /** Gives a message to a target that takes it now. */
  hand(
    target: LocalProcess,
    source: Endpoint,
    sequence: number,
    expectsReply: boolean,
    message: Message,
    data: Uint8Array,
  ): void {
    if (expectsReply) target.owed.set(source, sequence);
    if (target.isServer) {
      const inbox = target.inbox;
      if (inbox !== message) inbox.copyFrom(message);
      inbox.words[0] = source;
      this.#serve(target, data);
    } else {
      this.complete(target, OK, source, message, data);
    }
  }

  /** Runs a server on its inbox, then on all that came meanwhile. */
  #serve(server: LocalProcess, data: Uint8Array): void {
    server.isBusy = true;
    server.owner.onMessage!(server.endpoint, server.inbox, data);
    server.isBusy = false;
    if (hasWaiting(server)) this.drain(server);
  }

  drain(server: LocalProcess): void {
    while (!server.isBusy && !server.isPaused && !server.isDead) {
      const next = nextNotification(server, ANY);
      if (next !== undefined) {
        server.notifications.delete(next);
        writeNotification(server.inbox, next);
        server.isBusy = true;
        server.owner.onMessage!(server.endpoint, server.inbox, NO_BYTES);
        server.isBusy = false;
        continue;
      }
      const waiting = takeOf(server.queue, ANY);
      if (waiting === undefined) return;
      const { source, sequence, expectsReply, isPost, data } = waiting;
      server.inbox.copyFrom(waiting.message);
      server.inbox.words[0] = source;
      if (expectsReply) server.owed.set(source, sequence);
      server.isBusy = true;
      server.owner.onMessage!(server.endpoint, server.inbox, data);
      server.isBusy = false;
      if (!expectsReply && !isPost) this.settle(server.endpoint, source, sequence, OK);
    }
  }

  takePost(server: LocalProcess, source: Endpoint, message: Message, data: Uint8Array): number {
    if (takesNow(server, source)) {
      this.hand(server, source, 0, false, message, data);
      return OK;
    }
    if (server.queue.size >= MAX_WAITING_POSTS) return EAGAIN;
    const kept = new Message();
    kept.copyFrom(message);
    // Keys below every endpoint, so that a post never takes the place of the source's call.
    server.queue.set(this.#nextPostKey--, {
      source,
      sequence: 0,
      expectsReply: false,
      isPost: true,
      message: kept,
      data: new Uint8Array(data),
    });
    return OK;
  }

  /** What waits for a receiver already: notifications first, then senders in order (MINIX). */
  takeWaiting(receiver: LocalProcess, source: number, message: Message): boolean {
    const notifier = nextNotification(receiver, source);
    if (notifier !== undefined) {
      receiver.notifications.delete(notifier);
      writeNotification(message, notifier);
      receiver.lastData = NO_BYTES;
      return true;
    }
    const waiting = takeOf(receiver.queue, source);
    if (waiting === undefined) return false;
    message.copyFrom(waiting.message);
    message.words[0] = waiting.source;
    receiver.lastData = waiting.data;
    if (waiting.expectsReply) receiver.owed.set(waiting.source, waiting.sequence);
    else this.settle(receiver.endpoint, waiting.source, waiting.sequence, OK);
    return true;
  }

  notifyLocal(target: LocalProcess, source: Endpoint, peer: number): void {
    if (target.isExtracted) {
      const isHeld = target.held.some(
        (h) => kindOf(h.frame) === FrameKind.Notify && sourceOf(h.frame) === source,
      );
      if (!isHeld)
        this.hold(target, peer, makeFrame(FrameKind.Notify, 0, source, target.endpoint, 0, 0, 0, 0, 0));
      return;
    }
    if (target.isServer) {
      target.notifications.add(source);
      if (!target.isBusy) this.drain(target);
    } else if (target.receivesFrom(source, ANY)) {
      writeNotification(target.inbox, source);
      this.complete(target, OK, source, target.inbox, NO_BYTES);
    } else {
      target.notifications.add(source);
    }
  }

  /** Ends the present call of `process`, or notes the end while it is frozen. */
  complete(process: LocalProcess, status: number, source: number, message: Message, data: Uint8Array): void {
    if (process.inbox !== message) process.inbox.copyFrom(message);
    process.inbox.words[0] = source;
    process.callData = NO_BYTES;
    releaseCallBuffer(process);
    process.needsRouting = false;
    process.isVerifying = false;
    process.mustVerify = false;
    process.lostMeanwhile = null;
    if (process.timedCall === process.sequence && status === OK) this.#parts.callTimer.end(process);
    if (process.isFrozen) {
      process.phase = Phase.Ended;
      process.endStatus = status;
      process.endData = data.length === 0 ? NO_BYTES : new Uint8Array(data);
      return;
    }
    process.phase = Phase.Idle;
    process.lastData = data;
    process.owner.onComplete?.(process.endpoint, status, process.inbox, data);
  }

  /** Reports to the caller of (caller, sequence), wherever it is, how its call to `target` ended. */
  settle(
    target: number,
    caller: number,
    sequence: number,
    status: number,
    hintIndex = -1,
    hintEpoch = 0,
  ): void {
    const local = this.#parts.table.find(caller);
    if (local !== undefined) {
      if (local.isExtracted) {
        this.hold(
          local,
          this.#parts.index,
          makeFrame(FrameKind.Status, 0, target, caller, sequence, 0, status, hintEpoch, hintIndex + 1),
        );
      } else {
        this.applyStatus(local, target, sequence, status, hintIndex, hintEpoch, this.#parts.index);
      }
      return;
    }
    this.#parts.places.transmit(
      caller,
      makeFrame(FrameKind.Status, 0, target, caller, sequence, 0, status, hintEpoch, hintIndex + 1),
    );
  }

  hold(process: LocalProcess, peer: number, frame: Uint8Array): void {
    if (process.held.length >= MAX_HELD_FRAMES) {
      this.#parts.counters.framesDropped++;
      return;
    }
    process.held.push({ peer, frame });
  }

  /** Takes a call back from wherever it waits; its caller is not notified. */
  abandonCall(caller: LocalProcess): void {
    if (caller.phase !== Phase.Outstanding && caller.phase !== Phase.Receiving) return;
    const { endpoint, callTarget, sequence } = caller;
    const target = this.#parts.table.find(callTarget);
    if (target !== undefined) {
      target.watchers.delete(endpoint);
      const waiting = target.queue.get(endpoint);
      if (waiting !== undefined && waiting.sequence === sequence) target.queue.delete(endpoint);
      this.cancelOwed(target, endpoint, sequence);
      return;
    }
    const arriving = this.#parts.table.arriving.get(callTarget);
    if (arriving !== undefined && caller.sentTo === this.#parts.index) {
      arriving.held = arriving.held.filter((h) => !isSendOf(h.frame, endpoint, sequence));
    }
    if (caller.phase === Phase.Receiving || caller.needsRouting) return;
    if (caller.sentTo === LOCATING) {
      const parked = this.#parts.places.parkedOut.get(callTarget);
      const at = parked?.findIndex((p) => isSendOf(p.frame, endpoint, sequence)) ?? -1;
      if (at >= 0) parked!.splice(at, 1);
      return;
    }
    if (caller.sentTo !== this.#parts.index && this.#parts.places.up.has(caller.sentTo)) {
      this.#parts.places.emit(
        caller.sentTo,
        makeFrame(FrameKind.Cancel, 0, endpoint, callTarget, sequence, caller.epoch, 0, 0, 0),
      );
    }
  }

  cancelOwed(server: LocalProcess, caller: Endpoint, sequence: number): void {
    // (Packed: the other copy would not know. A reply to one who no longer waits does no harm.)
    if (server.owed.get(caller) !== sequence || server.isExtracted) return;
    server.owed.delete(caller);
    server.owner.onCancelled?.(server.endpoint, caller);
  }

  applyStatus(
    caller: LocalProcess,
    target: number,
    sequence: number,
    status: number,
    hintIndex: number,
    hintEpoch: number,
    peer: number,
  ): void {
    if (caller.phase !== Phase.Outstanding && caller.phase !== Phase.Receiving) return;
    if (caller.sequence !== sequence || caller.callTarget !== target) return;
    if (status !== EMIGRATE && status !== ENOTBIND) {
      // A request ends well by its reply alone.
      if (status === OK && caller.callKind !== CallKind.Send) return;
      const queue = this.#parts.table.find(target)?.queue;
      if (queue?.get(caller.endpoint)?.sequence === sequence) queue.delete(caller.endpoint);
      this.complete(caller, status > 0 ? EDEADSRCDST : status, target, NOTHING, NO_BYTES);
      return;
    }
    if (isServerEndpoint(target) && hintIndex === peer) {
      // It is where it was, and restarts: it has forgotten what it was asked.
      caller.refutedIndex = -1;
      caller.isVerifying = false;
      this.reroute(caller);
      return;
    }
    const refuted = this.#parts.places.refute(target, hintIndex, hintEpoch, peer);
    if (refuted === null) {
      this.fail(caller);
      return;
    }
    caller.refutedIndex = refuted.index;
    caller.refutedEpoch = refuted.epoch;
    this.reroute(caller);
  }

  fail(caller: LocalProcess, status: number = EDEADSRCDST): void {
    this.complete(caller, status, caller.callTarget, NOTHING, NO_BYTES);
  }
}

export const hasWaiting = (process: LocalProcess): boolean =>
  process.queue.size > 0 || process.notifications.size > 0;

export function takesNow(target: LocalProcess, source: number): boolean {
  if (target.isServer) return !target.isBusy && !target.isPaused && !hasWaiting(target);
  return target.receivesFrom(source, ANY);
}

/** Takes what came first, of `source` or of ANY. */
function takeOf(waiting: Map<number, Waiting>, source: number): Waiting | undefined {
  if (source !== ANY) {
    const one = waiting.get(source);
    waiting.delete(source);
    return one;
  }
  for (const [key, first] of waiting) {
    waiting.delete(key);
    return first;
  }
  return undefined;
}

export function awaitsReply(caller: LocalProcess, from: number, sequence: number): boolean {
  return (
    caller.phase === Phase.Outstanding &&
    caller.callKind === CallKind.Sendrec &&
    caller.callTarget === from &&
    caller.sequence === sequence
  );
}

export function isSendOf(frame: Uint8Array, source: number, sequence: number): boolean {
  return kindOf(frame) === FrameKind.Send && sourceOf(frame) === source && sequenceOf(frame) === sequence;
}

/** A call may have to be sent again. Its data stays in the frame, unless the transport will reuse that frame's buffer. */
function keepCallData(caller: LocalProcess, frame: Uint8Array): void {
  if (frame.length === MESSAGE_END) caller.callData = NO_BYTES;
  else if (frame.buffer.byteLength !== FRAME_BUFFER_BYTES) caller.callData = frame.subarray(MESSAGE_END);
  else {
    caller.callBuffer ??= takeFrameBuffer();
    caller.callBuffer.set(frame);
    caller.callData = caller.callBuffer.subarray(MESSAGE_END, frame.length);
  }
}

function releaseCallBuffer(caller: LocalProcess): void {
  if (caller.callBuffer === null) return;
  giveFrameBufferBack(caller.callBuffer);
  caller.callBuffer = null;
}
