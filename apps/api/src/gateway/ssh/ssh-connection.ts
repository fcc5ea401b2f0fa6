import { once } from 'node:events';
import { isIP, type Socket } from 'node:net';
import type { Writable } from 'node:stream';
import { LoginFrame } from '@drvs/contracts';
import type { Connection, ServerChannel, Session, TcpipRequestInfo } from 'ssh2';
import { DrvmLink } from '../drvm-link.js';
import { DrvmStream } from '../drvm-stream.js';
import { loginFrames } from './login-frames.js';
import { listenInLogin, type RemoteForward } from './remote-forward.js';
import { ShellChannel } from './shell-channel.js';

const MAX_SESSIONS = 10;
const MAX_FORWARDS = 64;
const MAX_REMOTE_PORTS = 16;
/** For the cause to reach the client. */
const CLOSE_AFTER_MS = 2_000;
const LOCAL_HOSTS = /^(localhost|127\.[\d.]+|::1|0\.0\.0\.0)$/i;

/** The channels of a client that has proven its key. */
export class SshConnection {
  #sessions = 0;
  #forwards = 0;
  /** By port. */
  readonly #remote = new Map<number, RemoteForward>();
  #listening = 0;
  /** Resolves when each `-R` so far has been granted or refused. */
  #remoteSettled: Promise<unknown> = Promise.resolve();

  constructor(
    private readonly client: Connection,
    private readonly socket: Socket,
    private readonly link: Promise<DrvmLink>,
    private readonly end: AbortController,
  ) {
    socket.setMaxListeners(0);
    link.catch((error: unknown) => end.abort(error));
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
      const listening = this.link.then((link) => listenInLogin(link, bindPort));
      this.#remoteSettled = Promise.all([this.#remoteSettled, listening.catch(() => {})]).then(() => {});
      void this.#serveRemote(bindAddr, listening, accept, reject).finally(() => this.#listening--);
    });
    client.on('tcpip', (accept, reject, info) => {
      if (this.#forwards >= MAX_FORWARDS) return reject();
      this.#forwards++;
      this.#connect(info)
        .then(([opened, stream]) => this.#forward(opened, stream, accept()), reject)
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
    const link = this.#remoteSettled.then(() => this.link);
    link.catch(() => {});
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
    new ShellChannel(session, { link, env, signal, write: (to, bytes) => this.#write(to, bytes, signal) });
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
      const link = await this.link;
      const { port } = forward;
      this.#remote.set(port, forward);
      accept?.(port);
      for await (const { pickUp, origin } of forward.connections) {
        const stream = await DrvmStream.open(link, {
          kind: 'host',
          address: '127.0.0.1',
          port: pickUp,
          user: link.user,
        }).catch(() => null);
        if (stream === null) continue;
        this.client.forwardOut(address, port, '127.0.0.1', origin, (error, channel) =>
          error ? stream.destroy() : void this.#forward(link, stream, channel),
        );
      }
    } catch {
      // The protocol has no text for a refusal, and no message for a port that has closed.
      if (forward === undefined) reject?.();
    }
    if (forward) this.#remote.delete(forward.port);
  }

  async #connect({ destIP: host, destPort: port }: TcpipRequestInfo): Promise<[DrvmLink, DrvmStream]> {
    const link = await this.link;
    const { user } = link;
    link.noteActivity();
    await link.wake();
    if (LOCAL_HOSTS.test(host)) return [link, await DrvmStream.open(link, { kind: 'port', port, user })];
    const address = isIP(host) ? host : await resolveInDrvm(link, host);
    return [link, await DrvmStream.open(link, { kind: 'host', address, port, user })];
  }

  async #forward(link: DrvmLink, stream: DrvmStream, channel: ServerChannel): Promise<void> {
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
    channel.on('data', () => link.noteActivity()).pipe(stream);
    try {
      for await (const bytes of stream.iterator({ destroyOnReturn: false })) {
        link.noteDownload();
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
