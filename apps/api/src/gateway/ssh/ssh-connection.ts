import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { isIP, type Socket } from 'node:net';
import type { Duplex, Writable } from 'node:stream';
import { DrvsError, JobHost, LoginFrame } from '@drvs/contracts';
import type { Connection, ServerChannel, Session, TcpipRequestInfo } from 'ssh2';
import { DrvmLink } from '../drvm-link.js';
import { DrvmStream } from '../drvm-stream.js';
import { openAgentChannel } from './agent-channel.js';
import type { Destination } from './destination.js';
import { loginFrames } from './login-frames.js';
import { listenAt, type RemoteForward } from './remote-forward.js';
import { ShellChannel } from './shell-channel.js';

const MAX_SESSIONS = 10;
const MAX_FORWARDS = 64;
const MAX_REMOTE_PORTS = 16;
/** With -D, a client may name any number of hosts and ports. */
const MAX_REMEMBERED_SERVERS = 256;
const SSH_PORT = 22;
/** For the cause to reach the client. */
const CLOSE_AFTER_MS = 2_000;
const LOCAL_HOSTS = /^(localhost|127\.[\d.]+|::1|0\.0\.0\.0)$/i;

/** Starts a server for the SSH connection that a client makes through this one, to a job. @returns the client's side */
type ServeJump = (link: DrvmLink, jobHost: string) => Duplex;

/** The channels of a client that has proven its key. */
export class SshConnection {
  #sessions = 0;
  #forwards = 0;
  /** By port. */
  readonly #remote = new Map<number, RemoteForward>();
  #listening = 0;
  /** Resolves when each `-R` so far has been granted or refused. */
  #remoteSettled: Promise<unknown> = Promise.resolve();
  #agentSocket: Promise<string | undefined> | undefined;
  /** The pid of the job's task that a host and port have led to. A tunnel stays with it when a newer job uses the same. */
  readonly #servers = new Map<string, number>();

