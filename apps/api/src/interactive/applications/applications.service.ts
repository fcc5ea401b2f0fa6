import {
  APPLICATIONS,
  ApplicationId,
  type ApplicationJob,
  ApplicationName,
  type ApplicationStartState,
  type ApplicationView,
  builtInApplication,
  DrvsError,
  msg,
  requireFeature,
  type SiteApplication,
  StartProgressView,
} from '@drvs/contracts';
import { Inject, Injectable } from '@nestjs/common';
import { z } from 'zod';
import { submitterIdOf } from '../../drvms/access/person.js';
import { onDrvm } from '../../drvms/model/drvm-view.js';
import { targetOf } from '../../gateway/applications/application-visit.js';
import { TICKET_PATH } from '../../gateway/applications/hosts.js';
import { DrvmLink } from '../../gateway/drvm-link.js';
import { DrvmStream } from '../../gateway/drvm-stream.js';
import type { ApplicationSession } from '../../gen/client.js';
import { AuthService } from '../../identity/auth/auth.service.js';
import { CredentialWatch } from '../../identity/auth/credential-watch.js';
import type { Actor, Authenticated } from '../../platform/access/actor.js';
import { newSecret, sha256 } from '../../platform/access/secrets.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { CONFIG, type Config } from '../../platform/config/config.js';
import { Database } from '../../platform/database/database.js';
import { administersDrvms, admittedDepartmentOf } from '../../platform/grants/drvm-access.js';
import { SettingsService } from '../../platform/settings/settings.service.js';
import { type DrvmUse, DrvmUses } from '../streams/drvm-use.js';
import { originOf } from './origins.js';

const TICKET_MS = 60_000;
const SESSION_MS = 7 * 86_400_000;
const LIST_TIMEOUT_MS = 5_000;
/** The call waits for a guest that is booting. */
const LAUNCH_TIMEOUT_MS = 160_000;

const portOrName = (text: string): string | number =>
  /^[1-9]\d{0,4}$/.test(text) && Number(text) < 65_536 ? Number(text) : text;

export interface OpenRequest {
  application: string;
  /** With it, the application runs through the job queue. */
  job?: ApplicationJob;
  /** As the caller reached it. */
  portalUrl: string;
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
    private readonly settings: SettingsService,
  ) {}

  async wake(actor: Actor, reference: string): Promise<StartProgressView> {
    return this.uses.firstUse.advance(actor, await this.uses.primary.authorize(actor, reference, 'use'));
  }

  /** The site's applications, with the caller's instances. An instance outlives the removal of its application. */
  async list(actor: Actor, reference: string): Promise<ApplicationView[]> {
    const { row, user, drvm } = await this.uses.open(actor, reference);
    const instances = drvm.isUp
      ? await this.uses.primary.call(row, 'application.list', { user }, { timeoutMs: LIST_TIMEOUT_MS }).then(
          ({ result }) => result,
          (error: unknown) => (error instanceof DrvsError ? null : Promise.reject(error)),
        )
      : drvm.isSuspended
        ? null
        : [];
    const builtIn = ApplicationName.options.map((name) => ({ name, title: APPLICATIONS[name].title }));
    const all = [...builtIn, ...(await this.settings.get('site.applications')), ...(instances ?? [])];
    return [...new Map(all.map(({ name, title }) => [name, title]))].map(([name, title]) => {
      const own = instances?.find((each) => each.name === name);
      const state = own ? (own.isQueued ? 'queued' : 'running') : instances ? 'stopped' : 'unknown';
      return { name, title, state, job: own?.job ?? null, isOutdated: own?.isOutdated === true };
    });
  }

  /** One step towards a URL. */
  async open(
    actor: Actor,
    sessionHash: string | null,
    reference: string,
    { application, job, portalUrl }: OpenRequest,
  ): Promise<StartProgressView> {
    const use = await this.uses.open(actor, reference);
    const link = new DrvmLink(use, new AbortController().signal);
    const target = targetOf(portOrName(application), use.user);
    const definition = target.kind === 'application' ? await this.#definitionOf(use, target.name) : undefined;
    if (job || target.kind === 'service') requireFeature(use.row.dvos, 'slurmJobs');
    if (job && target.kind !== 'application')
      throw new DrvsError('InvalidInput', 'a port cannot be started as a job', {
        hint: 'Submit your server with sbatch, and then open its port.',
      });
    const { id: drvmId, tenantId } = use.row;
    const { origin, host } = await this.database.system((tx) =>
      originOf(tx, this.config.applicationsUrl, this.#entranceFor(portalUrl), drvmId, application),
    );
    const progress = await use.advanceStart();
    if (progress.state !== 'ready') return progress;
    link.noteActivity();
    if (target.kind !== 'application') (await DrvmStream.open(link, target)).destroy();
    else {
      const { state, queued } = await this.#start(use, link, { name: target.name, definition, job });
      if (queued) return { ...progress, state: 'waiting', ...queued };
      progress.state = state;
    }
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
        job,
      });
    });
    return { ...progress, url: `${origin}${TICKET_PATH}?ticket=${ticket}` };
  }

  /** Undefined for a built-in application, and for a removed one that still runs. @throws DrvsError NotFound */
  async #definitionOf({ actor, row }: DrvmUse, name: string): Promise<SiteApplication | undefined> {
    const definition = (await this.settings.get('site.applications')).find((each) => each.name === name);
    if (definition || builtInApplication(name)) return definition;
    const names = (await this.list(actor, row.id)).map((each) => each.name);
    if (names.includes(name)) return undefined;
    throw new DrvsError('NotFound', msg`there is no application ${name.slice(0, 64)}`, {
      hint: msg`Give one of ${names.join(', ')}, or a port.`,
    });
  }

  async #start(
    use: DrvmUse,
    link: DrvmLink,
    request: { name: string; definition?: SiteApplication; job?: ApplicationJob },
  ): Promise<ApplicationStartState> {
    const { name, definition, job } = request;
    if (!definition && !job) return (await link.call('application.start', { name, user: use.user })).result;
    const params = { ...request, user: use.user, personId: submitterIdOf(use.actor) };
    return (
      await this.uses.primary.call(use.row, 'application.launch', params, { timeoutMs: LAUNCH_TIMEOUT_MS })
    ).result;
  }

  /** Without DRVS_APPLICATIONS_URL, a browser that has reached this process directly is sent to the gateway's port. */
  #entranceFor(portalUrl: string): URL {
    const [url, { port, gateway }] = [new URL(portalUrl), this.config];
    if (gateway?.port && url.port === String(port)) url.port = String(gateway.port);
    return url;
  }

  async stop(actor: Actor, reference: string, application: string): Promise<void> {
    const { row: drvm, user } = await this.uses.open(actor, reference);
    const { name } = z.object({ name: ApplicationId }).parse({ name: application });
    const orAll = administersDrvms(actor) && !admittedDepartmentOf(actor, drvm);
    await this.audit.around(actor, 'application.stop', onDrvm(drvm), { application }, () =>
      this.uses.primary.call(drvm, 'application.stop', { name, user, orAll }),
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
  ): Promise<{ use: DrvmUse; application: string | number }> {
    const { drvmId, application, authenticate } = await this.#sessionOf(cookie, host);
    const authenticated = await authenticate();
    const use = await this.uses.open(authenticated.actor, drvmId);
    const other = { key: `${host} ${cookie}`, authenticate };
    end.signal.throwIfAborted();
    end.signal.addEventListener(
      'abort',
      this.credentials.watch({ other }, authenticated, (reason) => end.abort(reason)),
    );
    return { use, application: portOrName(application) };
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
