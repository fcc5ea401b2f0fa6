/** The channels of a task beyond its standard streams: TCP connections into it (odd numbers), and its requests (even). */

import { DrvsError, msg } from '@drvs/contracts';
import { z } from 'zod';
import { Channel } from './channel.js';
import { Frame, ProtocolViolation, wordAt, words } from './frames.js';
import type { Link } from './link.js';
import { newResumableState, ResumableChannel, ResumableState } from './resumable-channel.js';

const MAX_CONNECTIONS = 64;
/** Each running `on` holds one. The init makes further guest commands wait. */
const MAX_REQUESTS = 512;
const MAX_REQUEST_BYTES = 2 * 1024 * 1024;
/** Of the task's requests together. One that would exceed it is repeated later, unless it is small. */
const MAX_HELD_BYTES = 4 * 1024 * 1024;
const SMALL_REQUEST_BYTES = 16 * 1024;
const MAX_UNREAD_RESPONSE_BYTES = 4 * 1024 * 1024;
/** Past this rate, a request is closed without a response, and the guest command repeats it later. */
const MAX_REQUESTS_PER_SECOND = 500;

/** Returns the response. `signal` aborts when the guest command is gone. After a rejection, the command asks again. */
export type RequestHandler = (fields: string[], signal: AbortSignal) => Promise<string>;

const State = z.object({
  nextId: z.int(),
  open: z.array(z.int()),
  /** These are also listed in `open`. */
  resumable: z.array(z.tuple([z.int(), ResumableState])).optional(),
});

export class Connections {
  static readonly State = State;
  readonly #channels = new Map<number, Channel>();
  readonly #resumable = new Map<number, ResumableChannel>();
  readonly #opening = new Map<number, (isOpen: boolean) => void>();
  #nextId: number;
  #requests = 0;
  #heldBytes = 0;
  #rate = { second: 0, requests: 0 };
  #isClosed = false;

