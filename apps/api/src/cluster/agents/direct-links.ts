import { randomBytes, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { createServer, type TLSSocket } from 'node:tls';
import {
  LINK_PING,
  LINK_PING_EVERY_MS,
  LINK_SILENCE_MS,
  LINK_TLS,
  type LinkTicket,
  type RpcCallOptions,
  RpcPeer,
  type RpcReply,
} from '@drvs/contracts';
import { within } from '@drvs/drvmm-core/async';
import { SocketPipe } from '@drvs/drvmm-core/pipes';

/** After a failed invitation. The pause doubles, for a container that is too old or behind a firewall. */
const RETRY = { firstMs: 1_000, mostMs: 60_000 };
const IDLE_MS = 60_000;
const HANDSHAKE_MS = 10_000;
/** Links, and connections that have not proven a key yet. */
const MAX_CONNECTIONS = 4_096;

/** Passes the ticket to a container or an agent, as `container.connect` or `node.connect`. */
export type Invite = (ticket: LinkTicket) => Promise<unknown>;

export class DirectLink {
  #calls = 0;
  #usedAtMs = performance.now();

  constructor(readonly peer: RpcPeer) {
    const timer = setInterval(() => {
      if (this.#calls === 0 && performance.now() - this.#usedAtMs > IDLE_MS) return peer.close('it was idle');
      peer.call(LINK_PING, {}, { timeoutMs: LINK_SILENCE_MS }).catch(() => peer.close('it does not respond'));
    }, LINK_PING_EVERY_MS).unref();
    peer.onClosed(() => clearInterval(timer));
  }

  async call(method: string, params: unknown, options: RpcCallOptions): Promise<RpcReply> {
    this.#calls++;
    try {
      return await this.peer.call(method, params, options);
    } finally {
      this.#calls--;
      this.#usedAtMs = performance.now();
    }
  }
}

/** Accepts the direct links of nodes (contracts, direct-link.ts). It listens from the first invitation on. */
export class DirectLinks {
  readonly #links = new Map<string, DirectLink>();
  readonly #attempts = new Map<string, Promise<DirectLink | undefined>>();
  readonly #pausesMs = new Map<string, number>();
  /** By identity. */
  readonly #tickets = new Map<string, { key: Buffer; accept(socket: TLSSocket): void }>();
  readonly #claimed = new WeakMap<TLSSocket, string>();
  readonly #server = createServer({
    ...LINK_TLS,
    noDelay: true,
    handshakeTimeout: HANDSHAKE_MS,
    pskCallback: (socket, identity) => {
      this.#claimed.set(socket, identity);
      return this.#tickets.get(identity)?.key ?? null;
    },
  });
  #listening: Promise<number> | undefined;
  #isClosed = false;

  constructor(
    private readonly address: () => { host: string; port: number },
    private readonly warn: (message: string) => void,
  ) {
    this.#server.maxConnections = MAX_CONNECTIONS;
    this.#server.unref().on('tlsClientError', (_error, socket) => socket.destroy());
    this.#server.on('error', ({ message }: Error) => warn(`direct links: ${message}`));
    this.#server.on('secureConnection', (socket) => {
      const identity = this.#claimed.get(socket) ?? '';
      const ticket = this.#tickets.get(identity);
      this.#tickets.delete(identity);
      if (ticket) ticket.accept(socket);
      else socket.destroy();
    });
  }

  /** The link to a container if it stands. Otherwise the container is invited in the background. */
  find(container: string, invite: Invite): DirectLink | undefined {
    const link = this.#links.get(container);
    if (link === undefined) void this.#connect(container, invite);
    return link;
  }

  /**
   * Waits for the link, unless the last invitation has failed: a closed port then delays nobody again. Never throws.
   * @returns undefined if the caller must go through the agent
   */
  async connect(container: string, invite: Invite): Promise<DirectLink | undefined> {
    return this.#pausesMs.has(container) ? this.find(container, invite) : this.#connect(container, invite);
  }

  async #connect(container: string, invite: Invite): Promise<DirectLink | undefined> {
    const known = this.#links.get(container) ?? this.#attempts.get(container);
    if (known !== undefined || this.#isClosed) return known;
    const attempt = this.#attempt(container, invite);
    this.#attempts.set(container, attempt);
    const link = await attempt;
    const pauseMs = Math.min(RETRY.mostMs, 2 * (this.#pausesMs.get(container) ?? RETRY.firstMs / 2));
    if (link || this.#pausesMs.size >= MAX_CONNECTIONS) this.#pausesMs.delete(container);
    else this.#pausesMs.set(container, pauseMs);
    if (link) this.#attempts.delete(container);
    else setTimeout(() => this.#attempts.delete(container), pauseMs).unref();
    return link;
  }

  /** Frees the port. The links that stand go on. */
  stopListening(): void {
    this.#isClosed = true;
    this.#server.close();
  }

  close(): void {
    this.stopListening();
    for (const { peer } of this.#links.values()) peer.close('the process is ending');
  }

  async #attempt(container: string, invite: Invite): Promise<DirectLink | undefined> {
    const [identity, key] = [randomUUID(), randomBytes(32)];
    const accepted = Promise.withResolvers<DirectLink>();
    const accept = (socket: TLSSocket): void => {
      const link = new DirectLink(
        new RpcPeer(new SocketPipe(socket.unref(), { keepsBodies: true }), 'the node'),
      );
      this.#links.set(container, link);
      link.peer.onClosed(() => this.#links.delete(container));
      accepted.resolve(link);
    };
    this.#tickets.set(identity, { key, accept });
    try {
      await invite({ port: await this.#listen(), identity, key: key.toString('hex') });
      return await within(HANDSHAKE_MS, accepted.promise);
    } catch (error) {
      if (!this.#pausesMs.has(container))
        this.warn(`data goes through the agent of ${container}: ${(error as Error).message}`);
      return undefined;
    } finally {
      this.#tickets.delete(identity);
    }
  }

  #listen(): Promise<number> {
    this.#listening ??= once(this.#server.listen(this.address()), 'listening').then(
      () => (this.#server.address() as AddressInfo).port,
      (error: unknown) => {
        this.#listening = undefined;
        throw error;
      },
    );
    return this.#listening;
  }
}
