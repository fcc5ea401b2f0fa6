import {
  Agent,
  type ClientRequest,
  request as httpRequest,
  type IncomingMessage,
  type OutgoingHttpHeaders,
  type ServerResponse,
} from 'node:http';
import { type Duplex, pipeline } from 'node:stream';
import {
  type Application,
  ApplicationName,
  builtInApplication,
  DrvsError,
  msg,
  type StreamTarget,
  serviceJobOf,
} from '@drvs/contracts';
import { refuseUpgrade } from '../../cluster/agents/upgrade-router.js';
import { isNavigation } from '../../platform/http/browser-requests.js';
import { suspendedError } from '../../platform/resources/suspended-error.js';
import { classWarningOf } from '../class-warning.js';
import { DrvmLink } from '../drvm-link.js';
import { DrvmStream } from '../drvm-stream.js';
import {
  MEMORY_KILLS_PATH,
  PRESENCE_PATH,
  PRESENCE_TAG,
  sendMemoryKills,
  sendPresenceScript,
} from './presence.js';
import { requestHeaders, responseHeaders } from './proxy-headers.js';

/** Of one browser. Further requests wait. */
const MAX_CONNECTIONS = 16;
/** Below the 2 s after which the quickest servers close an idle connection, so that no request meets that close. */
const KEEP_IDLE_MS = 1_500;
/** The first byte of a WebSocket's close, ping and pong frames has this bit (RFC 6455, section 5.5). */
const CONTROL_FRAME = 0x08;

/** Pools streams into the DRVM as an ordinary agent pools sockets. */
class StreamAgent extends Agent {
  readonly #idle = new WeakMap<Duplex, NodeJS.Timeout>();

  constructor(private readonly open: () => DrvmStream) {
    super({ keepAlive: true, maxSockets: MAX_CONNECTIONS });
  }

  override createConnection(): Duplex {
    const stream = this.open();
    // One that the application has closed must leave the pool.
    return stream.once('end', () => setImmediate(() => stream.destroy()));
  }

  override keepSocketAlive(stream: Duplex): boolean {
    this.#idle.set(stream, setTimeout(() => stream.destroy(), KEEP_IDLE_MS).unref());
    return true;
  }

  override reuseSocket(stream: Duplex): void {
    clearTimeout(this.#idle.get(stream));
  }
}

/** One browser's use of one application. */
export class ApplicationVisit {
  readonly #agent = new StreamAgent(() => this.#connect());
  readonly #traits: Partial<Application>;

  constructor(
    private readonly link: DrvmLink,
    private readonly name: string | number,
  ) {
    this.#traits = builtInApplication(String(name)) ?? {};
  }

