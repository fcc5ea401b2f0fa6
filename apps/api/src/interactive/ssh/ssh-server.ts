import { type AddressInfo, createServer, type Socket } from 'node:net';
import { SshServerView } from '@drvs/contracts';
import {
  type BeforeApplicationShutdown,
  Inject,
  Injectable,
  Logger,
  type OnApplicationBootstrap,
} from '@nestjs/common';
import ssh2, { type Algorithms, type AuthContext, type Connection } from 'ssh2';
import { CONFIG, type Config } from '../../platform/config/config.js';
import { SecretBox } from '../../platform/config/secret-box.js';
import { clientNetwork } from '../../platform/http/client-network.js';
import { TokenBuckets } from '../../platform/rate-limits/token-buckets.js';
import { hostKeyOf, sshFingerprint } from './keys.js';
import { SshConnection } from './ssh-connection.js';
import { SshLogins } from './ssh-logins.js';

const MAX_CONNECTIONS = 2_000;
/** Connections from one network that have not logged in yet: a lecture hall behind one address. */
const MAX_PENDING_PER_NETWORK = 100;
/** Connections from one network that end without a login. */
const FAILURE_RATE = { perSecond: 0.5, burst: 60 };
const MAX_ATTEMPTS = 30;
const LOGIN_TIMEOUT_MS = 120_000;
/** Without its optional native module, ssh2 runs ChaCha20-Poly1305 several times slower, and clients would prefer that. */
const CIPHERS = ['aes128-gcm@openssh.com', 'aes256-gcm@openssh.com', 'aes128-ctr', 'aes256-ctr'] as const;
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
}

@Injectable()
export class SshServer implements OnApplicationBootstrap, BeforeApplicationShutdown {
  readonly #logger = new Logger('SSH');
  readonly #listener = createServer({ noDelay: true, highWaterMark: 512 * 1024 });
  readonly #failures = new TokenBuckets();
  /** By address and port. */
  readonly #peers = new Map<string, Peer>();

  constructor(
    @Inject(CONFIG) private readonly config: Config,
    private readonly secrets: SecretBox,
    private readonly logins: SshLogins,
  ) {}

  get #hostKey(): ReturnType<typeof hostKeyOf> {
    return hostKeyOf(this.secrets.derive('ssh host key'));
  }

  describe(): SshServerView {
    const { blob } = this.#hostKey;
    const port = (this.#listener.address() as AddressInfo | null)?.port ?? null;
    return { port, hostKey: `ssh-ed25519 ${blob.toString('base64')}`, fingerprint: sshFingerprint(blob) };
  }

  /** A port that is taken must not keep the API down after an upgrade. */
  async onApplicationBootstrap(): Promise<void> {
    const { sshPort, host } = this.config;
    if (sshPort === undefined) return;
    const server = new ssh2.Server(
      {
        hostKeys: [this.#hostKey.privateKey],
        ident: 'DRVS',
        algorithms: { kex: KEY_EXCHANGES, cipher: [...CIPHERS], hmac: [...MACS], compress: ['none'] },
        keepaliveInterval: 60_000,
        keepaliveCountMax: 10,
      },
      (client, { ip, port }) => this.#authenticate(client, this.#peers.get(`${ip} ${port}`)),
    );
    this.#listener.on(
      'connection',
      (socket) => this.#admit(socket) && server.injectSocket(withBatchedWrites(socket)),
    );
    this.#listener.on('error', ({ message }) => this.#logger.warn(`${message}; check DRVS_SSH_PORT`));
    await new Promise((settled) =>
      this.#listener.once('error', settled).once('listening', settled).listen(sshPort, host),
    );
  }

  beforeApplicationShutdown(): void {
    this.#listener.close();
    for (const { socket } of this.#peers.values()) socket.destroy();
  }

  #admit(socket: Socket): boolean {
    const { remoteAddress: address = '', remotePort } = socket;
    const peer = { socket, network: clientNetwork(address), isPending: true, attempts: 0 };
    socket.on('error', () => socket.destroy());
    const refusal = this.#refusal(peer.network);
    // A line ahead of the version (RFC 4253, section 4.2), which `ssh -v` shows.
    if (refusal) socket.resume().end(`DRVS: ${refusal}; try again later\r\n`, () => socket.destroy());
    if (refusal) return false;
    const timer = setTimeout(() => peer.isPending && socket.destroy(), LOGIN_TIMEOUT_MS).unref();
    this.#peers.set(`${address} ${remotePort}`, peer);
    socket.once('close', () => {
      clearTimeout(timer);
      this.#peers.delete(`${address} ${remotePort}`);
      if (!peer.isPending || peer.attempts === 0) return;
      this.#failures.take(peer.network, FAILURE_RATE);
      this.logins.recordFailure(address).catch(({ message }: Error) => this.#logger.warn(message));
    });
    return true;
  }

  #refusal(network: string): string | undefined {
    if (this.#peers.size >= MAX_CONNECTIONS) return `the server has ${MAX_CONNECTIONS} connections`;
    if (this.#failures.peek(network, FAILURE_RATE).remaining < 1)
      return 'too many failed logins from this address';
    const pending = [...this.#peers.values()].filter((peer) => peer.isPending && peer.network === network);
    return pending.length < MAX_PENDING_PER_NETWORK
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
    const { socket } = peer;
    const end = new AbortController();
    socket.once('close', () => end.abort());
    const attempt = async (context: AuthContext): Promise<void> => {
      if (++peer.attempts > MAX_ATTEMPTS) return void socket.destroy();
      const key = context.method === 'publickey' ? await this.logins.identify(context) : null;
      if (key === null || context.method !== 'publickey') return context.reject(['publickey']);
      if (context.signature && peer.isPending) {
        peer.isPending = false;
        // The protocol has no text for a refused login, so the first channel reports the cause.
        new SshConnection(
          client,
          socket,
          this.logins.admit(key, context.username, socket.remoteAddress ?? '', end),
          end,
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
