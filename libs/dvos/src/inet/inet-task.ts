import type { NetworkGrants } from '@drvs/contracts';
import {
  ECONNREFUSED,
  type Endpoint,
  type GateUser,
  type IpcKernel,
  Message,
  type SendGate,
  SYSTASK,
  VFS,
} from '@drvs/drvmm-core';
import { parseAddress } from './addresses.js';
import { Gateway } from './gateway.js';
import { GuestStreams } from './guest-streams.js';
import {
  ADDRESS,
  BETWEEN_TASKS,
  CONNECTION,
  INET_CALLED,
  INET_CLOSE,
  INET_ENDS,
  INET_OPEN,
  INET_PLACED,
  INET_REFUSE,
  keyOf,
  OPEN_DIAL,
  OPEN_FLAGS,
  OPEN_NONBLOCK,
  OPEN_PIPE,
  PLACE,
  PORT,
  SIDE,
  TO_PORT,
} from './protocol.js';
import { NOWHERE, type StreamEnd } from './stream-end.js';
import { Streams } from './streams.js';

const NO_GRANTS: NetworkGrants = { outbound: [], publish: [] };

export interface InetHost {
  readonly ipc: IpcKernel;
  readonly gate: SendGate<GateUser>;
  readonly listenOn: string;
  readonly forbidden: readonly string[];
  isUp(place: number): boolean;
  countReceived(bytes: number): void;
  rouse(process: Endpoint): void;
}

/**
 * INET: the part of the DRVM's network that is in this container.
 *
 *   VFS (home): names, who listens, who may ──open, close──▶ InetTask: ends of connections ◀──segments──▶ those of other containers
 *                                                              ▲ read, write              ▲
 *                                                          processes here             Gateway: hosts outside
 */
export class InetTask {
  readonly guests: GuestStreams;
  readonly #host: InetHost;
  readonly #streams: Streams;
  readonly #gateway: Gateway;
  readonly #behind = new Set<number>();
  /** Who has connected from outside, until somebody has accepted: said again to the next home. */
  readonly #calling = new Map<StreamEnd, { from: string; port: number; to: number }>();
  readonly #message = new Message();

  constructor(host: InetHost) {
    const { ipc } = host;
    this.#host = host;
    this.#streams = new Streams({
      index: ipc.index,
      post: (place, message, data) => void ipc.post(SYSTASK(ipc.index), SYSTASK(place), message, data),
      isUp: (place) => host.isUp(place),
      isBehind: (place) => !host.isUp(place) || this.#behind.has(place),
      arrived: (end) => this.#tellHome(INET_PLACED, end),
      wake: (caller) => host.rouse(caller),
      soon: (work, ms) => void (ms === undefined ? queueMicrotask(work) : setTimeout(work, ms).unref()),
    });
    this.#gateway = new Gateway({
      index: ipc.index,
      streams: this.#streams,
      gate: host.gate,
      listenOn: host.listenOn,
      forbidden: host.forbidden,
      countReceived: (bytes) => host.countReceived(bytes),
      called: (end, from, port, to) => {
        this.#calling.set(end, { from, port, to });
        this.#tellOfCaller(end);
      },
      wake: (caller) => host.rouse(caller),
    });
    this.guests = new GuestStreams(ipc.index, this.#streams, (name, caller) =>
      this.#gateway.lookUp(name, caller),
    );
  }

  setGrants(grants: NetworkGrants = NO_GRANTS): void {
    this.#gateway.setGrants(grants);
  }

  get troubles(): string[] {
    return this.#gateway.troubles;
  }

  /** What the system task of this container has been sent. @returns whether it was about connections */
  take(message: Message, data: Uint8Array): boolean {
    const { type, source, words, doubles } = message;
    if (BETWEEN_TASKS.has(type) && source < 0) {
      this.#streams.receive(message, data);
      return true;
    }
    if (source !== VFS) return false;
    const connection = doubles[CONNECTION]!;
    const side = words[SIDE]!;
    if (type === INET_CLOSE) this.#streams.close(connection, side);
    else if (type === INET_REFUSE) this.#streams.refuse(connection, side, ECONNREFUSED);
    else if (type === INET_OPEN) {
      const flags = words[OPEN_FLAGS]!;
      const isDialled = (flags & OPEN_DIAL) !== 0;
      const isNonblocking = (flags & OPEN_NONBLOCK) !== 0;
      const end = this.#streams.open(connection, side, words[PLACE]!, isNonblocking, !isDialled);
      if (flags & OPEN_PIPE && end?.isPipe === false) {
        end.becomePipe(data);
        this.#streams.say(end);
      }
      if (isDialled) void this.#gateway.dial(connection, words[ADDRESS]! >>> 0, words[PORT]!);
    } else return false;
    return true;
  }

  // ── to VFS

  #tellHome(type: number, { connection, side }: StreamEnd, data?: Uint8Array): void {
    const message = this.#message;
    message.type = type;
    message.doubles[CONNECTION] = connection;
    message.words[SIDE] = side;
    this.#host.ipc.post(SYSTASK(this.#host.ipc.index), VFS, message, data);
    message.clear();
  }

  #tellOfCaller(end: StreamEnd): void {
    const { from, port, to } = this.#calling.get(end)!;
    const { words } = this.#message;
    words[ADDRESS] = parseAddress(from) ?? 0;
    words[PORT] = port;
    words[TO_PORT] = to;
    this.#tellHome(INET_CALLED, end);
  }

  /** Tells home what there is; whenever another home, or home again, is heard. */
  announce(): void {
    for (const end of [...this.#calling.keys()]) {
      if (end.peer === NOWHERE && !end.isClosed) this.#tellOfCaller(end);
      else this.#calling.delete(end);
    }
    const keys = [...this.#streams.all()].filter((end) => !end.isClosed && !this.#streams.hasUser(end));
    const data = new Float64Array(keys.map(({ connection, side }) => keyOf(connection, side)));
    this.#message.clear();
    this.#message.type = INET_ENDS;
    this.#host.ipc.post(SYSTASK(this.#host.ipc.index), VFS, this.#message, new Uint8Array(data.buffer));
  }

  // ── containers

  /** The link to the container has more than enough to do. */
  behind(place: number): void {
    if (this.#host.isUp(place)) this.#behind.add(place);
  }

  drained(place: number): void {
    if (this.#behind.delete(place)) this.#streams.drained(place);
  }

  /** The container is heard: what was kept for it goes its way. */
  reached(place: number): void {
    this.#streams.reached(place);
  }

  lost(place: number): void {
    this.#behind.delete(place);
    this.#streams.lost(place);
  }

  /** All processes of the DRVM have ended. */
  clear(): void {
    this.#streams.clear();
    this.#calling.clear();
  }

  /** This container stops: what processes elsewhere still have here goes to `place`. */
  leave(place: number): void {
    this.#streams.leave(place);
  }

  close(): void {
    this.#gateway.close();
  }
}