  /** Resolves when the response has begun. */
  async proxy(request: IncomingMessage, response: ServerResponse, isSecure: boolean): Promise<void> {
    const isPoll = await this.#prepare(request);
    if (response.destroyed) return;
    const { pages } = this.#traits;
    if (pages && request.url === PRESENCE_PATH) {
      await this.link.refresh();
      if (this.link.drvm.isSuspended) await this.link.wake();
      return sendPresenceScript(response);
    }
    if (pages && request.url === MEMORY_KILLS_PATH) {
      const instance = { name: ApplicationName.parse(this.name), user: this.link.user };
      const { result } = await this.link.call('application.memoryKills', instance);
      const classWarning = classWarningOf(await this.link.minutesOfClass());
      return sendMemoryKills(response, { ...result, classWarning });
    }
    const isPage = request.method === 'GET' && pages?.test(request.url!);
    const sent = this.#send(request, {
      ...requestHeaders(request.headers, isSecure),
      ...(isPage && { 'accept-encoding': 'identity' }),
    });
    response.once('close', () => response.writableFinished || sent.destroy());
    request.on('data', () => isPoll || this.link.noteActivity()).pipe(sent);
    const received = await new Promise<IncomingMessage>((resolve, reject) =>
      sent.once('response', resolve).on('error', reject).once('close', reject),
    ).catch(explain);
    const suffix =
      isPage && received.statusCode === 200 && received.headers['content-type']?.startsWith('text/html')
        ? PRESENCE_TAG
        : '';
    if (suffix) {
      delete received.headers['content-length'];
      received.once('end', () => response.write(suffix));
    }
    response.writeHead(received.statusCode!, responseHeaders(received.headers));
    if (!isPoll) received.on('data', () => this.link.noteDownload());
    // A failure on either side destroys the other.
    pipeline(received, response, () => {});
  }

  /** A WebSocket stays open while the DRVM is suspended, and its next message resumes that. */
  async upgrade(request: IncomingMessage, socket: Duplex, head: Buffer, isSecure: boolean): Promise<void> {
    await this.#prepare(request);
    const upgrading = { connection: 'upgrade', upgrade: 'websocket' };
    const sent = this.#send(request, { ...requestHeaders(request.headers, isSecure), ...upgrading }).end();
    socket.once('close', () => sent.destroy());
    const [received, stream, rest] = await new Promise<[IncomingMessage, Duplex?, Buffer?]>(
      (resolve, reject) =>
        sent
          .once('upgrade', (...all) => resolve(all))
          .once('response', (only) => resolve([only]))
          .on('error', reject),
    ).catch(explain);
    if (!stream) return refuseUpgrade(socket, received.resume().statusCode!, 'Refused');
    const accepted = Object.entries(received.headers).filter(([name]) => name.startsWith('sec-websocket-'));
    const lines = [...Object.entries(upgrading), ...accepted].map(([name, value]) => `${name}: ${value}\r\n`);
    socket.write(`HTTP/1.1 101 Switching Protocols\r\n${lines.join('')}\r\n`);
    if (rest?.length) socket.write(rest);
    if (head.length > 0) stream.write(head);
    socket.on('data', (bytes: Buffer) => {
      if (!(bytes[0]! & CONTROL_FRAME) && !this.#traits.hasBusySockets) this.link.noteActivity();
    });
    // Two pipelines add more listeners than Node.js expects.
    for (const each of [socket, stream]) each.setMaxListeners(0);
    pipeline(socket, stream, () => {});
    pipeline(stream, socket, () => {});
    socket.once('end', () => setTimeout(() => socket.destroy(), KEEP_IDLE_MS).unref());
  }

  /** A forgotten tab neither keeps the DRVM awake nor wakes it, and only a page load starts what was stopped. @returns whether it only polls */
  async #prepare(request: IncomingMessage): Promise<boolean> {
    const { link, name } = this;
    const isPoll =
      this.#traits[request.method === 'GET' ? 'polls' : 'autosaves']?.test(request.url!) === true;
    if (isPoll) {
      await link.refresh();
      if (link.drvm.isSuspended && !link.drvm.isUp) throw suspendedError(link.drvm.name);
    } else link.noteActivity();
    if (isNavigation(request) && typeof name === 'string') {
      await link.wake();
      if (serviceJobOf(name) === undefined) await this.#start(name);
    }
    return isPoll;
  }

  async #start(name: string): Promise<void> {
    const { link } = this;
    for (;;) {
      const { result } = await link.call('application.start', { name, user: link.user, isReload: true });
      if (result.state === 'ready') return;
      if (result.queued)
        throw new DrvsError(
          'StateConflict',
          msg`the application waits in the queue as job ${result.queued.job}`,
          {
            hint: 'Open it again from the portal.',
          },
        );
    }
  }

  #send({ method, url: path }: IncomingMessage, headers: OutgoingHttpHeaders): ClientRequest {
    return httpRequest({ agent: this.#agent, method, path, headers });
  }

  #connect(): DrvmStream {
    return new DrvmStream(this.link, targetOf(this.name, this.link.user));
  }
}

/** @param name of an application or a service, or a port */
export function targetOf(name: string | number, user: string): StreamTarget {
  if (typeof name === 'number') return { kind: 'port', port: name, user };
  const job = serviceJobOf(name);
  return job === undefined ? { kind: 'application', name, user } : { kind: 'service', job, user };
}

function explain(cause: unknown): never {
  if (cause instanceof DrvsError) throw cause;
  throw new DrvsError('ContainerUnreachable', 'the application did not respond in HTTP', {
    hint: 'Check its port and its output.',
    cause,
  });
}
