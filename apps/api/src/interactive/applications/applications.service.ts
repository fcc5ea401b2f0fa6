import { ApplicationName, DrvsError, msg, StartProgressView } from '@drvs/contracts';
import { Inject, Injectable } from '@nestjs/common';
import { z } from 'zod';
import { TICKET_PATH } from '../../gateway/applications/hosts.js';
import { DrvmLink } from '../../gateway/drvm-link.js';
import { DrvmStream } from '../../gateway/drvm-stream.js';
import type { ApplicationSession } from '../../gen/client.js';
import { AuthService } from '../../identity/auth/auth.service.js';
import { CredentialWatch } from '../../identity/auth/credential-watch.js';
import type { Actor, Authenticated } from '../../platform/access/actor.js';
import { requirePermission } from '../../platform/access/permissions.js';
import { newSecret, sha256 } from '../../platform/access/secrets.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { CONFIG, type Config } from '../../platform/config/config.js';
import { Database } from '../../platform/database/database.js';
import { administersDrvms } from '../../platform/grants/drvm-access.js';
import { type DrvmUse, DrvmUses } from '../streams/drvm-use.js';
import { originOf } from './origins.js';

const TICKET_MS = 60_000;
const SESSION_MS = 7 * 86_400_000;

/** A name of the catalogue, or a port. @throws DrvsError NotFound */
function applicationNamed(text: string): ApplicationName | number {
  if (/^[1-9]\d{0,4}$/.test(text) && Number(text) < 65_536) return Number(text);
  const { data } = ApplicationName.safeParse(text);
  if (data) return data;
  throw new DrvsError('NotFound', msg`there is no application ${text.slice(0, 64)}`, {
    hint: msg`Give one of ${ApplicationName.options.join(', ')}, or a port.`,
  });
}

/** Starts applications, and lets browsers in: a ticket in a URL becomes a cookie of the application's origin. */
@Injectable()
export class ApplicationsService {
  constructor(
    @Inject(CONFIG) private readonly config: Config,
    private readonly database: Database,
    private readonly auth: AuthService,
    private readonly uses: DrvmUses,
    private readonly credentials: CredentialWatch,
    private readonly audit: AuditService,
  ) {}

  async wake(actor: Actor, reference: string): Promise<StartProgressView> {
    requirePermission(actor, 'process:write');
    return this.uses.firstUse.advance(actor, await this.uses.primary.find(actor, reference, 'use'));
  }

  /** One step towards a URL. @param portalUrl as the caller reached it */
  async open(
    actor: Actor,
    sessionHash: string | null,
    reference: string,
    application: string,
    portalUrl: string,
  ): Promise<StartProgressView> {
    const use = await this.uses.open(actor, reference);
    const link = new DrvmLink(use, new AbortController().signal);
    const name = applicationNamed(application);
    const { id: drvmId, tenantId } = use.row;
    const { origin, host } = await this.database.system((tx) =>
      originOf(tx, this.config.applicationsUrl, this.#entranceFor(portalUrl), drvmId, application),
    );
    const progress = await use.advanceStart();
    if (progress.state !== 'ready') return progress;
    link.noteActivity();
    if (typeof name === 'number')
      (await DrvmStream.open(link, { kind: 'port', port: name, user: link.user })).destroy();
    else progress.state = (await link.call('application.start', { name, user: link.user })).result.state;
    if (progress.state !== 'ready') return progress;
    const ticket = newSecret();
    const { userId, tokenId } = actor;
    await this.database.system(async (tx) => {
      await tx.applicationSession.deleteMany({ where: { expiresAt: { lt: new Date() } } });
      const grant = { host, drvmId, application, userId, tokenId, sessionHash };
      await tx.applicationSession.create({
        data: { ...grant, hash: sha256(ticket), isTicket: true, expiresAt: new Date(Date.now() + TICKET_MS) },
      });
      await this.audit.append(tx, actor, 'application.open', `drvm/${link.drvm.name}`, tenantId, {
        application,
      });
    });
    return { ...progress, url: `${origin}${TICKET_PATH}?ticket=${ticket}` };
  }

  /** Without DRVS_APPLICATIONS_URL, a browser that has reached this process directly is sent to the gateway's port. */
  #entranceFor(portalUrl: string): URL {
    const [url, { port, gateway }] = [new URL(portalUrl), this.config];
    if (gateway?.port && url.port === String(port)) url.port = String(gateway.port);
    return url;
  }

  async stop(actor: Actor, reference: string, application: string): Promise<void> {
    const { row: drvm, user } = await this.uses.open(actor, reference);
    const { name } = z.object({ name: ApplicationName }).parse({ name: application });
    await this.audit.around(
      actor,
      'application.stop',
      `drvm/${drvm.name}`,
      drvm.tenantId,
      { application },
      () => this.uses.primary.call(drvm, 'application.stop', { name, user, orAll: administersDrvms(actor) }),
    );
  }

  /** @returns the cookie. @throws DrvsError NotAllowed */
  async redeem(ticket: string, host: string): Promise<string> {
    const cookie = newSecret();
    const { count } = await this.database.unrestricted.applicationSession.updateMany({
      where: { hash: sha256(ticket), isTicket: true, host, expiresAt: { gt: new Date() } },
      data: { hash: sha256(cookie), isTicket: false, expiresAt: new Date(Date.now() + SESSION_MS) },
    });
    if (count === 1) return cookie;
    throw new DrvsError('NotAllowed', 'this link was used already, has expired, or is for another address', {
      hint: 'Open it again from the portal.',
    });
  }

  /** `end` is aborted when the session or the access goes. @throws DrvsError NotAuthenticated, NotAllowed */
  async admit(
    cookie: string,
    host: string,
    end: AbortController,
  ): Promise<{ use: DrvmUse; application: ApplicationName | number }> {
    const { drvmId, application, authenticate } = await this.#sessionOf(cookie, host);
    const authenticated = await authenticate();
    const use = await this.uses.open(authenticated.actor, drvmId);
    const other = { key: `${host} ${cookie}`, authenticate };
    end.signal.throwIfAborted();
    end.signal.addEventListener(
      'abort',
      this.credentials.watch({ other }, authenticated, (reason) => end.abort(reason)),
    );
    return { use, application: applicationNamed(application) };
  }

  /** @throws DrvsError NotAuthenticated, now or from `authenticate` */
  async #sessionOf(
    cookie: string,
    host: string,
  ): Promise<ApplicationSession & { authenticate(): Promise<Authenticated> }> {
    const session = await this.database.unrestricted.applicationSession.findFirst({
      where: { hash: sha256(cookie), isTicket: false, host },
    });
    const refusal = (): DrvsError =>
      new DrvsError('NotAuthenticated', 'you are not signed in to this application', {
        hint: 'Open it again from the portal.',
      });
    if (session === null) throw refusal();
    const { sessionHash, tokenId, userId, expiresAt } = session;
    const authenticate = async (): Promise<Authenticated> => {
      const now = await (sessionHash === null
        ? this.auth.byTokenId(tokenId!)
        : this.auth.bySessionHash(sessionHash, userId));
      if (now.actor.userId !== userId || now.viewUntil !== null || expiresAt <= new Date()) throw refusal();
      return now;
    };
    return { ...session, authenticate };
  }
}
