/** Sockets by their names: who listens where, and which connection each descriptor is. Their bytes do not pass here. */
import { Message, SYSTASK } from '@drvs/drvmm-core';
import { MAX_ALL_DATAGRAMS_BYTES, MAX_SOCKET_DATAGRAMS_BYTES } from '../../abi/file-limits.js';
import * as inet from '../../abi/inet-protocol.js';
import type { ServerPort } from '../../abi/server.js';
import { EADDRINUSE, EADDRNOTAVAIL, ECONNRESET, EINVAL, OK } from '../../abi/statuses.js';
import * as calls from '../../abi/vfs-calls.js';
import { ANY_ADDRESS, addressOfNode, isLoopback, LOOPBACK, nodeOfAddress } from '../../sockets/addresses.js';
import { NOWHERE } from '../../sockets/stream-end.js';
import type { BufferedEnd } from './buffered-connection.js';
import type { Descriptor } from './filedes.js';
import { Inode } from './inode.js';
import type { VfsState } from './state.js';
import type { WaitingCalls } from './waiting-calls.js';

/** An IPv4 address and a port. */
export interface SocketName {
  address: number;
  port: number;
}

/** One end of a connection, and the container where it is as far as is known here. */
export interface OpenEnd {
  readonly connection: number;
  readonly side: number;
  place: number;
  /** Where the other end was when this one was made; NOWHERE: it had yet to be accepted. */
  readonly peer: number;
  /** The other end is a host outside. */
  readonly isDialled: boolean;
  readonly isPipe?: boolean;
  /** Its container was lost, and it with that. */
  isLost?: boolean;
  /** Containers where it has been, and which still send on what comes for it. */
  former?: number[];
}

/** Who has connected and is yet to be accepted. */
export interface Caller {
  readonly end: OpenEnd;
  readonly from: SocketName;
  /** The address that was connected to. */
  readonly to: number;
}

/** The same with a connection that VFS keeps: `kept` is the side for whoever accepts. */
export interface KeptCaller extends Omit<Caller, 'end'> {
  readonly kept: BufferedEnd;
}

export interface Datagram {
  readonly from: SocketName;
  readonly data: Uint8Array;
}

export class Socket {
  local: SocketName = { address: ANY_ADDRESS, port: 0 };
  remote: SocketName | null = null;
  /** Of a stream that listens. */
  backlog = 0;
  callers: Caller[] = [];
  /** Of a connected stream. */
  end: OpenEnd | null = null;
  /** A replicated process has made it: VFS keeps its connections, which are then in these two. */
  isOfReplicated = false;
  keptCallers: KeptCaller[] = [];
  kept: BufferedEnd | null = null;
  /** Of datagrams: what is to be read. */
  datagrams: Datagram[] = [];
  bytes = 0;
  /** It has a port of its own, and does not share that of who accepted it. */
  hasPort = false;

  constructor(readonly kind: number) {}

  get isConnected(): boolean {
    return this.end !== null || this.kept !== null;
  }

  /** Connections that are yet to be accepted. */
  get queued(): number {
    return this.callers.length + this.keptCallers.length;
  }

  get isStream(): boolean {
    return this.kind === calls.FILE_STREAM_SOCKET;
  }
}

/** A file without a name, which is a socket. */
export class SocketInode extends Inode {
  constructor(
    readonly socket: Socket,
    at: number,
  ) {
    super(0, socket.kind, 0o600, 0, '', at);
    this.links = 1;
  }
}

/** Ports that are given to who asks for none (RFC 6335). */
const FIRST_FREE_PORT = 49_152;
const LAST_PORT = 65_535;

export class SocketTable {
  count = 0;
  nextConnection = 1;
  /** Names of the DRVM's nodes, by index. */
  nodes = new Map<number, string>();
  readonly #byPort = new Map<string, Socket[]>();
  readonly #ends = new Map<number, OpenEnd>();
  #nextPort = FIRST_FREE_PORT;
  #datagramBytes = 0;
  readonly #message = new Message();

  constructor(
    private readonly port: ServerPort,
    private readonly waiting: WaitingCalls,
  ) {}

  /** @returns OK, EADDRINUSE, EADDRNOTAVAIL (no node has the address) or EINVAL */
  bind(socket: Socket, address: number, port: number): number {
    if (socket.hasPort || socket.isConnected || port < 0 || port > LAST_PORT) return EINVAL;
    const node = nodeOfAddress(address);
    if (!isLoopback(address) && (node === null || !this.nodes.has(node))) return EADDRNOTAVAIL;
    const free = port === 0 ? this.#freePort(socket.kind) : port;
    if (free === 0) return EADDRINUSE;
    const others = this.#at(socket.kind, free);
    const isTaken = others.some(
      ({ local }) => local.address === address || local.address === ANY_ADDRESS || address === ANY_ADDRESS,
    );
    if (isTaken) return EADDRINUSE;
    this.enter(socket, { address, port: free });
    return OK;
  }

