import { type IncomingMessage, ServerResponse } from 'node:http';
import type { Duplex } from 'node:stream';
import { DrvsError, msg } from '@drvs/contracts';
import { refuseUpgrade } from '../../cluster/agents/upgrade-router.js';
import type { ApplicationsUrl } from '../../platform/config/applications-url.js';
import { cookiePairs, isFromOtherPage } from '../../platform/http/browser-requests.js';
import { toProblem } from '../../platform/http/problem.filter.js';
import { toClientError } from '../client-error.js';
import { DrvmLink } from '../drvm-link.js';
import type { Sessions } from '../sessions.js';
import { ApplicationVisit } from './application-visit.js';
import { isApplicationHost, TICKET_PATH } from './hosts.js';

/** A visit without a request is forgotten after this, and its cookie is looked up again. */
const FORGET_MS = 20_000;
/** For an API that is away. A ticket is valid no longer. */
const TICKET_WAIT_MS = 60_000;
/** Requests and WebSockets of one browser at one application. */
const MAX_OPEN = 256;

interface Admitted {
  visit: Promise<ApplicationVisit>;
  end: AbortController;
  open: Set<{ destroy(): unknown }>;
  idle: NodeJS.Timeout;
}

/** Serves the origins of applications. */
export class ApplicationProxy {
  /** By host and cookie. */
  readonly #admitted = new Map<string, Admitted>();

  constructor(
    private readonly sessions: Sessions,
    private readonly setting: () => ApplicationsUrl | undefined,
  ) {}

  /** @returns false for a request to any other host */
  take(request: IncomingMessage, to: ServerResponse | Duplex, head: Buffer = Buffer.alloc(0)): boolean {
    if (!isApplicationHost(this.setting(), request.headers.host)) return false;
    to.on('error', () => to.destroy());
    this.#serve(request, to, head).catch((error: unknown) => refuse(to, toClientError(error)));
    return true;
  }

  async #serve(request: IncomingMessage, to: ServerResponse | Duplex, head: Buffer): Promise<void> {
    const { headers, url = '' } = request;
    const isSecure = this.setting() !== undefined || 'encrypted' in request.socket;
    const own = new URL(`${isSecure ? 'https' : 'http'}://${headers.host}`);
    // Ports of one host share its cookies.
    const cookieName = `${isSecure ? '__Host-' : ''}drvs_app${own.port}`;
    if (isFromOtherPage(request) || (headers.origin ?? own.origin) !== own.origin || !url.startsWith('/'))
      throw new DrvsError('NotAllowed', 'a page of another origin cannot use this application');
    if (to instanceof ServerResponse && url.startsWith(`${TICKET_PATH}?`)) {
      const ticket = new URL(url, own).searchParams.get('ticket') ?? '';
      const { cookie } = await this.sessions.control.call(
        'application.redeem',
        { ticket, host: own.host },
        AbortSignal.timeout(TICKET_WAIT_MS),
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
      const session = await this.sessions.open({ kind: 'cookie', cookie, host }, end);
      end.signal.addEventListener('abort', () => {
        for (const each of open) each.destroy();
      });
      return new ApplicationVisit(new DrvmLink(session, end.signal), session.application!);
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
