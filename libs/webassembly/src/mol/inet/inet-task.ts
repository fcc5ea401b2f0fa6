import { type Localizable, type NetworkGrants } from '@drvs/contracts';
import {
  ECONNREFUSED,
  ECONNRESET,
  type Endpoint,
  type GateUser,
  type IpcKernel,
  Message,
  NONE,
  type SendGate,
  SYSTASK,
  VFS,
} from '@drvs/drvmm-core';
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
  INET_RESET,
  INET_RESTARTED,
  INET_SEGMENT,
  INET_WAKE,
  keyOf,
  OPEN_DIAL,
  OPEN_FLAGS,
  OPEN_NONBLOCK,
  OPEN_PIPE,
  PLACE,
  PORT,
  SIDE,
  TO_PORT,
} from '../../abi/inet-protocol.js';
import { parseAddress } from '../../sockets/addresses.js';
import { GuestStreams } from '../../sockets/guest-streams.js';
import { isSegment } from '../../sockets/segment.js';
import { NOWHERE, type StreamEnd } from '../../sockets/stream-end.js';
import { type Guard, Streams } from '../../sockets/streams.js';
import { type SupervisorHost, TaskSupervisor } from '../servers/rs/task-supervisor.js';
import type { SavedEnd } from '../suspend/image-format.js';
import { Gateway } from './gateway.js';

const NO_GRANTS: NetworkGrants = { outbound: [], publish: [] };
/** No connection has this number. */
const PROBE = -1;

export interface InetHost {
  readonly ipc: IpcKernel;
  readonly gate: SendGate<GateUser>;
  readonly listenOn: string;
  readonly forbidden: readonly string[];
  readonly supervision: SupervisorHost;
  /** The other containers that are up. */
  peers(): Iterable<number>;
  isUp(place: number): boolean;
  countReceived(bytes: number): void;
  rouse(process: Endpoint): void;
}

/**
 * INET: the part of the DRVM's network that is in this container.
 *
 *   VFS (primary): names, who listens, who may ──open, close──▶ InetTask: ends of connections ◀──segments──▶ those of other containers
 *                                                              ▲ read, write              ▲
 *                                                          processes here             Gateway: hosts outside
 *
 * When it fails, it restarts without any ends: VFS and the other containers are notified, and both sides of each connection get
 * ECONNRESET. Listeners and datagrams are VFS's, and stay.
 */
export class InetTask {
  readonly guests: GuestStreams;
  readonly #host: InetHost;
  readonly supervisor: TaskSupervisor;
  #streams: Streams;
  #hasResponded = false;
  readonly #gateway: Gateway;
  readonly #behind = new Set<number>();
  /** Who has connected from outside, until somebody has accepted: said again to the next primary. */
  readonly #calling = new Map<StreamEnd, { from: string; port: number; to: number }>();
  readonly #message = new Message();

