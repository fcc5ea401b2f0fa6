import { deserialize, serialize } from 'node:v8';
import { StorageVersion } from '@drvs/contracts';
import { type Endpoint, MESSAGE_BYTES } from '@drvs/drvmm-core';
import { z } from 'zod';
import { DepositedChunk, type KeptReply } from '../process-replication/call-ledger.js';

const Bytes = z.custom<Uint8Array>((value) => value instanceof Uint8Array);
const Address = z.int().transform((endpoint) => endpoint as Endpoint);
/** Milliseconds since 1970, by the clock of the primary. */
const At = z.number();

/** A message has come to VFS or TTY. `result`: the type of its reply, or SUSPENDED when that came later. */
export interface AskedEntry {
  readonly kind: 'asked';
  readonly server: Endpoint;
  readonly at: number;
  readonly sequence: number;
  result: number;
  readonly message: Buffer;
  readonly data: Uint8Array;
}
/** A server has replied to a replicated process (process-replication/call-ledger.ts). */
export interface KeptEntry extends KeptReply {
  readonly kind: 'kept';
  readonly caller: Endpoint;
}
/** A caller waits no longer. */
const Cancelled = z.object({ kind: z.literal('cancelled'), server: Address, at: At, caller: Address });
/** The primary itself has used a server. */
const Control = z.object({
  kind: z.literal('control'),
  server: z.enum(['vfs', 'tty', 'ds']),
  at: At,
  method: z.string(),
  args: z.array(z.unknown()),
  isDone: z.boolean(),
});
/** PM has replied, or another server has, to a call that followers did not get. */
const Answered = z.object({
  kind: z.literal('answered'),
  server: Address,
  at: At,
  caller: Address,
  sequence: z.int(),
  message: Bytes,
  data: Bytes,
});
/** A replicated process on the primary's node has had inputs that its backup lacks (process-replication/call-ledger.ts). */
const Deposited = z.object({
  kind: z.literal('deposit'),
  caller: Address,
  chunk: DepositedChunk,
  entries: Bytes,
});
/** Rows of the primary's own state that are new (JSON) or gone (null). */
const Rows = z.object({
  kind: z.literal('home'),
  rows: z.array(z.tuple([z.string(), z.string().nullable()])),
});
/** The files have reached this version. */
const Stamped = z.object({
  kind: z.literal('stamp'),
  drvmId: z.string(),
  version: StorageVersion,
  /** For the replica's mark (suspend/suspension-mark.ts). */
  suspendedAtStop: z.int().min(0).nullable().optional(),
});

const OtherEntry = z.discriminatedUnion('kind', [Cancelled, Control, Answered, Deposited, Rows, Stamped]);

/**
 * What the primary sends its followers, in the order in which it happened. VFS and TTY are state machines: a follower has the
 * same servers, asks them the same, and so has the same files, descriptors and output. The process table, whose
 * changes come from everywhere, is sent as it is.
 */
export type LogEntry = AskedEntry | KeptEntry | z.output<typeof OtherEntry>;
export type StampEntry = z.output<typeof Stamped>;
export type ControlEntry = z.output<typeof Control>;

/**
 * An entry is `u8 kind | u32 bytes of its body | [fields] | body`, little-endian. Requests, which most are, have the fields
 * `i32 server | u32 sequence | f64 result | f64 at | message`, and their data as body. So have kept replies, with the caller
 * for the result. The body of all others is V8's serialization.
 */
const ASKED = 1;
const OTHER = 2;
const KEPT = 3;
const HEAD_BYTES = 5;
const MESSAGE_AT = HEAD_BYTES + 24;
const ASKED_BYTES = MESSAGE_AT + MESSAGE_BYTES;

const hasFields = (entry: LogEntry): entry is AskedEntry | KeptEntry =>
  entry.kind === 'asked' || entry.kind === 'kept';

/** Batches of the usual size are put together here. */
const room = Buffer.alloc(128 * 1024);

/** @returns bytes that are valid until the next call */
export function encodeEntries(entries: readonly LogEntry[]): Uint8Array {
  const bodies = entries.map((entry) => (hasFields(entry) ? entry.data : serialize(entry)));
  const max = bodies.reduce((sum, { length }) => sum + ASKED_BYTES + length, 0);
  const bytes = max <= room.length ? room : Buffer.allocUnsafe(max);
  let at = 0;
  for (const [index, entry] of entries.entries()) {
    const isFixed = hasFields(entry);
    const body = bodies[index]!;
    bytes[at] = entry.kind === 'asked' ? ASKED : isFixed ? KEPT : OTHER;
    bytes.writeUInt32LE(body.length, at + 1);
    if (isFixed) {
      bytes.writeInt32LE(entry.server, at + HEAD_BYTES);
      bytes.writeUInt32LE(entry.sequence, at + HEAD_BYTES + 4);
      bytes.writeDoubleLE(entry.kind === 'asked' ? entry.result : entry.caller, at + HEAD_BYTES + 8);
      bytes.writeDoubleLE(entry.kind === 'asked' ? entry.at : 0, at + HEAD_BYTES + 16);
      bytes.set(entry.message, at + MESSAGE_AT);
    }
    at += isFixed ? ASKED_BYTES : HEAD_BYTES;
    bytes.set(body, at);
    at += body.length;
  }
  return bytes.subarray(0, at);
}

/** Requests refer to the bytes given. @throws Error or ZodError when it is not well formed. */
export function decodeEntries({ buffer, byteOffset, length }: Uint8Array): LogEntry[] {
  const bytes = Buffer.from(buffer, byteOffset, length);
  const entries: LogEntry[] = [];
  for (let at = 0; at < length;) {
    const isFixed = bytes[at] === ASKED || bytes[at] === KEPT;
    const from = at + (isFixed ? ASKED_BYTES : HEAD_BYTES);
    const to = from + bytes.readUInt32LE(at + 1);
    if (to > length) throw new Error(`the entry at byte ${at} of a batch is truncated`);
    // No Buffer: servers count on `slice` to copy.
    const body = new Uint8Array(buffer, byteOffset + from, to - from);
    entries.push(isFixed ? withFields(bytes, at, body) : OtherEntry.parse(deserialize(body.slice())));
    at = to;
  }
  return entries;
}

function withFields(bytes: Buffer, at: number, data: Uint8Array): AskedEntry | KeptEntry {
  const server = bytes.readInt32LE(at + HEAD_BYTES) as Endpoint;
  const sequence = bytes.readUInt32LE(at + HEAD_BYTES + 4);
  const result = bytes.readDoubleLE(at + HEAD_BYTES + 8);
  const message = bytes.subarray(at + MESSAGE_AT, at + ASKED_BYTES);
  return bytes[at] === KEPT
    ? { kind: 'kept', server, sequence, caller: result as Endpoint, message, data }
    : {
        kind: 'asked',
        server,
        sequence,
        result,
        at: bytes.readDoubleLE(at + HEAD_BYTES + 16),
        message,
        data,
      };
}
