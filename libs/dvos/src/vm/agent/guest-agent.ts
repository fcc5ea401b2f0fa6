/** The primary's side of a guest's agent (native/guest.c). Root in the guest can send anything. */

import { randomBytes, randomInt } from 'node:crypto';
import type { Duplex } from 'node:stream';
import { getSystemErrorName } from 'node:util';
import { DrvsError, msg } from '@drvs/contracts';
import { Deadline, KeyedQueue, within } from '@drvs/drvmm-core/async';
import { systemError } from '../../supervisor/files/directory.js';
import { bytesOf } from '../../supervisor/files/names.js';
import { words } from '../../supervisor/init/frames.js';
import { LinkFrame, type LinkMessage } from '../../supervisor/slice/protocol.js';

const Type = { hello: 1, opened: 2, data: 3, files: 4, system: 5, tasks: 6 } as const;
type Service = 'files' | 'system' | 'tasks';
export const GUEST_DATA_BYTES = 128 * 1024;
const MAX_BODY_BYTES = GUEST_DATA_BYTES + 8 * 1024;
const HEADER_BYTES = 8;
const TRAILER = Buffer.of(0xa5);
const PADDING = Buffer.alloc(HEADER_BYTES + MAX_BODY_BYTES + 1);
const GREETING = 'drvs-guest has started';
const MAX_UNREAD_BYTES = 8 * 2 ** 20;
const REQUEST_TIMEOUT_MS = 60_000;

export interface GuestAgentEvents {
  /** @param identity changes when the agent or the guest has restarted */
  up(identity: number): void;
  down(): void;
  link(message: Required<LinkMessage>): void;
}

export interface GuestRequest {
  path?: string;
  numbers?: readonly number[];
  data?: Uint8Array;
}

export class GuestAgent {
  isUp = false;
  #stream: Duplex | null = null;
  #input: Buffer = Buffer.alloc(0);
  /** What comes before it belongs to an earlier connection. */
  #nonce: Buffer | null = null;
  #session = 0;
  #identity: number | undefined;
  /** One for each service at most. They are sent again after a migration. */
  readonly #pending = new Map<
    number,
    { id: number; body: Buffer; response: PromiseWithResolvers<Buffer | undefined> }
  >();
  readonly #turns = new KeyedQueue();

  constructor(
    private readonly name: string,
    private readonly events: GuestAgentEvents,
  ) {}

  get isAttached(): boolean {
    return this.#stream?.destroyed === false;
  }

  attach(stream: Duplex): void {
    this.detach();
    this.#stream = stream;
    stream.on('data', (bytes: Buffer) => this.#stream === stream && this.#receive(bytes));
    stream.on('close', () => this.#stream === stream && this.detach());
    this.#greet();
  }

  detach(): void {
    this.#stream?.destroy();
    this.#stream = null;
    this.#setDown();
  }

  /** Fails the requests in progress. */
  abandon(): void {
    for (const { response } of this.#pending.values()) response.resolve(undefined);
    this.#pending.clear();
  }

  sendToInit({ pid, connection, bytes }: Required<LinkMessage>): void {
    if (this.isUp && connection === this.#session) this.#send(Type.data, pid, bytes);
  }

  /** @throws Error with the guest's errno as its `code`; DrvsError without a response */
  async ask(
    service: Service,
    operation: string,
    { path = '', numbers = [], data }: GuestRequest = {},
  ): Promise<Buffer> {
    if (path.includes('\0')) throw systemError('EINVAL');
    const body = Buffer.concat([
      bytesOf(`${operation}\0${path}\0${numbers.join(' ')}\0`),
      data ?? Buffer.alloc(0),
    ]);
    if (body.length > MAX_BODY_BYTES) throw systemError('ENAMETOOLONG');
    const deadline = new Deadline(REQUEST_TIMEOUT_MS);
    const reply = await this.#turns.run(service, async () =>
      deadline.hasPassed ? undefined : this.#exchange(Type[service], body, deadline),
    );
    if (reply === undefined || reply.length < 4) throw this.notResponding();
    if (reply[3] !== 0) throw systemError(getSystemErrorName(-reply[3]!));
    return reply.subarray(4);
  }

  /** As root. */
  async runScript(script: string): Promise<void> {
    await this.ask('system', 'run', { data: Buffer.from(script) });
  }

  notResponding(): DrvsError {
    return new DrvsError('StateConflict', msg`the agent in ${this.name} does not respond`, {
      hint: 'See its serial console (`drvs console`). `drvs guest restart` restarts it.',
    });
  }

  async #exchange(type: number, body: Buffer, deadline: Deadline): Promise<Buffer | undefined> {
    const request = { id: randomInt(2 ** 32), body, response: Promise.withResolvers<Buffer | undefined>() };
    this.#pending.set(type, request);
    if (this.isUp) this.#send(type, request.id, body);
    const reply = await within(deadline.remainingMs, request.response.promise);
    // The agent serves these itself, so their silence is its own.
    if (this.#pending.delete(type) && reply === undefined && type === Type.tasks && this.isUp) this.detach();
    return reply;
  }

  #greet(): void {
    this.#input = Buffer.alloc(0);
    this.#nonce = randomBytes(16);
    this.#stream?.write(PADDING);
    this.#send(Type.hello, Math.floor(Date.now() / 1000), this.#nonce);
  }

  #send(type: number, argument: number, body: Uint8Array): void {
    this.#stream?.write(Buffer.concat([words((type << 24) | body.length, argument), body, TRAILER]));
    if ((this.#stream?.writableLength ?? 0) > MAX_UNREAD_BYTES) this.#stream?.destroy();
  }

  #receive(bytes: Buffer): void {
    this.#input = Buffer.concat([this.#input, bytes]);
    if (this.#nonce !== null) this.#seek(this.#nonce);
    while (this.#stream !== null && this.#nonce === null && this.#input.length > HEADER_BYTES) {
      const frame = this.#input;
      const end = HEADER_BYTES + frame.readUIntBE(1, 3);
      if (end < PADDING.length && frame.length <= end) return;
      this.#input = frame.subarray(end + 1);
      if (end >= PADDING.length || frame[end] !== TRAILER[0]) this.detach();
      else this.#dispatch(frame[0]!, frame.readUInt32BE(4), frame.subarray(HEADER_BYTES, end));
    }
  }

  #seek(nonce: Buffer): void {
    const at = this.#input.indexOf(nonce);
    if (at >= 0) {
      this.#input = this.#input.subarray(at + nonce.length);
      this.#nonce = null;
    } else if (this.#input.includes(GREETING)) this.#greet();
    else this.#input = this.#input.subarray(-GREETING.length);
  }

  #dispatch(type: number, argument: number, bytes: Buffer): void {
    const request = this.#pending.get(type);
    if ((type === Type.hello) === this.isUp) this.detach();
    else if (type === Type.hello) this.#setUp(argument);
    else if (type === Type.opened || type === Type.data) {
      const kind = type === Type.opened ? LinkFrame.opened : LinkFrame.fromInit;
      this.events.link({ kind, pid: argument, connection: this.#session, bytes });
    } else if (request?.id === argument) request.response.resolve(bytes);
  }

  #setUp(identity: number): void {
    if (identity !== (this.#identity ?? identity)) this.abandon();
    this.#identity = identity;
    this.#session++;
    this.isUp = true;
    for (const [type, { id, body }] of this.#pending) this.#send(type, id, body);
    this.events.up(identity);
  }

  #setDown(): void {
    if (!this.isUp) return;
    this.isUp = false;
    this.events.down();
  }
}