  constructor(host: InetHost) {
    const { ipc } = host;
    this.#host = host;
    this.supervisor = new TaskSupervisor(`INET(${ipc.index})`, host.supervision, () => this.#renew());
    this.#streams = this.#makeStreams();
    this.#gateway = new Gateway({
      index: ipc.index,
      streams: this.#streams,
      guard: this.#guardOf(this.#streams),
      gate: host.gate,
      listenOn: host.listenOn,
      forbidden: host.forbidden,
      countReceived: (bytes) => host.countReceived(bytes),
      called: (end, from, port, to) => {
        this.#calling.set(end, { from, port, to });
        this.#reportCaller(end);
      },
      wake: (caller) => host.rouse(caller),
    });
    this.guests = new GuestStreams(
      ipc.index,
      this.#streams,
      (name, caller) => this.#gateway.lookUp(name, caller),
      (work) => this.supervisor.guard(work),
    );
  }

  #makeStreams(): Streams {
    const host = this.#host;
    const { ipc } = host;
    const streams: Streams = new Streams({
      index: ipc.index,
      post: (place, message, data) => {
        // What an instance says after its failure is not believed.
        if (streams !== this.#streams || this.supervisor.isDown) return;
        if (Number.isInteger(place) && (message.type !== INET_SEGMENT || isSegment(message)))
          ipc.post(SYSTASK(ipc.index), SYSTASK(place), message, data);
        else this.supervisor.failed(`it returned an invalid reply to container ${place}`);
      },
      isUp: (place) => host.isUp(place),
      isBehind: (place) => !host.isUp(place) || this.#behind.has(place),
      arrived: (end) => this.#notifyPrimary(INET_PLACED, end),
      wake: (caller) => {
        if (caller === NONE) this.#hasResponded = true;
        else host.rouse(caller);
      },
      soon: (work, ms) => {
        const guarded = () => guard(work);
        if (ms === undefined) queueMicrotask(guarded);
        else setTimeout(guarded, ms).unref();
      },
    });
    const guard = this.#guardOf(streams);
    return streams;
  }

  /** What a former instance had left to do is dropped. */
  #guardOf(streams: Streams): Guard {
    return (work) => {
      if (streams === this.#streams) this.supervisor.guard(work);
    };
  }

  /** RS's beat: the streams must take a message and wake who waits for it, and all ends be sound. */
  check(): void {
    const { supervisor } = this;
    supervisor.guard(() => {
      const probe = new Message();
      probe.type = INET_WAKE;
      probe.doubles[CONNECTION] = PROBE;
      this.#hasResponded = false;
      this.#streams.use({ connection: PROBE, side: 0, place: this.#host.ipc.index }, NONE);
      this.#streams.receive(probe, new Uint8Array(0));
      if (!this.#hasResponded) supervisor.failed('it did not respond');
      for (const end of this.#streams.all()) if (!end.isSound) supervisor.failed('its tables are damaged');
    });
  }

  #renew(): void {
    const { ipc } = this.#host;
    this.#streams = this.#makeStreams();
    this.#calling.clear();
    this.#gateway.renew(this.#streams, this.#guardOf(this.#streams));
    const processes = this.guests.renew(this.#streams);
    const message = new Message();
    message.type = INET_RESTARTED;
    for (const to of [...Array.from(this.#host.peers(), SYSTASK), VFS])
      ipc.post(SYSTASK(ipc.index), to, message);
    for (const process of processes) this.#host.rouse(process);
  }

  setGrants(grants: NetworkGrants = NO_GRANTS): void {
    this.#gateway.setGrants(grants);
  }

  get troubles(): Localizable[] {
    return this.#gateway.troubles;
  }

  /** What the system task of this container has been sent. @returns whether it was about connections */
  take(message: Message, data: Uint8Array): boolean {
    try {
      return this.#take(message, data);
    } catch (error) {
      this.supervisor.crashed(error);
      return true;
    }
  }

  #take(message: Message, data: Uint8Array): boolean {
    const { type, source, words, doubles } = message;
    if (BETWEEN_TASKS.has(type) && source < 0) {
      if (type === INET_RESTARTED) this.#streams.restarted(SYSTASK(0) - source);
      else this.#streams.receive(message, data);
      return true;
    }
    if (source !== VFS) return false;
    const connection = doubles[CONNECTION]!;
    const side = words[SIDE]!;
    if (type === INET_CLOSE) this.#streams.close(connection, side);
    else if (type === INET_REFUSE) this.#streams.refuse(connection, side, ECONNREFUSED);
    else if (type === INET_RESET) this.#streams.refuse(connection, side, ECONNRESET);
    else if (type === INET_OPEN) {
      const flags = words[OPEN_FLAGS]!;
      const isDialled = (flags & OPEN_DIAL) !== 0;
      const isNonblocking = (flags & OPEN_NONBLOCK) !== 0;
      const end = this.#streams.open(connection, side, words[PLACE]!, isNonblocking, !isDialled);
      if (flags & OPEN_PIPE && end?.isPipe === false) {
        end.becomePipe(data);
        this.#streams.say(end);
      }
      if (isDialled)
        this.#gateway
          .dial(connection, words[ADDRESS]! >>> 0, words[PORT]!)
          .catch((error: unknown) => this.supervisor.crashed(error));
    } else return false;
    return true;
  }

  #notifyPrimary(type: number, { connection, side }: StreamEnd, data?: Uint8Array): void {
    const message = this.#message;
    message.type = type;
    message.doubles[CONNECTION] = connection;
    message.words[SIDE] = side;
    this.#host.ipc.post(SYSTASK(this.#host.ipc.index), VFS, message, data);
    message.clear();
  }

  #reportCaller(end: StreamEnd): void {
    const { from, port, to } = this.#calling.get(end)!;
    const { words } = this.#message;
    words[ADDRESS] = parseAddress(from) ?? 0;
    words[PORT] = port;
    words[TO_PORT] = to;
    this.#notifyPrimary(INET_CALLED, end);
  }

  /** Announces the state here to the primary, whenever that changes or reconnects. */
  announce(): void {
    this.supervisor.guard(() => this.#announce());
  }

  #announce(): void {
    for (const end of [...this.#calling.keys()]) {
      if (end.peer === NOWHERE && !end.isClosed) this.#reportCaller(end);
      else this.#calling.delete(end);
    }
    const keys = [...this.#streams.all()].filter((end) => !end.isClosed && !this.#streams.hasUser(end));
    const data = new Float64Array(keys.map(({ connection, side }) => keyOf(connection, side)));
    this.#message.clear();
    this.#message.type = INET_ENDS;
    this.#host.ipc.post(SYSTASK(this.#host.ipc.index), VFS, this.#message, new Uint8Array(data.buffer));
  }

  /** The link to the container has more than enough to do. */
  behind(place: number): void {
    if (this.#host.isUp(place)) this.#behind.add(place);
  }

  drained(place: number): void {
    if (this.#behind.delete(place)) this.supervisor.guard(() => this.#streams.drained(place));
  }

  /** The container is heard: what was kept for it goes its way. */
  reached(place: number): void {
    this.supervisor.guard(() => this.#streams.reached(place));
  }

  lost(place: number): void {
    this.#behind.delete(place);
    this.supervisor.guard(() => this.#streams.lost(place));
  }

  /** For the image of a suspension; the ends stay as they are. Those of hosts outside cannot be saved. */
  saveEnds(): SavedEnd[] {
    return Array.from(this.#streams.all(), (end) => ({
      connection: end.connection,
      side: end.side,
      packed: this.#streams.hasUser(end) ? null : end.pack().toString('base64'),
    }));
  }

  restoreEnd(packed: Uint8Array, peer: number | null, isReset: boolean): void {
    this.#streams.restore(Buffer.from(packed), peer, isReset);
  }

  /** All processes of the DRVM have ended. */
  clear(): void {
    this.supervisor.guard(() => this.#streams.clear());
    this.#calling.clear();
  }

  /** This container stops: what processes elsewhere still have here goes to `place`. */
  leave(place: number): void {
    this.supervisor.guard(() => this.#streams.leave(place));
  }

  close(): void {
    this.#gateway.close();
  }
}
