/**
 * A launch is an OpenID Connect sign-in that the platform starts:
 *
 *     platform -> login (sets a cookie with a secret) -> platform -> launch (a token whose nonce is the secret's hash)
 *
 * So a token works only in the browser that asked for it, and its nonce is stored so that it works only once.
 */
import {
  ApplicationName,
  capabilitiesOf,
  DrvsError,
  type LtiLaunchView,
  type LtiNextView,
  msg,
} from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { type CourseRow, findCourse, isOver } from '../courses/course.repository.js';
import { drvmRequestOf } from '../courses/course-terms.js';
import { isActive } from '../identity/auth/account-state.js';
import { type Client, SignInService } from '../identity/auth/sign-in.service.js';
import { findUser, hasTotp, userRepository } from '../identity/auth/user.repository.js';
import type { Actor } from '../platform/access/actor.js';
import { newSecret, sha256 } from '../platform/access/secrets.js';
import { AuditService } from '../platform/audit/audit.service.js';
import { Database } from '../platform/database/database.js';
import { lockTenant } from '../platform/database/lock-tenant.js';
import { unconfirmedRestore } from '../platform/database/restore-detection.js';
import {
  issueTicket,
  LAUNCH_KEPT_SECONDS,
  launchHasExpired,
  launchOf,
  spendTicket,
} from './launch-tickets.js';
import { type Launch, LaunchRefused, verifyLaunch } from './launch-token.js';
import { knownUsers, type LinkRow, ltiRepository, WITH_PLATFORM } from './lti.repository.js';
import { endpointOf } from './platform-endpoints.js';
import { labelOf, type PlatformPerson } from './platform-person.js';
import { isWaitingForOwner, PlatformRosterService } from './platform-roster.service.js';

export interface LoginRequest {
  iss: string;
  login_hint: string;
  client_id?: string;
  lti_message_hint?: string;
}

/** Where the browser goes, and with which cookie. */
export interface Outcome extends LtiNextView {
  session?: string;
  /** The student must choose or confirm an account first. */
  isWaiting?: boolean;
  ticket?: string;
}

@Injectable()
export class LaunchService {
  constructor(
    private readonly database: Database,
    private readonly roster: PlatformRosterService,
    private readonly signIns: SignInService,
    private readonly audit: AuditService,
  ) {}

  /** @throws LaunchRefused */
  async begin(
    login: LoginRequest,
    redirectUri: string,
  ): Promise<{ url: URL; state: string; secret: string }> {
    const { iss: issuer, client_id: clientId, login_hint, lti_message_hint } = login;
    const [platform, other] = await this.database.unrestricted.ltiPlatform.findMany({
      where: { issuer, clientId },
    });
    if (!platform || other) throw new LaunchRefused('unregistered', JSON.stringify({ issuer, clientId }));
    const [state, secret] = [newSecret(), newSecret()];
    const url = endpointOf(platform, 'authorization');
    url.search = new URLSearchParams({
      scope: 'openid',
      response_type: 'id_token',
      response_mode: 'form_post',
      prompt: 'none',
      client_id: platform.clientId,
      redirect_uri: redirectUri,
      login_hint,
      ...(lti_message_hint !== undefined && { lti_message_hint }),
      state,
      nonce: sha256(secret),
    }).toString();
    return { url, state, secret };
  }

  /** @param secret from the cookie that `begin` set. @throws LaunchRefused */
  async finish(token: string, secret: string | undefined, client: Client): Promise<Outcome> {
    const { unrestricted: tx } = this.database;
    const { launch, nonce } = await verifyLaunch(token, await tx.ltiPlatform.findMany());
    if (secret === undefined || sha256(secret) !== nonce)
      throw new LaunchRefused((await tx.ltiLaunch.count({ where: { nonce } })) > 0 ? 'replayed' : 'cookies');
    if (!(await ltiRepository.useNonce(tx, nonce, new Date(Date.now() + LAUNCH_KEPT_SECONDS * 1000))))
      throw new LaunchRefused('replayed');
    const { person, details } = launch;
    if (person.role === 'other') throw new LaunchRefused('role');
    const link = await this.#linkOf(launch);
    if (!link && person.role === 'staff')
      return { path: '/lti/link', ticket: await issueTicket(tx, nonce, launch) };
    if (!link) throw new LaunchRefused('unlinked', JSON.stringify(launch.context));
    // A launch may leave out a service that other launches of the course have.
    const news = Object.entries(details).filter(
      ([key, value]) => value && value !== link[key as keyof typeof details],
    );
    if (news.length > 0) await ltiRepository.changeLink(tx, link.courseId, Object.fromEntries(news));
    if (person.role === 'staff') return { path: `/courses/${link.courseId}` };
    const entered = await this.#enter(link, person, client, false);
    return entered.isWaiting ? { ...entered, ticket: await issueTicket(tx, nonce, launch) } : entered;
  }

