import { ANY, isSystemEndpoint } from './endpoint.js';
import { ELOCKED } from './errors.js';
import { FrameKind, makeFrame, readInt, readUnsigned, sequenceOf, sourceOf } from './frame.js';
import { type LocalProcess, Phase } from './local-process.js';
import type { Parts } from './parts.js';
import type { ProcessTable } from './process-table.js';

/**
 * Waiting for `to` would close a circle of local processes that each wait for the next (MINIX deadlock()).
 * The chain is followed through senders and receivers of one source.
 */
export function isDeadlock(table: ProcessTable, caller: LocalProcess, to: number): boolean {
  let next = table.find(to);
  for (let steps = 0; next !== undefined && !next.isServer && steps <= table.processes.size; steps++) {
    const waitsForOne =
      next.phase === Phase.Outstanding || (next.phase === Phase.Receiving && next.callTarget !== ANY);
    if (!waitsForOne) return false;
    if (next.callTarget === caller.endpoint) return true;
    next = table.find(next.callTarget);
  }
  return false;
}

/** The longest circle that is found; it also ends a probe that runs into a circle of others. */
const MAX_CHASE_HOPS = 256;

/**
 * Finds circles of senders across containers by edge chasing (Chandy, Misra, Haas 1983). A sender that others wait for sends
 * a probe after its call. Whoever holds that call, and is sending too, hands it on. A probe that comes back while its origin is
 * still in the same call has gone round a circle. Probes pass lesser endpoints only, so one call of a circle ends: with ELOCKED.
 */
export function chaseDeadlocks(parts: Parts): void {
  for (const process of parts.table.processes) {
    if (isSending(process) && process.queue.size + process.owed.size > 0)
      chase(parts, process, process.endpoint, process.sequence, 0);
  }
}

/** A Chase frame has come for `holder`. */
export function takeChase(parts: Parts, holder: LocalProcess, frame: Uint8Array): void {
  const [waiter, call] = [sourceOf(frame), sequenceOf(frame)];
  const isHeld = holder.queue.get(waiter)?.sequence === call || holder.owed.get(waiter) === call;
  if (!isHeld || !isSending(holder)) return;
  const [origin, originCall] = [readInt(frame, 20), readUnsigned(frame, 24)];
  if (holder.endpoint !== origin) chase(parts, holder, origin, originCall, readUnsigned(frame, 28));
  else if (holder.sequence === originCall) {
    parts.rendezvous.abandonCall(holder);
    parts.rendezvous.fail(holder, ELOCKED);
  }
}

function chase(parts: Parts, from: LocalProcess, origin: number, originCall: number, hops: number): void {
  const { endpoint, callTarget, sequence, epoch, sentTo } = from;
  if (callTarget > origin || hops >= MAX_CHASE_HOPS) return;
  const frame = makeFrame(
    FrameKind.Chase,
    0,
    endpoint,
    callTarget,
    sequence,
    epoch,
    origin,
    originCall,
    hops + 1,
  );
  const holder = parts.table.find(callTarget);
  if (holder !== undefined) takeChase(parts, holder, frame);
  else if (parts.places.up.has(sentTo)) parts.places.emit(sentTo, frame);
}

/** Servers take messages while they wait, so no circle goes through one. */
const isSending = ({ phase, isFrozen, isServer, callTarget }: LocalProcess): boolean =>
  phase === Phase.Outstanding && !isFrozen && !isServer && !isSystemEndpoint(callTarget);
