import { once } from 'node:events';
import { type IncomingMessage, ServerResponse } from 'node:http';
import { createServer, type Server } from 'node:net';
import type { Duplex } from 'node:stream';
import { DrvsError, msg } from '@drvs/contracts';
import {
  type BeforeApplicationShutdown,
  Inject,
  Injectable,
  type OnApplicationBootstrap,
} from '@nestjs/common';
import { HttpAdapterHost } from '@nestjs/core';
import type { FastifyInstance } from 'fastify';
import { refuseUpgrade } from '../../cluster/agents/upgrade-router.js';
import { CredentialWatch } from '../../identity/auth/credential-watch.js';
import { cookiePairs, guardSessionCookie, isFromOtherPage } from '../../identity/auth/session-cookie.js';
import { CONFIG, type Config } from '../../platform/config/config.js';
import { toProblem } from '../../platform/http/problem.filter.js';
import { toClientError } from '../streams/client-error.js';
import { DrvmLinks } from '../streams/drvm-link.js';
import { ApplicationVisit } from './application-visit.js';
import { ApplicationsService, applicationNamed, TICKET_PATH } from './applications.service.js';
import { isApplicationHost } from './origins.js';

/** A visit without a request is forgotten after this, and its cookie is looked up again. */
const FORGET_MS = 20_000;
/** Requests and WebSockets of one browser at one application. */
const MAX_OPEN = 256;

interface Admitted {
  visit: Promise<ApplicationVisit>;
  end: AbortController;
  open: Set<{ destroy(): unknown }>;
  idle: NodeJS.Timeout;
}

/** Takes the requests for applications' origins before the API or the portal sees them. */
@Injectable()
export class ApplicationGateway implements OnApplicationBootstrap, BeforeApplicationShutdown {
  /** By host and cookie. */
  readonly #admitted = new Map<string, Admitted>();
  readonly #listeners: Server[] = [];

  constructor(
    @Inject(CONFIG) private readonly config: Config,
    private readonly adapter: HttpAdapterHost,
    private readonly applications: ApplicationsService,
    private readonly credentials: CredentialWatch,
    private readonly links: DrvmLinks,
  ) {}

  async onApplicationBootstrap(): Promise<void> {
    const { applicationsUrl: setting, host, tls } = this.config;
    const { server } = this.adapter.httpAdapter.getInstance<FastifyInstance>();
    const emit = server.emit.bind(server) as (event: string, ...values: unknown[]) => boolean;
    server.emit = (event: string, ...values: unknown[]): boolean => {
      if (event !== 'request' && event !== 'upgrade') return emit(event, ...values);
      const [request, to, head] = values as [IncomingMessage, ServerResponse | Duplex, Buffer];
      if (isApplicationHost(setting, request.headers.host)) {
        to.on('error', () => to.destroy());
        this.#serve(request, to, head).catch((error: unknown) => refuse(to, toClientError(error)));
        return true;
      }
      guardSessionCookie(request, setting !== undefined);
      return emit(event, ...values);
    };
    // Without TLS here, a reverse proxy listens on them.
    for (let port = setting?.port ?? 1; tls !== null && port <= (setting?.lastPort ?? 0); port++) {
      const listener = createServer({ noDelay: true, allowHalfOpen: true }, (socket) =>
        emit('connection', socket),
      );
      this.#listeners.push(listener);
      await once(listener.listen(port, host), 'listening');
    }
  }

  beforeApplicationShutdown(): void {
    for (const listener of this.#listeners) listener.close();
    for (const { end } of this.#admitted.values()) end.abort();
  }

  async #serve(request: IncomingMessage, to: ServerResponse | Duplex, head: Buffer): Promise<void> {
    const { headers, url = '' } = request;
    const isSecure = this.config.applicationsUrl !== undefined || 'encrypted' in request.socket;
    const own = new URL(`${isSecure ? 'https' : 'http'}://${headers.host}`);
    // Ports of one host share its cookies.
    const cookieName = `${isSecure ? '__Host-' : ''}drvs_app${own.port}`;
    if (isFromOtherPage(request) || (headers.origin ?? own.origin) !== own.origin || !url.startsWith('/'))
      throw new DrvsError('NotAllowed', 'a page of another origin cannot use this application');
    if (to instanceof ServerResponse && url.startsWith(`${TICKET_PATH}?`)) {
      const cookie = await this.applications.redeem(
        new URL(url, own).searchParams.get('ticket') ?? '',
        own.host,
      );
      const attributes = `Path=/; HttpOnly; SameSite=Lax${isSecure ? '; Secure' : ''}`;
      to.writeHead(303, {
        location: '/',
        'cache-control': 'no-store',
        'set-cookie': `${cookieName}=${cookie}; ${attributes}`,
      }).end();
      return;
    }
    const cookie = cookiePairs(headers.cookie)
      .find((pair) => pair.startsWith(`${cookieName}=`))
      ?.slice(cookieName.length + 1);
    const visit = await this.#enter(own.host, cookie ?? '', to);
    await (to instanceof ServerResponse
      ? visit.proxy(request, to, isSecure)
      : visit.upgrade(request, to, head, isSecure));
  }

  #enter(host: string, cookie: string, to: ServerResponse | Duplex): Promise<ApplicationVisit> {
    const { visit, open, idle } = this.#admitted.get(`${host} ${cookie}`) ?? this.#admit(host, cookie);
    if (open.size >= MAX_OPEN)
      throw new DrvsError(
        'TooManyRequests',
        msg`this browser has ${MAX_OPEN} requests open at the application`,
        { hint: 'Close some of them.' },
      );
    open.add(to);
    to.once('close', () => {
      open.delete(to);
      idle.refresh();
    });
    return visit;
  }

  #admit(host: string, cookie: string): Admitted {
    const key = `${host} ${cookie}`;
    const end = new AbortController();
    const open: Admitted['open'] = new Set();
    const begin = async (): Promise<ApplicationVisit> => {
      const { drvmId, application, authenticate } = await this.applications.sessionOf(cookie, host);
      const authenticated = await authenticate();
      const link = await this.links.open(authenticated.actor, drvmId, end.signal);
      end.signal.throwIfAborted();
      const unwatch = this.credentials.watch({ other: { key, authenticate } }, authenticated, (reason) =>
        end.abort(reason),
      );
      end.signal.addEventListener('abort', () => {
        unwatch();
        for (const each of open) each.destroy();
      });
      return new ApplicationVisit(link, applicationNamed(application));
    };
    const admitted = {
      visit: begin(),
      end,
      open,
      idle: setTimeout(() => open.size === 0 && end.abort(), FORGET_MS).unref(),
    };
    admitted.visit.catch(() => end.abort());
    end.signal.addEventListener('abort', () => {
      clearTimeout(admitted.idle);
      this.#admitted.delete(key);
    });
    this.#admitted.set(key, admitted);
    return admitted;
  }
}

function refuse(to: ServerResponse | Duplex, error: DrvsError): void {
  if (!(to instanceof ServerResponse))
    refuseUpgrade(to, error.status, 'Refused', JSON.stringify(toProblem(error)));
  else if (to.headersSent) to.destroy();
  else {
    to.writeHead(error.status, {
      'content-type': 'text/plain; charset=utf-8',
      'x-content-type-options': 'nosniff',
      'cache-control': 'no-store',
    });
    to.end(`DRVS: ${error.message}.\n${error.hint ?? ''}\n`);
  }
}