  /** Gives the socket the name, which is free. */
  enter(socket: Socket, name: SocketName): void {
    socket.local = name;
    socket.hasPort = true;
    this.#byPort.set(keyOfPort(socket.kind, name.port), [...this.#at(socket.kind, name.port), socket]);
  }

  /** The receiver for an address: a socket bound to it is preferred to a wildcard one. */
  find(kind: number, address: number, port: number): Socket | undefined {
    const at = this.#at(kind, port);
    return (
      at.find(({ local }) => local.address === address) ??
      at.find(({ local }) => local.address === ANY_ADDRESS)
    );
  }

  /** The address by which the other side knows who speaks from node `index`. */
  sourceFor(socket: Socket, to: number, index: number): number {
    if (socket.local.address !== ANY_ADDRESS) return socket.local.address;
    return isLoopback(to) ? LOOPBACK : addressOfNode(index);
  }

  /** Of a node by its name, or of this DRVM by its common one. */
  addressOf(name: string): number | undefined {
    if (name === 'localhost') return LOOPBACK;
    for (const [index, node] of this.nodes) if (node.toLowerCase() === name) return addressOfNode(index);
    return undefined;
  }

  #at(kind: number, port: number): Socket[] {
    return this.#byPort.get(keyOfPort(kind, port)) ?? [];
  }

  #freePort(kind: number): number {
    for (let tries = FIRST_FREE_PORT; tries <= LAST_PORT; tries++) {
      const port = this.#nextPort;
      this.#nextPort = port === LAST_PORT ? FIRST_FREE_PORT : port + 1;
      if (this.#at(kind, port).length === 0) return port;
    }
    return 0;
  }

  /** The end is this socket's: its container makes it. */
  connected(socket: Socket, end: OpenEnd, isNonblocking: boolean): void {
    socket.end = end;
    this.open(end, socket.remote, isNonblocking);
  }

  know(end: OpenEnd): void {
    this.#ends.set(inet.keyOf(end.connection, end.side), end);
  }

  /** Has its container make the end. `written`: the first bytes for the other one. */
  open(end: OpenEnd, remote: SocketName | null, isNonblocking: boolean, written?: Uint8Array): void {
    const { connection, side, place, peer, isDialled, isPipe } = end;
    this.know(end);
    const { words } = this.#about(inet.INET_OPEN, connection, side);
    words[inet.PLACE] = peer;
    words[inet.OPEN_FLAGS] =
      (isNonblocking ? inet.OPEN_NONBLOCK : 0) |
      (isDialled ? inet.OPEN_DIAL : 0) |
      (isPipe ? inet.OPEN_PIPE : 0);
    words[inet.ADDRESS] = remote?.address ?? 0;
    words[inet.PORT] = remote?.port ?? 0;
    this.port.post(SYSTASK(place), this.#message, written);
  }

  /** The last descriptor has gone. */
  closed(socket: Socket): void {
    this.count--;
    if (socket.hasPort) {
      const key = keyOfPort(socket.kind, socket.local.port);
      const others = this.#at(socket.kind, socket.local.port).filter((each) => each !== socket);
      if (others.length > 0) this.#byPort.set(key, others);
      else this.#byPort.delete(key);
    }
    for (const { end } of socket.callers) this.#notify(inet.INET_REFUSE, end);
    socket.callers = [];
    for (const { kept } of socket.keptCallers.splice(0)) kept.close(this.waiting);
    socket.kept?.close(this.waiting);
    this.#datagramBytes -= socket.bytes;
    socket.datagrams = [];
    if (socket.end !== null) this.close(socket.end);
    this.waiting.changed(socket);
  }

  close(end: OpenEnd): void {
    this.#ends.delete(inet.keyOf(end.connection, end.side));
    for (const place of [end.place, ...(end.former ?? [])]) this.#notify(inet.INET_CLOSE, { ...end, place });
  }

  #notify(kind: number, { connection, side, place }: OpenEnd): void {
    this.#about(kind, connection, side);
    this.port.post(SYSTASK(place), this.#message);
  }

  #about(kind: number, connection: number, side: number): Message {
    const message = this.#message;
    message.clear();
    message.type = kind;
    message.doubles[inet.CONNECTION] = connection;
    message.words[inet.SIDE] = side;
    return message;
  }

  /** It is there to be read; where there is no room for it, it is lost. */
  deliver(to: Socket, datagram: Datagram): void {
    const { length } = datagram.data;
    const isFull =
      to.bytes + length > MAX_SOCKET_DATAGRAMS_BYTES ||
      this.#datagramBytes + length > MAX_ALL_DATAGRAMS_BYTES;
    if (isFull) return;
    to.datagrams.push(datagram);
    to.bytes += length;
    this.#datagramBytes += length;
    this.waiting.changed(to);
  }

  read(socket: Socket): void {
    const { length } = socket.datagrams.shift()!.data;
    socket.bytes -= length;
    this.#datagramBytes -= length;
  }

  /** @returns whether the message was about connections */
  take({ type, source, words, doubles }: Message, data: Uint8Array): boolean {
    const place = SYSTASK(0) - source;
    if (place < 0 || type < inet.INET_PLACED || type > inet.INET_RESTARTED) return false;
    const connection = doubles[inet.CONNECTION]!;
    const side = words[inet.SIDE]!;
    if (type === inet.INET_PLACED) {
      const end = this.#ends.get(inet.keyOf(connection, side));
      if (end !== undefined) moved(end, place);
      else this.#notify(inet.INET_CLOSE, { connection, side, place, peer: NOWHERE, isDialled: false });
    } else if (type === inet.INET_CALLED) {
      const from = { address: words[inet.ADDRESS]!, port: words[inet.PORT]! };
      this.#called(connection, place, from, words[inet.TO_PORT]!);
    } else if (type === inet.INET_RESTARTED) this.#restarted(place);
    else this.#compare(place, data);
    return true;
  }

  /** A host outside has connected to a published port. */
  #called(connection: number, place: number, from: SocketName, port: number): void {
    const to = addressOfNode(place);
    const listener = this.find(calls.FILE_STREAM_SOCKET, to, port);
    const end: OpenEnd = { connection, side: 0, place, peer: NOWHERE, isDialled: false };
    // Repeated to a new primary.
    const isKnown = this.#ends.has(inet.keyOf(connection, 1));
    if (isKnown || listener?.callers.some((caller) => caller.end.connection === connection)) return;
    if (listener === undefined || listener.isOfReplicated || listener.queued >= listener.backlog) {
      this.#notify(inet.INET_REFUSE, end);
      return;
    }
    listener.callers.push({ end, from, to });
    this.waiting.changed(listener);
  }

  /** The container is gone, with the ends that were there. */
  nodeLost(index: number): void {
    for (const end of this.#ends.values()) if (end.place === index) end.isLost = true;
  }

  /** The container's INET has lost its ends. Those that are being made at this moment are not affected. */
  #restarted(place: number): void {
    for (const end of this.#ends.values()) {
      const peer = this.#ends.get(inet.keyOf(end.connection, 1 - end.side))?.place ?? end.peer;
      if (!end.isLost && (end.place === place || peer === place)) this.#notify(inet.INET_RESET, end);
    }
    this.nodeLost(place);
    for (const listener of [...this.#byPort.values()].flat()) {
      listener.callers = listener.callers.filter(({ end }) => end.place !== place);
      this.waiting.changed(listener);
    }
  }

  /** Messages between the former primary and the container may have been lost. */
  #compare(place: number, data: Uint8Array): void {
    const keys = new Set(new Float64Array(new Uint8Array(data).buffer));
    for (const key of keys) {
      if (this.#ends.has(key)) continue;
      const [connection, side] = [Math.floor(key / 2), key % 2];
      this.#notify(inet.INET_CLOSE, { connection, side, place, peer: NOWHERE, isDialled: false });
    }
    for (const [key, end] of this.#ends) {
      if (end.place === place && !keys.has(key) && !end.isDialled && !end.isLost) this.open(end, null, false);
    }
  }
}

function moved(end: OpenEnd, to: number): void {
  if (end.place === to) return;
  end.former = [...(end.former ?? []), end.place].filter((place) => place !== to);
  end.place = to;
}

const keyOfPort = (kind: number, port: number): string =>
  `${kind === calls.FILE_DATAGRAM_SOCKET ? 'udp' : 'tcp'}:${port}`;

export function replyWithStream({ reply }: VfsState, { rights }: Descriptor, end: OpenEnd): number {
  if (end.isLost) return ECONNRESET;
  reply.doubles[calls.STREAM_CONNECTION] = end.connection;
  reply.words[calls.STREAM_SIDE] = end.side;
  reply.words[calls.STREAM_PLACE] = end.place;
  reply.words[calls.STREAM_RIGHTS] = rights;
  return calls.IS_STREAM;
}