  constructor(
    private readonly link: Link,
    private readonly handler: RequestHandler,
    state?: z.infer<typeof State>,
  ) {
    this.#nextId = state?.nextId ?? 3;
    for (const [id, saved] of state?.resumable ?? []) this.#addResumable(id, saved);
    for (const id of state?.open ?? []) if (!this.#resumable.has(id)) link.send(Frame.close, id);
  }

  save(): z.infer<typeof State> {
    return {
      nextId: this.#nextId,
      open: [...this.#channels.keys(), ...this.#resumable.keys()],
      resumable: [...this.#resumable].map(([id, channel]) => [id, channel.save()]),
    };
  }

  get resumable(): ResumableChannel[] {
    return [...this.#resumable.values()];
  }

  close(): void {
    this.#isClosed = true;
    for (const id of [...this.#channels.keys()]) this.#closed(id);
    for (const channel of this.resumable) channel.close();
  }

  /** @returns null if the connection is refused */
  async open(address: string, port: number): Promise<Channel | null> {
    if (this.#isClosed) return null;
    const id = this.#connect(address, port);
    const channel = this.#add(id);
    const opened = new Promise<boolean>((resolve) => this.#opening.set(id, resolve));
    return (await opened) ? channel : null;
  }

  /** Its `phase` shows whether it connects. The caller closes it in any case. */
  openResumable(name: string, windowBytes: number, address: string, port: number): ResumableChannel {
    const channel = this.#addResumable(this.#connect(address, port), newResumableState(name, windowBytes));
    if (this.#isClosed) channel.close();
    return channel;
  }

  #addResumable(id: number, state: ResumableState): ResumableChannel {
    const channel = new ResumableChannel((type, body) => {
      if (this.#resumable.has(id) && !this.#isClosed) this.link.send(type, id, body);
      if (type === Frame.close) this.#resumable.delete(id);
    }, state);
    this.#resumable.set(id, channel);
    return channel;
  }

  #connect(address: string, port: number): number {
    if (this.#channels.size + this.#resumable.size - this.#requests >= MAX_CONNECTIONS) {
      throw new DrvsError(
        'TooManyRequests',
        msg`the task has ${MAX_CONNECTIONS} forwarded connections already`,
        {
          hint: 'Close some of them.',
        },
      );
    }
    const id = this.#nextId;
    this.#nextId += 2;
    this.link.send(Frame.open, id, Buffer.concat([words(port), Buffer.from(`${address}\0`)]));
    return id;
  }

  /** Frames for a channel that was closed here may still arrive, and are dropped. @throws ProtocolViolation */
  receive(type: number, id: number, body: Buffer): void {
    const channel = this.#channels.get(id);
    const resumable = this.#resumable.get(id);
    if (resumable) resumable.receive(type, body);
    else if (type === Frame.open) this.#accept(id);
    else if (type === Frame.opened) this.#settle(id, true);
    else if (type === Frame.data) channel?.receiveData(body);
    else if (type === Frame.credit) channel?.receiveCredit(wordAt(body, 0));
    else if (type === Frame.end) channel?.receiveEnd();
    else if (type === Frame.close) this.#closed(id);
    else throw new ProtocolViolation(`frame type ${type} is unexpected`);
  }

  #add(id: number): Channel {
    const channel: Channel = new Channel((type, body) => {
      if (this.#channels.get(id) !== channel) return;
      if (type === Frame.close) this.#remove(id);
      this.link.send(type, id, body);
    });
    // A channel can fail before its user has it. The user still sees `errored`.
    channel.on('error', () => {});
    this.#channels.set(id, channel);
    return channel;
  }

  #remove(id: number): void {
    if (this.#channels.delete(id) && id % 2 === 0) this.#requests--;
  }

  #settle(id: number, isOpen: boolean): void {
    this.#opening.get(id)?.(isOpen);
    this.#opening.delete(id);
  }

  #closed(id: number): void {
    const channel = this.#channels.get(id);
    this.#remove(id);
    this.#settle(id, false);
    channel?.receiveClose(new Error('the connection was closed inside the task'));
  }

  #accept(id: number): void {
    if (id % 2 !== 0 || this.#channels.has(id)) throw new ProtocolViolation(`it cannot open channel ${id}`);
    const second = Math.floor(performance.now() / 1000);
    if (second !== this.#rate.second) this.#rate = { second, requests: 0 };
    if (++this.#rate.requests > MAX_REQUESTS_PER_SECOND || this.#requests >= MAX_REQUESTS) {
      this.link.send(Frame.close, id);
      return;
    }
    this.#requests++;
    this.#serve(this.#add(id));
  }

  /** A request is its length (4 bytes) and fields that each end with a zero byte. So is the response. */
  #serve(channel: Channel): void {
    const gone = new AbortController();
    let request = Buffer.alloc(0);
    let heldBytes = 0;
    channel.on('close', () => {
      this.#heldBytes -= heldBytes;
      gone.abort();
    });
    channel.on('end', () => channel.destroy());
    channel.on('data', (bytes: Buffer) => {
      request = Buffer.concat([request, bytes]);
      if (request.length < 4) return;
      const length = wordAt(request, 0);
      const isFirst = heldBytes === 0 && length > SMALL_REQUEST_BYTES;
      if (isFirst) [heldBytes, this.#heldBytes] = [length, this.#heldBytes + length];
      if (
        length > MAX_REQUEST_BYTES ||
        (isFirst && this.#heldBytes > MAX_HELD_BYTES) ||
        request.length > 4 + length
      )
        channel.destroy();
      else if (request.length === 4 + length && bytes.length > 0) {
        this.handler(request.toString('utf8', 4).split('\0').slice(0, -1), gone.signal).then(
          (response) => this.#respond(channel, Buffer.from(`${response}\0`)),
          () => channel.destroy(),
        );
      }
    });
  }

  #respond(channel: Channel, text: Buffer): void {
    let unread = 0;
    for (const other of this.#channels.values()) if (other.writableEnded) unread += other.writableLength;
    if (unread > MAX_UNREAD_RESPONSE_BYTES) channel.destroy();
    else channel.end(Buffer.concat([words(text.length), text]));
  }
}