  constructor(
    private readonly client: Connection,
    private readonly socket: Socket,
    private readonly destination: Promise<Destination>,
    private readonly end: AbortController,
    private readonly serveJump: ServeJump,
  ) {
    socket.setMaxListeners(0);
    destination.catch((error: unknown) => end.abort(error));
    end.signal.addEventListener('abort', () => setTimeout(() => socket.destroy(), CLOSE_AFTER_MS).unref());
    client.on('session', (accept, reject) =>
      this.#sessions < MAX_SESSIONS ? this.#session(accept()) : reject(),
    );
    client.on('request', (accept, reject, name, { bindAddr, bindPort }) => {
      if (name === 'cancel-tcpip-forward') {
        this.#remote.get(bindPort)?.close();
        return accept?.();
      }
      if (name !== 'tcpip-forward' || this.#listening >= MAX_REMOTE_PORTS) return reject?.();
      this.#listening++;
      const listening = destination.then((opened) => listenAt(opened, bindPort));
      this.#remoteSettled = Promise.all([this.#remoteSettled, listening.catch(() => {})]).then(() => {});
      void this.#serveRemote(bindAddr, listening, accept, reject).finally(() => this.#listening--);
    });
    client.on('tcpip', (accept, reject, info) => {
      if (this.#forwards >= MAX_FORWARDS) return reject();
      this.#forwards++;
      this.#connect(info)
        .then(([stream, link]) => this.#forward(link, stream, accept()), reject)
        .catch((error: unknown) => end.abort(error))
        .finally(() => this.#forwards--);
    });
  }

  /** ssh2 heeds only the client's window, which may be far larger than what the network takes. */
  readonly #drained = async (): Promise<void> => {
    if (this.socket.writableNeedDrain) await once(this.socket, 'drain', { signal: this.end.signal });
  };

  /** ssh2 never calls back a write to a channel that has closed. */
  async #write(to: Writable, bytes: Uint8Array, closed: AbortSignal): Promise<void> {
    closed.throwIfAborted();
    const { promise, resolve } = Promise.withResolvers<unknown>();
    closed.addEventListener('abort', resolve);
    to.write(bytes, resolve);
    await promise;
    closed.removeEventListener('abort', resolve);
    await this.#drained();
  }

  #session(session: Session): void {
    const { socket } = this;
    // A client does not wait for the replies to its `-R`, and its command expects the ports.
    const destination = this.#remoteSettled.then(() => this.destination);
    destination.catch(() => {});
    const closed = new AbortController();
    const signal = AbortSignal.any([closed.signal, this.end.signal]);
    this.#sessions++;
    session.once('close', () => {
      this.#sessions--;
      closed.abort();
    });
    const from = `${socket.remoteAddress} ${socket.remotePort}`;
    const env = {
      SSH_CLIENT: `${from} ${socket.localPort}`,
      SSH_CONNECTION: `${from} ${socket.localAddress} ${socket.localPort}`,
    };
    new ShellChannel(session, {
      destination,
      env,
      signal,
      write: (to, bytes) => this.#write(to, bytes, signal),
      forwardAgent: () => this.#forwardAgent(),
    });
  }

  /** One socket serves all sessions of the connection. As with OpenSSH, a session goes on without it. */
  #forwardAgent(): Promise<string | undefined> {
    const path = `/tmp/ssh-agent-${randomUUID()}`;
    const forget = (): undefined => {
      this.#agentSocket = undefined;
    };
    this.#agentSocket ??= this.destination
      .then((destination) => listenAt(destination, path))
      .then((forward) => {
        this.#pickUp(forward, (_origin, onOpen) => openAgentChannel(this.client, onOpen)).then(
          forget,
          forget,
        );
        return path;
      }, forget);
    return this.#agentSocket;
  }

  /** Carries each connection of a forward to a new channel, until the forward ends. */
  async #pickUp(
    forward: RemoteForward,
    open: (origin: number, onOpen: (error: Error | undefined, channel: ServerChannel) => void) => void,
  ): Promise<void> {
    const destination = await this.destination;
    for await (const { pickUp, origin } of forward.connections) {
      const stream = await destination.openOwnPort(pickUp).catch(() => null);
      if (stream === null) continue;
      open(origin, (error, channel) =>
        error ? stream.destroy() : void this.#forward(destination.link, stream, channel),
      );
    }
  }

  /** As with OpenSSH's default, the port is on localhost whatever address the client names. */
  async #serveRemote(
    address: string,
    listening: Promise<RemoteForward>,
    accept?: (port?: number) => void,
    reject?: () => void,
  ): Promise<void> {
    let forward: RemoteForward | undefined;
    try {
      forward = await listening;
      const { port } = forward;
      this.#remote.set(port, forward);
      accept?.(port);
      await this.#pickUp(forward, (origin, onOpen) =>
        this.client.forwardOut(address, port, '127.0.0.1', origin, onOpen),
      );
    } catch {
      // The protocol has no text for a refusal, and no message for a port that has closed.
      if (forward === undefined) reject?.();
    }
    if (forward) this.#remote.delete(forward.port);
  }

  /** @returns no link for a jump, whose own connection notes the activity */
  async #connect({ destIP: host, destPort: port }: TcpipRequestInfo): Promise<[Duplex, DrvmLink?]> {
    const destination = await this.destination;
    const { link } = destination;
    link.noteActivity();
    await link.wake();
    if (LOCAL_HOSTS.test(host)) return [await destination.openPort(port), link];
    const found = isIP(host) ? undefined : await this.#connectToJob(link, host, port);
    if (found instanceof DrvmStream) return [found, link];
    try {
      if (found?.hasJob) throw new Error(`no job on ${host} listens on port ${port}`);
      const address = isIP(host) ? host : await resolveInDrvm(link, host);
      return [await DrvmStream.open(link, { kind: 'host', address, port, user: link.user }), link];
    } catch (error) {
      // Without a job too, since only a session can tell the person so.
      if (found && port === SSH_PORT) return [this.serveJump(link, found.name)];
      throw error;
    }
  }

  /** @returns undefined for a host that is no node or job of the DRVM, and from a primary before 0.6.0 */
  async #connectToJob(link: DrvmLink, host: string, port: number): Promise<DrvmStream | JobHost | undefined> {
    const server = `${host} ${port}`;
    const preferredPid = this.#servers.get(server);
    try {
      const stream = await DrvmStream.open(link, { kind: 'job', host, port, user: link.user, preferredPid });
      if (this.#servers.size >= MAX_REMEMBERED_SERVERS) this.#servers.clear();
      if (stream.pid !== undefined) this.#servers.set(server, stream.pid);
      return stream;
    } catch (error) {
      return JobHost.safeParse(DrvsError.from(error).details?.jobHost).data;
    }
  }

  async #forward(link: DrvmLink | undefined, stream: Duplex, channel: ServerChannel): Promise<void> {
    const closed = new AbortController();
    const signal = AbortSignal.any([closed.signal, this.end.signal]);
    const done = new Promise((resolve) => stream.once('close', resolve));
    stream.once('error', () => closed.abort());
    channel.once('close', () => closed.abort());
    channel.on('error', () => stream.destroy());
    // What the client has sent is still delivered.
    channel.once('close', () =>
      stream.writableFinished ? stream.destroy() : stream.once('finish', () => stream.destroy()),
    );
    channel.on('data', () => link?.noteActivity()).pipe(stream);
    try {
      for await (const bytes of stream.iterator({ destroyOnReturn: false })) {
        link?.noteDownload();
        await this.#write(channel, bytes, signal);
      }
      channel.eof();
      await done;
    } catch {
      // The protocol has no reset, so a broken connection is closed like any other.
      stream.destroy();
    }
    channel.resume().end();
  }
}

/** With the DRVM's own resolver, which also knows its tasks. */
async function resolveInDrvm(link: DrvmLink, host: string): Promise<string> {
  let output = '';
  if (/^\w[\w.-]{0,252}$/.test(host)) {
    const command = `getent ahostsv4 ${host}`;
    for await (const { type, body } of loginFrames(
      await DrvmStream.open(link, { kind: 'session', user: link.user, command, env: {} }),
    )) {
      if (type === LoginFrame.stdout) output += body.toString();
      if (type === LoginFrame.exit || output.length > 4_096) break;
    }
  }
  const [address] = /^[\d.]{7,15}(?=\s)/m.exec(output) ?? [];
  if (address === undefined) throw new Error(`${host} is not known in the DRVM`);
  return address;
}
