import { once } from 'node:events';
import { connect, createServer, type Server, type TLSSocket } from 'node:tls';
import { agentNumberOf } from '@drvs/contracts';
import { MEMBERSHIP_FRAME_BYTES } from '@drvs/drvmm-core/membership';

/** A frame of SWIM is sent as `u16 length | frame`, one of the roster as `u16 ROSTER_MARK | u32 length | frame`; big endian. */
const LENGTH_BYTES = 2;
const ROSTER_MARK = 0xffff;
const ROSTER_HEADER_BYTES = 6;
/** Room for the largest command of Raft. */
const ROSTER_FRAME_BYTES = 2 * 1024 * 1024;
/** Connections that nothing was sent over for so long are closed. */
const IDLE_MS = 60_000;
/** Opened by this side; the one that waited longest makes room. */
const MAX_CONNECTIONS = 64;
const MAX_ACCEPTED_CONNECTIONS = 1_024;
const HANDSHAKE_MS = 5_000;
/** What waits for a connection, or for a peer that does not read, is worth nothing when it is old. */
const MAX_WAITING_BYTES = 16 * (LENGTH_BYTES + MEMBERSHIP_FRAME_BYTES);

export interface MemberIdentity {
  /** All PEM. */
  readonly key: string;
  readonly certificate: string;
  readonly authority: string;
}

export type MemberProtocol = 'swim' | 'roster';

/**
 * Carries frames between agents, each at most once: mutual TLS 1.3 under the authority of the cluster. Each side sends over
 * connections that it has opened itself, when it has something to say.
 */
export class MemberLinks {
  readonly #opened = new Map<string, TLSSocket>();
  readonly #accepted = new Set<TLSSocket>();
  #server: Server | null = null;
  #isClosed = false;

  constructor(
    private identity: MemberIdentity,
    /** `from`: the number in the sender's certificate. */
    private readonly onFrame: (protocol: MemberProtocol, frame: Uint8Array, from: number | null) => void,
    private readonly onRefused: (what: 'connections' | 'streams') => void,
  ) {}

  /** New connections use this identity; those that are open go on. */
  rotate(identity: MemberIdentity): void {
    this.identity = identity;
    this.#server?.setSecureContext(this.#credentials());
  }

  /** @throws Error when somebody else has the port. */
  async listen(host: string, port: number): Promise<void> {
    const server = createServer({
      ...this.#credentials(),
      requestCert: true,
      handshakeTimeout: HANDSHAKE_MS,
      noDelay: true,
    });
    server.maxConnections = MAX_ACCEPTED_CONNECTIONS;
    server.on('secureConnection', (socket) => this.#read(socket));
    // Strangers and port scanners: refused by TLS.
    server.on('tlsClientError', (_error, socket) => {
      this.onRefused('connections');
      socket.destroy();
    });
    await once(server.listen(port, host), 'listening');
    server.on('error', () => undefined);
    server.unref();
    this.#server = server;
  }

  send(protocol: MemberProtocol, to: string, frame: Uint8Array): void {
    if (this.#isClosed) return;
    const socket = this.#opened.get(to) ?? this.#open(to);
    if (socket === null || socket.writableLength > MAX_WAITING_BYTES) return;
    const start = protocol === 'swim' ? LENGTH_BYTES : ROSTER_HEADER_BYTES;
    const framed = Buffer.allocUnsafe(start + frame.length);
    framed.writeUInt16BE(protocol === 'swim' ? frame.length : ROSTER_MARK);
    if (protocol === 'roster') framed.writeUInt32BE(frame.length, LENGTH_BYTES);
    framed.set(frame, start);
    socket.write(framed);
  }

  close(): void {
    this.#isClosed = true;
    for (const socket of [...this.#opened.values(), ...this.#accepted]) socket.destroy();
    this.#server?.close();
  }

  #credentials() {
    const { key, certificate, authority } = this.identity;
    return {
      key,
      cert: certificate,
      ca: authority,
      minVersion: 'TLSv1.3',
      rejectUnauthorized: true,
    } as const;
  }

  #open(to: string): TLSSocket | null {
    const at = to.lastIndexOf(':');
    const port = Number(to.slice(at + 1));
    if (at < 1 || !Number.isInteger(port) || port < 1 || port > 65_535) return null;
    const oldest = this.#opened.keys().next().value;
    if (this.#opened.size >= MAX_CONNECTIONS && oldest !== undefined) this.#opened.get(oldest)!.destroy();
    const socket = connect({
      host: to.slice(0, at),
      port,
      ...this.#credentials(),
      // Whoever has a certificate of the authority is an agent; which one is said, and checked, in the frames.
      checkServerIdentity: () => undefined,
    });
    socket.setNoDelay(true);
    socket.setTimeout(IDLE_MS, () => socket.destroy());
    socket.on('error', () => socket.destroy());
    // Nothing comes back over it, but its end must be seen.
    socket.resume();
    socket.on('close', () => {
      if (this.#opened.get(to) === socket) this.#opened.delete(to);
    });
    socket.unref();
    this.#opened.set(to, socket);
    return socket;
  }

  #read(socket: TLSSocket): void {
    this.#accepted.add(socket);
    socket.unref();
    socket.on('error', () => socket.destroy());
    socket.on('close', () => this.#accepted.delete(socket));
    const certificate = socket.getPeerX509Certificate();
    if (certificate === undefined) {
      socket.destroy();
      return;
    }
    const from = agentNumberOf(certificate);
    let held: Buffer = Buffer.alloc(0);
    socket.on('data', (piece: Buffer) => {
      held = held.length === 0 ? piece : Buffer.concat([held, piece]);
      while (held.length >= LENGTH_BYTES) {
        const isRoster = held.readUInt16BE() === ROSTER_MARK;
        const start = isRoster ? ROSTER_HEADER_BYTES : LENGTH_BYTES;
        if (held.length < start) return;
        const end = start + (isRoster ? held.readUInt32BE(LENGTH_BYTES) : held.readUInt16BE());
        if (end > start + (isRoster ? ROSTER_FRAME_BYTES : MEMBERSHIP_FRAME_BYTES)) {
          this.onRefused('streams');
          socket.destroy();
          return;
        }
        if (held.length < end) return;
        this.onFrame(isRoster ? 'roster' : 'swim', held.subarray(start, end), from);
        held = held.subarray(end);
      }
    });
  }
}
