import { lookup } from 'node:dns/promises';
import { connect, type Socket } from 'node:net';
import { networkInterfaces } from 'node:os';
import { type Localizable, type NetworkGrants } from '@drvs/contracts';
import {
  EACCES,
  ECONNREFUSED,
  ENETUNREACH,
  ENOENT,
  type Endpoint,
  ETIMEDOUT,
  type GateUser,
  type SendGate,
  SUSPENDED,
} from '@drvs/drvmm-core';
import { PublishedPorts } from '@drvs/dvos/driver';
import { formatAddress, parseAddress } from '../../sockets/addresses.js';
import { NOWHERE, type StreamEnd } from '../../sockets/stream-end.js';
import type { Guard, Streams } from '../../sockets/streams.js';
import { HostLink } from './host-link.js';
import { OutboundRules } from './outbound-rules.js';

const DIAL_TIMEOUT_MS = 30_000;
/** Connections with hosts outside, at a time. */
const MAX_LINKS = 1024;
/** What a name stands for is kept so long. */
const NAMES_KEPT_MS = 30_000;
const MAX_NAMES = 1024;

const STATUSES: Readonly<Record<string, number>> = {
  ECONNREFUSED,
  ENETUNREACH,
  EHOSTUNREACH: ENETUNREACH,
  ETIMEDOUT,
};

export interface GatewayHost {
  readonly index: number;
  readonly streams: Streams;
  readonly guard: Guard;
  readonly gate: SendGate<GateUser>;
  /** Where ports are published. */
  readonly listenOn: string;
  /** Names or addresses of the cluster's services, which `internet` does not include. */
  readonly forbidden: readonly string[];
  countReceived(bytes: number): void;
  /** A host has connected to a published port. */
  called(end: StreamEnd, from: string, port: number, to: number): void;
  wake(caller: Endpoint): void;
}

interface KnownName {
  address: number;
  at: number;
  callers: Set<Endpoint>;
}

/**
 * Where the DRVM's network meets the node's: connections out go by the node's own address, those to published ports come in. What was not granted is
 * refused, whatever the programs ask for.
 */
export class Gateway {
  #host: GatewayHost;
  #rules = new OutboundRules([]);
  readonly #published: PublishedPorts;
  readonly #sockets = new Set<Socket>();
  readonly #names = new Map<string, KnownName>();
  #ofCluster: ReadonlySet<string> = new Set();
  #ofClusterAt = Number.NEGATIVE_INFINITY;
  #nextConnection: number;

  constructor(host: GatewayHost) {
    this.#host = host;
    this.#published = new PublishedPorts(host.listenOn, (socket, to) =>
      this.#host.guard(() => this.#called(socket, to)),
    );
    // Numbers of its own: by container, then by the second of its start, so that another incarnation gives others.
    this.#nextConnection = (host.index + 1) * 2 ** 41 + (Math.floor(Date.now() / 1000) % 2 ** 23) * 2 ** 18;
  }

  /** Ports that could not be had. */
  get troubles(): Localizable[] {
    return this.#published.troubles;
  }

  /** INET has restarted: connections with hosts are reset, and ports stay published. */
  renew(streams: Streams, guard: Guard): void {
    this.#host = { ...this.#host, streams, guard };
    for (const socket of this.#sockets) if (!socket.destroyed) socket.resetAndDestroy();
  }

  setGrants(grants: NetworkGrants): void {
    this.#rules = new OutboundRules(grants.outbound);
    this.#published.set(grants);
  }

  #called(socket: Socket, to: number): void {
    const from = parseAddress(socket.remoteAddress ?? '');
    if (from === undefined || this.#sockets.size >= MAX_LINKS) {
      socket.destroy();
      return;
    }
    const end = this.#host.streams.open(this.#nextConnection++, 0, NOWHERE)!;
    this.#link(socket, end);
    this.#host.called(end, socket.remoteAddress!, socket.remotePort ?? 0, to);
  }

  #link(socket: Socket, end: StreamEnd): void {
    const { streams, gate, guard } = this.#host;
    this.#sockets.add(socket);
    socket.once('close', () => this.#sockets.delete(socket));
    new HostLink(socket, end, streams, gate, (bytes) => this.#host.countReceived(bytes), guard);
  }

  /** The other end of `connection`, which a process here has, is to be this host. */
  async dial(connection: number, address: number, port: number): Promise<void> {
    const { streams, index, guard } = this.#host;
    const refuse = (status: number) => guard(() => streams.refuse(connection, 0, status));
    const text = formatAddress(address);
    if (!this.#rules.allows(text, await this.#addressesOfCluster())) return refuse(EACCES);
    if (this.#sockets.size >= MAX_LINKS) return refuse(ETIMEDOUT);
    const socket = connect({ host: text, port, family: 4, allowHalfOpen: true });
    const giveUp = setTimeout(() => {
      socket.destroy();
      refuse(ETIMEDOUT);
    }, DIAL_TIMEOUT_MS);
    const failed = ({ code = '' }: NodeJS.ErrnoException) => {
      clearTimeout(giveUp);
      refuse(STATUSES[code] ?? ENETUNREACH);
    };
    socket.once('error', failed);
    socket.once('connect', () => {
      clearTimeout(giveUp);
      socket.off('error', failed);
      guard(() => {
        const end = streams === this.#host.streams ? streams.open(connection, 1, index) : undefined;
        if (end === undefined) socket.destroy();
        else this.#link(socket, end);
      });
    });
  }

  /** What `internet` leaves out besides private ranges: this host, and whoever serves the cluster. */
  async #addressesOfCluster(): Promise<ReadonlySet<string>> {
    if (performance.now() - this.#ofClusterAt < NAMES_KEPT_MS) return this.#ofCluster;
    const own = Object.values(networkInterfaces()).flatMap((all) =>
      (all ?? []).map(({ address }) => address),
    );
    const found = await Promise.all(
      this.#host.forbidden.map((name) => lookup(name, { all: true, family: 4 }).catch(() => [])),
    );
    this.#ofCluster = new Set([...own, ...found.flat().map(({ address }) => address)]);
    this.#ofClusterAt = performance.now();
    return this.#ofCluster;
  }

  /** @returns the address of a host outside; SUSPENDED: `caller` is woken when it is known; or why there is none */
  lookUp(name: string, caller: Endpoint): number {
    if (this.#rules.isNothing) return ENOENT;
    const known = this.#names.get(name);
    if (known !== undefined && performance.now() - known.at < NAMES_KEPT_MS) {
      if (known.address === SUSPENDED) known.callers.add(caller);
      return known.address;
    }
    const asked: KnownName = { address: SUSPENDED, at: performance.now(), callers: new Set([caller]) };
    this.#names.set(name, asked);
    const oldest = this.#names.keys().next().value;
    if (this.#names.size > MAX_NAMES && oldest !== undefined) this.#names.delete(oldest);
    const found = (address: number) => {
      asked.address = address;
      for (const each of asked.callers) this.#host.wake(each);
    };
    lookup(name, { family: 4 }).then(
      ({ address }) => found(parseAddress(address) ?? ENOENT),
      () => found(ENOENT),
    );
    return SUSPENDED;
  }

  close(): void {
    this.#published.set();
    for (const socket of this.#sockets) socket.destroy();
  }
}
