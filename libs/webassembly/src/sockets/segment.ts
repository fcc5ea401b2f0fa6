import type { Message } from '@drvs/drvmm-core';

/** Flags of a segment. */
export const FIN = 1;
/** Its sender reads no more: what is written to it is lost. */
export const DEAF = 2;
/** Its sender has come to another container (or has just been made) and is to be spoken to there, from `received` on. */
export const HELLO = 4;
/** The connection is over, for the reason in `status`. */
export const RESET = 8;
/** Its sender has no room for more until this is acknowledged. */
export const PRESSED = 16;

/**
 * What one end of a connection says to the other, after TCP: bytes by their place in the stream, and what has come of the other
 * direction. Links lose nothing, so there are no timers; places in the stream are what makes an end movable.
 */
export interface Segment {
  connection: number;
  /** Which end it is for: 0 the one that connected, 1 the one that accepted. */
  side: number;
  flags: number;
  /** Place of the first byte; an end of the stream takes one place, too. */
  offset: number;
  /** The sender has had everything before this place. */
  received: number;
  /** It has room up to this one. */
  limit: number;
  /** The container where the sender is, and how often it had moved when it came there. */
  from: number;
  moves: number;
  /** For RESET: a negative status. */
  status: number;
}

export const newSegment = (): Segment => ({
  connection: 0,
  side: 0,
  flags: 0,
  offset: 0,
  received: 0,
  limit: 0,
  from: 0,
  moves: 0,
  status: 0,
});

/** Doubles 1 to 4 are words 2 to 9. */
export function putSegment({ words, doubles }: Message, segment: Segment): void {
  doubles[1] = segment.connection;
  doubles[2] = segment.offset;
  doubles[3] = segment.received;
  doubles[4] = segment.limit;
  words[10] = segment.side;
  words[11] = segment.flags;
  words[12] = segment.from;
  words[13] = segment.moves;
  words[14] = segment.status;
}

export function readSegment({ words, doubles }: Message, segment: Segment): void {
  segment.connection = doubles[1]!;
  segment.offset = doubles[2]!;
  segment.received = doubles[3]!;
  segment.limit = doubles[4]!;
  segment.side = words[10]!;
  segment.flags = words[11]!;
  segment.from = words[12]!;
  segment.moves = words[13]!;
  segment.status = words[14]!;
}

/** Whether the places in the message are places in a stream. */
export function isSegment({ doubles }: Message): boolean {
  return doubles[1]! >= 0 && doubles[2]! >= 0 && doubles[3]! >= 0 && doubles[4]! >= 0;
}
