import { randomUUID } from 'node:crypto';
import type { Socket } from 'node:net';
import { type Duplex, duplexPair } from 'node:stream';
import { Logger } from '@nestjs/common';
import ssh2, { type Algorithms, type AuthContext, type Connection, type PublicKeyAuthContext } from 'ssh2';
import { clientNetwork } from '../../platform/http/client-network.js';
import { TokenBuckets } from '../../platform/rate-limits/token-buckets.js';
import { DrvmLink } from '../drvm-link.js';
import { Listener } from '../listener.js';
import type { GatewaySettings } from '../protocol.js';
import type { Sessions } from '../sessions.js';
import { peekCiphers } from './client-ciphers.js';
import { Destination } from './destination.js';
import { parsedKey, sshFingerprint } from './keys.js';
import { SshConnection } from './ssh-connection.js';

const MAX_CONNECTIONS = 8_000;
/** Connections that have not logged in yet. */
const MAX_PENDING = 2_000;
/** Connections from one network that have not logged in yet: a lecture hall behind one address. */
const MAX_PENDING_PER_NETWORK = 100;
/** Connections from one network that end without a login. */
const FAILURE_RATE = { perSecond: 0.5, burst: 60 };
const MAX_ATTEMPTS = 30;
const LOGIN_TIMEOUT_MS = 120_000;
const SOFTWARE = 'DRVS';
const VERSION_LINE = Buffer.from(`SSH-2.0-${SOFTWARE}\r\n`);
/** A client that knows one of these is offered no other: OpenSSH prefers AES-CTR, whose MAC costs more than the encryption. */
const FAST_CIPHERS = ['aes128-gcm@openssh.com', 'aes256-gcm@openssh.com'] as const;
/** Without its optional native module, ssh2 runs ChaCha20-Poly1305 several times slower, and clients would prefer that. */
const CIPHERS = [...FAST_CIPHERS, 'aes128-ctr', 'aes256-ctr'] as const;
const MACS = [
  'hmac-sha2-256-etm@openssh.com',
  'hmac-sha2-512-etm@openssh.com',
  'hmac-sha2-256',
  'hmac-sha2-512',
] as const;
/** ssh2 offers a group exchange that its server lacks, and the largest groups block the event loop before any login. */
const KEY_EXCHANGES: Algorithms['kex'] = {
  append: [],
  prepend: [],
  remove: [
    'diffie-hellman-group-exchange-sha256',
    'diffie-hellman-group17-sha512',
    'diffie-hellman-group18-sha512',
  ],
};

interface Peer {
  socket: Socket;
  network: string;
  isPending: boolean;
  attempts: number;
  /** Of a connection that comes through another one (`ssh -J`). Its login name has no effect. */
  jump?: { drvm: string; jobHost: string };
}

type Ciphers = readonly (typeof CIPHERS)[number][];