  /** For a student who does not want, or does not own, the account that has their name. @throws LaunchRefused */
  async finishWithNewAccount(ticket: string, client: Client): Promise<Outcome> {
    const { link, person } = await this.#waitingStudent(ticket).catch((error: unknown) => {
      throw DrvsError.from(error).code === 'NotFound' ? new LaunchRefused('expired') : error;
    });
    const entered = await this.#enter(link, person, client, true);
    if (entered.session) await spendTicket(this.database.unrestricted, ticket);
    return entered;
  }

  async show(ticket: string): Promise<LtiLaunchView> {
    const { unrestricted: tx } = this.database;
    const { context, details, person } = await launchOf(tx, ticket);
    const platform = await tx.ltiPlatform.findUnique({ where: { id: context.platformId } });
    if (!platform) throw launchHasExpired();
    return { platform: platform.name, title: details.title, person: labelOf(person) };
  }

  /** Lets the launch's person sign in to the caller's account from now on. */
  async connect(actor: Actor, ticket: string): Promise<LtiNextView> {
    const { link, person } = await this.#waitingStudent(ticket);
    const { platformId, platform } = link;
    const course = await findCourse(this.database.unrestricted, link.courseId);
    const { userId } = actor;
    if (
      userId === null ||
      actor.tokenId !== null ||
      actor.role !== 'member' ||
      actor.tenantId !== course.tenantId
    )
      throw new DrvsError(
        'NotAllowed',
        msg`only a signed-in member of ${course.tenant.name} can connect an account to this course`,
        {
          hint: 'Sign in with your student account of that department, or continue with a new account.',
        },
      );
    await this.database.system(async (tx) => {
      const { generation: userGeneration } = await userRepository.lock(tx, userId);
      await lockTenant(tx, course.tenantId);
      const known = (await knownUsers(tx, platformId, course.tenantId, [person.subject])).get(person.subject);
      // A connection that a change of its account has ended can be replaced, so that a wrong one can be corrected.
      const own = await tx.ltiIdentity.findFirst({
        where: { platformId, userId, OR: [{ userGeneration: null }, { userGeneration }] },
      });
      if ((known?.isConfirmed && known.user.id !== userId) || (own && own.subject !== person.subject))
        throw new DrvsError(
          'AlreadyExists',
          msg`this account or this person of ${platform.name} is already connected to another`,
          {
            hint: 'Sign in with the account that you connected before.',
          },
        );
      await spendTicket(tx, ticket);
      await ltiRepository.removeIdentities(tx, platformId, [userId, known?.user.id ?? userId]);
      await ltiRepository.addIdentities(tx, [
        { platformId, userId, subject: person.subject, userGeneration },
      ]);
      await this.audit.append(tx, actor, 'user.connect', `user/${actor.name}`, course.tenantId, {
        platform: platform.name,
        subject: person.subject,
      });
    });
    const error = isOver(course) ? undefined : await this.#enrol(link, person, false);
    if (error) throw error;
    return { path: pathOf(course, await this.#drvmOf(course, userId)) };
  }

  async #enter(
    link: LinkRow,
    person: PlatformPerson,
    client: Client,
    ignoresNamesakes: boolean,
  ): Promise<Outcome> {
    const { unrestricted: tx } = this.database;
    if (await unconfirmedRestore(tx)) throw new LaunchRefused('inactive', 'the restored database is on hold');
    const course = await findCourse(tx, link.courseId);
    const find = async () =>
      (await knownUsers(tx, link.platformId, course.tenantId, [person.subject])).get(person.subject);
    let known = await find();
    if (known && !isActive(known.user)) throw new LaunchRefused('inactive', known.user.name);
    if (known?.isConfirmed === false) return { path: '/lti/connect', isWaiting: true };
    let drvmId = known && (await this.#drvmOf(course, known.user.id));
    if (isOver(course)) {
      if (!known) throw new LaunchRefused('ended');
    } else if (!drvmId || !link.subjects.includes(person.subject)) {
      const error = await this.#enrol(link, person, ignoresNamesakes);
      if (error && isWaitingForOwner(error)) return { path: '/lti', isWaiting: true };
      if (error) throw new LaunchRefused('noRoom', error.message);
      known = await find();
      drvmId = await this.#drvmOf(course, known!.user.id);
    }
    const user = await findUser(tx, known!.user.id);
    // The platform's word is not enough for an administrator's rights, or in place of a second factor.
    if (user.role !== 'member' || hasTotp(user)) return { path: '/' };
    const { cookie } = await this.signIns.signIn(user, 'oidc', client, link.platform.issuer);
    return { path: pathOf(course, drvmId), session: cookie };
  }

  /** @returns why the person got no DRVM */
  async #enrol(
    link: LinkRow,
    person: PlatformPerson,
    ignoresNamesakes: boolean,
  ): Promise<DrvsError | undefined> {
    const [refused] = await this.roster.apply(link, {
      joining: [person],
      ignoresNamesakes,
      replacesDrvms: true,
    });
    return refused?.error;
  }

  async #drvmOf({ id: courseId }: CourseRow, userId: string): Promise<string | undefined> {
    const seat = await this.database.unrestricted.courseSeat.findFirst({
      where: { courseId, members: { some: { userId } } },
    });
    return seat?.drvmId ?? undefined;
  }

  #linkOf({ context }: Launch): Promise<LinkRow | null> {
    return this.database.unrestricted.ltiLink.findFirst({ where: context, include: WITH_PLATFORM });
  }

  async #waitingStudent(ticket: string): Promise<{ link: LinkRow; person: PlatformPerson }> {
    const launch = await launchOf(this.database.unrestricted, ticket, 'student');
    const link = await this.#linkOf(launch);
    if (!link) throw launchHasExpired();
    return { link, person: launch.person };
  }
}

/** The template's first application, or the start page if there is nothing to open. */
function pathOf(course: CourseRow, drvm: string | undefined): string {
  const { dvos, applications = ApplicationName.options } = drvmRequestOf(course);
  const [application] = capabilitiesOf(dvos).logins && !isOver(course) ? applications : [];
  return drvm && application ? `/open?${new URLSearchParams({ drvm, application })}` : '/';
}
