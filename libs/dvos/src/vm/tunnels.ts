/** Connections to the Unix sockets of any slice, over the DRVM's TLS links. A frame is a kind (1 byte), an id (4) and a body. */

import { connect } from 'node:net';
import { join } from 'node:path';
import { Duplex } from 'node:stream';
import type { Peers } from '../supervisor/slice/peers.js';
import { SocketName } from './protocol.js';

const Kind = { open: 0, data: 1, ack: 2, close: 3 } as const;
const HEADER_BYTES = 5;
const MAX_BODY_BYTES = 64 * 1024;
const WINDOW_BYTES = 512 * 1024;
const ACK_BYTES = WINDOW_BYTES / 4;
const COLLECT_EVERY_BYTES = 2 * 2 ** 20;

let relayedBytes = 0;

/** Relaying creates many buffers and few objects, so V8 by itself would let tens of MiB of dead buffers gather. */
function countRelayed({ length }: Uint8Array): void {
  relayedBytes += length;
  if (relayedBytes < COLLECT_EVERY_BYTES) return;
  relayedBytes = 0;
  globalThis.gc?.({ type: 'minor' });
}

class Tunnel extends Duplex {
  #inFlightBytes = 0;
  #unacknowledgedBytes = 0;
  #onRoom: (() => void) | null = null;

  constructor(private readonly send: (kind: number, body?: Uint8Array) => void) {
    super({ allowHalfOpen: false });
  }

  receive(kind: number, body: Buffer): void {
    if (kind === Kind.data) {
      this.#unacknowledgedBytes += body.length;
      if (this.push(body)) this._read();
      return;
    }
    if (kind === Kind.close) this.push(null);
    this.#inFlightBytes -= kind === Kind.close ? Number.POSITIVE_INFINITY : ACK_BYTES;
    this.#resumeWriter();
  }

  override _read(): void {
    for (; this.#unacknowledgedBytes >= ACK_BYTES; this.#unacknowledgedBytes -= ACK_BYTES)
      this.send(Kind.ack);
  }

  override _write(bytes: Buffer, _encoding: string, done: () => void): void {
    for (let at = 0; at < bytes.length; at += MAX_BODY_BYTES)
      this.send(Kind.data, bytes.subarray(at, at + MAX_BODY_BYTES));
    this.#inFlightBytes += bytes.length;
    this.#onRoom = done;
    this.#resumeWriter();
  }

  #resumeWriter(): void {
    const done = this.#onRoom;
    if (this.#inFlightBytes >= WINDOW_BYTES) return;
    this.#onRoom = null;
    done?.();
  }
}

/** When one ends, the other closes after writing what it has. */
export function joinStreams(a: Duplex, b: Duplex): void {
  for (const [from, to] of [
    [a, b],
    [b, a],
  ] as const) {
    from.on('error', () => from.destroy()).on('close', () => to.end(() => to.destroy()));
    from.pipe(to);
  }
}

export class Tunnels {
  /** By `peer/id`. */
  readonly #tunnels = new Map<string, Tunnel>();
  #count = 0;

  constructor(
    private readonly peers: Pick<Peers, 'self' | 'isUp' | 'send'>,
    private readonly folder: () => string | null,
  ) {}

  /** Any failure shows as its `close`. */
  open(index: number, socket: string): Duplex {
    if (index === this.peers.self) {
      const local = connect(join(this.folder()!, socket));
      return local.on('error', () => local.destroy());
    }
    const id = (2 * this.#count++ + Number(index > this.peers.self)) >>> 0;
    const tunnel = this.#add(index, id);
    this.#send(index, Kind.open, id, Buffer.from(socket));
    return this.peers.isUp(index) ? tunnel : tunnel.destroy();
  }

  receive(from: number, frame: Uint8Array): void {
    countRelayed(frame);
    const bytes = Buffer.from(frame.buffer, frame.byteOffset, frame.length);
    const [kind, id, body] = [bytes[0]!, bytes.readUInt32BE(1), bytes.subarray(HEADER_BYTES)];
    if (kind !== Kind.open) this.#tunnels.get(`${from}/${id}`)?.receive(kind, body);
    else if (this.folder() === null || !SocketName.safeParse(body.toString()).success)
      this.#send(from, Kind.close, id);
    else joinStreams(this.#add(from, id), this.open(this.peers.self, body.toString()));
  }

  peerLost(index: number): void {
    for (const [key, tunnel] of this.#tunnels) if (key.startsWith(`${index}/`)) tunnel.destroy();
  }

  #add(index: number, id: number): Tunnel {
    const tunnel = new Tunnel((kind, body) => this.#send(index, kind, id, body));
    this.#tunnels.set(`${index}/${id}`, tunnel);
    tunnel.on('error', () => tunnel.destroy());
    return tunnel.on('close', () => {
      this.#tunnels.delete(`${index}/${id}`);
      this.#send(index, Kind.close, id);
    });
  }

  #send(index: number, kind: number, id: number, body?: Uint8Array): void {
    const frame = Buffer.allocUnsafeSlow(HEADER_BYTES + (body?.length ?? 0));
    frame[0] = kind;
    frame.writeUInt32BE(id, 1);
    if (body) frame.set(body, HEADER_BYTES);
    this.peers.send(index, frame);
    countRelayed(frame);
  }
}