export class SshServer {
  readonly #logger = new Logger('SSH');
  readonly #listener = new Listener(
    { highWaterMark: 512 * 1024 },
    (socket) =>
      this.#admit(socket, `${socket.remoteAddress ?? ''} ${socket.remotePort}`) &&
      void this.#greet(socket, (ciphers) => this.#servers.get(ciphers)!),
  );
  #hostKey = '';
  readonly #servers = new Map<Ciphers, ssh2.Server>();
  readonly #failures = new TokenBuckets();
  /** By address and port; a jump by a random id. */
  readonly #peers = new Map<string, Peer>();

  constructor(private readonly sessions: Sessions) {}

  get port(): number | null {
    return this.#listener.port;
  }

  get connections(): number {
    return this.#peers.size;
  }

  apply({ host, sshPort, hostKey }: GatewaySettings, onListening: () => void): Promise<void> {
    this.#hostKey = hostKey;
    for (const ciphers of [FAST_CIPHERS, CIPHERS]) this.#servers.set(ciphers, this.#serverWith(ciphers));
    return this.#listener.listen(host, sshPort, onListening);
  }

  /** @param peerId of its only connection, if that is a jump */
  #serverWith(ciphers: Ciphers, peerId?: string): ssh2.Server {
    return new ssh2.Server(
      {
        hostKeys: [this.#hostKey],
        ident: SOFTWARE,
        algorithms: { kex: KEY_EXCHANGES, cipher: [...ciphers], hmac: [...MACS], compress: ['none'] },
        keepaliveInterval: 60_000,
        keepaliveCountMax: 10,
      },
      (client, { ip, port }) => this.#authenticate(client, this.#peers.get(peerId ?? `${ip} ${port}`)),
    );
  }

  /** A jump proves its key like any login: with `-L`, others on the client's computer can make one. */
  #serveJump({ remoteAddress, remotePort, localAddress, localPort }: Socket, jump: Peer['jump']): Duplex {
    const [outer, inner] = duplexPair();
    inner.allowHalfOpen = false;
    const socket = Object.assign(inner, { remoteAddress, remotePort, localAddress, localPort }) as Socket;
    outer.once('close', () => inner.destroy());
    inner.once('close', () => outer.destroy());
    const id = randomUUID();
    if (this.#admit(socket, id, jump)) void this.#greet(socket, (ciphers) => this.#serverWith(ciphers, id));
    return outer;
  }

  stopListening(): void {
    this.#listener.close();
  }

  disconnectAll(): void {
    for (const { socket } of this.#peers.values()) socket.destroy();
  }

  /** A request without a signature only asks whether the key would do. @returns the key's id */
  async #identify(
    { key, signature, blob, hashAlgo }: PublicKeyAuthContext,
    signal: AbortSignal,
  ): Promise<string | null> {
    const found = await this.sessions.control.call(
      'ssh.findKey',
      { fingerprint: sshFingerprint(key.data) },
      signal,
    );
    // Without a hash named, an RSA signature uses SHA-1.
    if (found?.type !== key.algo || (key.algo === 'ssh-rsa' && !hashAlgo)) return null;
    return !signature || parsedKey(key.data)?.verify(blob!, signature, hashAlgo) === true ? found.id : null;
  }

  #admit(socket: Socket, id: string, jump?: Peer['jump']): boolean {
    const { remoteAddress: address = '' } = socket;
    const peer = { socket, network: clientNetwork(address), isPending: true, attempts: 0, jump };
    socket.on('error', () => socket.destroy());
    const refusal = this.#refusal(peer.network);
    // A line ahead of the version (RFC 4253, section 4.2), which `ssh -v` shows.
    if (refusal) socket.resume().end(`DRVS: ${refusal}; try again later\r\n`, () => socket.destroy());
    if (refusal) return false;
    const timer = setTimeout(() => peer.isPending && socket.destroy(), LOGIN_TIMEOUT_MS).unref();
    this.#peers.set(id, peer);
    socket.once('close', () => {
      clearTimeout(timer);
      this.#peers.delete(id);
      if (!peer.isPending || peer.attempts === 0) return;
      this.#failures.take(peer.network, FAILURE_RATE);
      this.sessions.control.notify('ssh.recordFailure', { address });
    });
    return true;
  }

  /** A client sends its offer only after the server's version. */
  async #greet(socket: Socket, serverWith: (ciphers: Ciphers) => ssh2.Server): Promise<void> {
    socket.write(VERSION_LINE);
    const known = await peekCiphers(socket);
    if (!socket.readable) return void socket.destroy();
    const server = serverWith(FAST_CIPHERS.some((cipher) => known.includes(cipher)) ? FAST_CIPHERS : CIPHERS);
    server.injectSocket(withoutVersionLine(withBatchedWrites(socket)));
  }

  #refusal(network: string): string | undefined {
    if (this.#peers.size >= MAX_CONNECTIONS) return `the server has ${MAX_CONNECTIONS} connections`;
    if (this.#failures.peek(network, FAILURE_RATE).remaining < 1)
      return 'too many failed logins from this address';
    const pending = [...this.#peers.values()].filter((peer) => peer.isPending);
    if (pending.length >= MAX_PENDING) return 'too many logins in progress';
    return pending.filter((peer) => peer.network === network).length < MAX_PENDING_PER_NETWORK
      ? undefined
      : 'too many logins in progress from this address';
  }

  #authenticate(client: Connection, peer: Peer | undefined): void {
    client.on('error', () => {
      // The writes that are still batched tell the client why it is disconnected.
      peer?.socket.uncork();
      peer?.socket.destroy();
    });
    if (peer === undefined) return void client.end();
    const { socket, jump } = peer;
    const end = new AbortController();
    socket.once('close', () => end.abort());
    const attempt = async (context: AuthContext): Promise<void> => {
      if (++peer.attempts > MAX_ATTEMPTS) return void socket.destroy();
      const keyId = context.method === 'publickey' ? await this.#identify(context, end.signal) : null;
      if (keyId === null || context.method !== 'publickey') return context.reject(['publickey']);
      if (context.signature && peer.isPending) {
        peer.isPending = false;
        const credential = {
          kind: 'key',
          keyId,
          drvm: jump?.drvm ?? context.username,
          address: socket.remoteAddress ?? '',
        } as const;
        const destination = this.sessions
          .open(credential, end)
          .then((session) => new Destination(new DrvmLink(session, end.signal), jump?.jobHost));
        // The protocol has no text for a refused login, so the first channel reports the cause.
        new SshConnection(client, socket, destination, end, ({ drvm }, jobHost) =>
          this.#serveJump(socket, { drvm: drvm.id, jobHost }),
        );
      }
      context.accept();
    };
    client.on('authentication', (context) =>
      attempt(context).catch(({ message }: Error) => {
        this.#logger.warn(`a login failed: ${message}`);
        socket.destroy();
      }),
    );
  }
}

/** ssh2 writes each packet in three pieces, and a system call for each would cost more than the encryption. */
function withBatchedWrites(socket: Socket): Socket {
  const write = socket.write.bind(socket);
  socket.write = (bytes: Uint8Array): boolean => {
    if (socket.writableCorked === 0) {
      socket.cork();
      setImmediate(() => socket.uncork());
    }
    return write(bytes);
  };
  return socket;
}

/** The first write of ssh2 is the line that the client has already. */
function withoutVersionLine(socket: Socket): Socket {
  const { write } = socket;
  socket.write = (): boolean => {
    socket.write = write;
    return true;
  };
  return socket;
}
