import { ApplicationName, DrvsError, msg, StartProgressView } from '@drvs/contracts';
import { Inject, Injectable } from '@nestjs/common';
import { z } from 'zod';
import type { ApplicationSession } from '../../gen/client.js';
import { AuthService } from '../../identity/auth/auth.service.js';
import type { Actor, Authenticated } from '../../platform/access/actor.js';
import { requirePermission } from '../../platform/access/permissions.js';
import { newSecret, sha256 } from '../../platform/access/secrets.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { CONFIG, type Config } from '../../platform/config/config.js';
import { Database } from '../../platform/database/database.js';
import { administersDrvms } from '../../platform/grants/drvm-access.js';
import { DrvmLinks } from '../streams/drvm-link.js';
import { DrvmStream } from '../streams/drvm-stream.js';
import { originOf } from './origins.js';

export const TICKET_PATH = '/.drvs/enter';
const TICKET_MS = 60_000;
const SESSION_MS = 7 * 86_400_000;

/** A name of the catalogue, or a port. @throws DrvsError NotFound */
export function applicationNamed(text: string): ApplicationName | number {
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
    private readonly links: DrvmLinks,
    private readonly audit: AuditService,
  ) {}

  async wake(actor: Actor, reference: string): Promise<StartProgressView> {
    requirePermission(actor, 'process:write');
    return this.links.firstUse.advance(actor, await this.links.primary.find(actor, reference, 'use'));
  }

  /** One step towards a URL. @param portalUrl as the caller reached it */
  async open(
    actor: Actor,
    sessionHash: string | null,
    reference: string,
    application: string,
    portalUrl: string,
  ): Promise<StartProgressView> {
    const link = await this.links.open(actor, reference, new AbortController().signal);
    const name = applicationNamed(application);
    const { id: drvmId, tenantId } = link.drvm;
    const { origin, host } = await this.database.system((tx) =>
      originOf(tx, this.config.applicationsUrl, new URL(portalUrl), drvmId, application),
    );
    const progress = await this.links.firstUse.advance(actor, link.drvm);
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

  async stop(actor: Actor, reference: string, application: string): Promise<void> {
    const { drvm, user } = await this.links.open(actor, reference, new AbortController().signal);
    const { name } = z.object({ name: ApplicationName }).parse({ name: application });
    await this.audit.around(
      actor,
      'application.stop',
      `drvm/${drvm.name}`,
      drvm.tenantId,
      { application },
      () => this.links.primary.call(drvm, 'application.stop', { name, user, orAll: administersDrvms(actor) }),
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

  /** @throws DrvsError NotAuthenticated, now or from `authenticate` */
  async sessionOf(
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
