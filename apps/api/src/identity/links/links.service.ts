import { AccountLinkView, DrvsError, type Localizable, msg, type NewAccountLinkView } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { z } from 'zod';
import type { User } from '../../gen/client.js';
import type { Actor } from '../../platform/access/actor.js';
import { newSecret, sha256 } from '../../platform/access/secrets.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { SecretBox } from '../../platform/config/secret-box.js';
import { Database, type Transaction } from '../../platform/database/database.js';
import { queueSecretMail } from '../../platform/mail/mail-dispatcher.js';
import { SettingsService } from '../../platform/settings/settings.service.js';
import { isActive, requireActive } from '../auth/account-state.js';
import { ANONYMOUS, actorOf } from '../auth/actors.js';
import { credentialRepository } from '../auth/credential.repository.js';
import { requireMayIssue } from '../auth/credential-guard.js';
import { hashChosenPassword } from '../auth/password.js';
import { userRepository } from '../auth/user.repository.js';
import { administer } from '../users/other-user.js';
import { Password } from '../users/user-input.js';
import { linkMail, MAIL_LANGUAGES } from './link-mail.js';

const HOUR_MS = 3_600_000;
const DEFAULT_HOURS = { invitation: 7 * 24, reset: 24 };
const REQUESTED_RESET_HOURS = 1;
/** Anybody can request a reset for anybody: this bounds the mail that one account gets. */
const MAX_RESETS_PER_HOUR = 3;
const MAX_ACCOUNTS_PER_ADDRESS = 5;

const Language = z.enum(MAIL_LANGUAGES).default('en').describe('Of the mail');
export const NewLink = z.strictObject({
  purpose: AccountLinkView.shape.purpose,
  mail: z.boolean().default(false).describe("Send it to the user's address instead of returning it"),
  language: Language,
  expiresInHours: z
    .number()
    .positive()
    .max(90 * 24)
    .optional()
    .describe('Default: 168 for an invitation, 24 for a reset'),
});
export type NewLink = z.infer<typeof NewLink>;
export const ResetRequest = z.strictObject({
  name: z.string().trim().min(1).max(254).describe('A user name or e-mail address'),
  language: Language,
});
export type ResetRequest = z.infer<typeof ResetRequest>;
export const LinkToken = z.strictObject({
  token: z.string().max(200).describe('What follows # in the link'),
});
export const LinkUse = LinkToken.extend({ password: Password });
export type LinkUse = z.infer<typeof LinkUse>;

const REFUSALS = {
  unknown: ['this link is not known', 'Check that you copied all of it, or ask for a new one.'],
  used: [
    'this link has already been used',
    'Sign in with the password that you chose, or ask for a new link.',
  ],
  revoked: [
    'this link was replaced or withdrawn',
    'Use the latest link that you received, or ask for a new one.',
  ],
  expired: ['this link has expired', 'Ask for a new one.'],
} as const;

/** One-time links with which a user sets their own password: invitations and resets. */
@Injectable()
export class LinksService {
  constructor(
    private readonly database: Database,
    private readonly audit: AuditService,
    private readonly settings: SettingsService,
    private readonly secrets: SecretBox,
  ) {}

  /** Replaces the user's earlier links. @param origin the portal's URL as the caller reached it */
  async create(
    actor: Actor,
    reference: string,
    wanted: NewLink,
    origin: string,
  ): Promise<NewAccountLinkView> {
    const portalUrl = await this.portalUrl(origin, false);
    const hasMail = (await this.settings.get('mail.smtp')) !== null;
    const instead = 'Change your password under Your account, or with `drvs user password`.';
    return administer(this.database, actor, reference, instead, async (tx, user) => {
      requireActive(user);
      if (wanted.mail && !hasMail) throw cannotMail(msg`no mail server is configured`, msg`Set mail.smtp`);
      return this.#issue(tx, actor, user, wanted, portalUrl);
    });
  }

  async #issue(
    tx: Transaction,
    actor: Actor,
    user: User,
    wanted: NewLink,
    portalUrl: string,
  ): Promise<NewAccountLinkView> {
    if (wanted.mail && user.email === null)
      throw cannotMail(msg`${user.name} has no e-mail address`, msg`Set one`);
    const [link] = await this.issueAll(tx, actor, [user], wanted, portalUrl);
    const { url: _, ...details } = link!;
    await this.audit.append(tx, actor, 'user.link', `user/${user.name}`, user.tenantId, details);
    return link!;
  }

  /**
   * The only source of links. The link of a user without an address is returned, also with `mail`. The caller locks the users, and audits.
   * @param actor ANONYMOUS for a forgotten password, whose link is mailed and replaces nothing
   */
  async issueAll(
    tx: Transaction,
    actor: Actor,
    users: readonly User[],
    {
      purpose,
      mail,
      language,
      expiresInHours = DEFAULT_HOURS[purpose],
      course,
    }: NewLink & { course?: string },
    portalUrl: string,
  ): Promise<NewAccountLinkView[]> {
    if (actor !== ANONYMOUS) {
      for (const user of users) requireMayIssue(actor, user);
      const ids = users.map(({ id }) => id);
      await credentialRepository.revokeLinksOf(tx, ...ids);
      await userRepository.stopLinkingByName(tx, ids);
    }
    const expiresAt = new Date(Date.now() + expiresInHours * HOUR_MS);
    const secrets = users.map((user) => ({ user, token: newSecret() }));
    const hashes = secrets.map(({ user, token }) => ({ hash: sha256(token), userId: user.id }));
    await credentialRepository.createLinks(tx, hashes, purpose, expiresAt);
    const links: NewAccountLinkView[] = [];
    for (const { user, token } of secrets) {
      const view = { user: user.name, purpose, expiresAt: expiresAt.toISOString() };
      // A fragment reaches no access log and no Referer header.
      const url = `${portalUrl.replace(/\/$/, '')}/set-password#${token}`;
      const mailedTo = mail ? user.email : null;
      if (mailedTo !== null) {
        const text = linkMail({ ...view, course }, url, user.displayName, language);
        await queueSecretMail(tx, this.secrets, {
          origin: purpose,
          name: user.name,
          tenantId: user.tenantId,
          userId: user.id,
          to: mailedTo,
          ...text,
        });
      }
      links.push({ ...view, url: mailedTo === null ? url : null, mailedTo });
    }
    return links;
  }

  /** The URL that links begin with. @throws DrvsError StateConflict if they are to be mailed and cannot be */
  async portalUrl(origin: string, mail: boolean): Promise<string> {
    if (mail && (await this.settings.get('mail.smtp')) === null)
      throw cannotMail(msg`no mail server is configured`, msg`Set mail.smtp`);
    return (await this.settings.get('signIn.portalUrl')) ?? origin;
  }

  async offersReset(): Promise<boolean> {
    return (await this.#resetUrl()) !== null;
  }

  /** Responds the same whether or not there is such an account. */
  async requestReset({ name, language }: ResetRequest): Promise<void> {
    const portalUrl = await this.#resetUrl();
    if (portalUrl === null)
      throw new DrvsError('StateConflict', 'password reset by mail is not set up', {
        hint: 'Ask an administrator for a reset link. It needs the settings mail.smtp and signIn.portalUrl.',
      });
    const typed = name.toLowerCase();
    const found = await this.database.unrestricted.user.findMany({
      where: { OR: [{ name: typed }, { email: typed }] },
      orderBy: { name: 'asc' },
      take: MAX_ACCOUNTS_PER_ADDRESS,
    });
    const wanted = { purpose: 'reset', mail: true, language, expiresInHours: REQUESTED_RESET_HOURS } as const;
    for (const { id } of found) {
      await this.database.system(async (tx) => {
        const user = await userRepository.lock(tx, id);
        // A password would let somebody in whom the identity provider has since shut out.
        if (user.email === null || user.oidcSubject !== null || user.accountId !== null || !isActive(user))
          return;
        const createdAt = { gt: new Date(Date.now() - HOUR_MS) };
        const recent = await tx.accountLink.count({ where: { userId: id, purpose: 'reset', createdAt } });
        if (recent < MAX_RESETS_PER_HOUR) await this.#issue(tx, ANONYMOUS, user, wanted, portalUrl);
      });
    }
  }

  /** Does not use the link up. */
  async inspect(token: string): Promise<AccountLinkView> {
    const { user, view } = await validLink(this.database.unrestricted, token);
    const [course] = await this.database.unrestricted.$queryRaw<{ name: string }[]>`
      SELECT name FROM course WHERE id IN (SELECT course_id FROM course_member WHERE user_id = ${user.id}::uuid
        UNION SELECT course_id FROM course_staff WHERE user_id = ${user.id}::uuid) ORDER BY created_at DESC LIMIT 1`;
    return { ...view, ...(course && view.purpose === 'invitation' && { course: course.name }) };
  }

  /** Sets the password and ends the user's other credentials. It opens no session, so a second factor still applies. */
  async use({ token, password }: LinkUse, address: string): Promise<AccountLinkView> {
    const { user, view } = await validLink(this.database.unrestricted, token);
    const passwordHash = await hashChosenPassword(password, user.name);
    await this.database.system(async (tx) => {
      await userRepository.lock(tx, user.id);
      await validLink(tx, token);
      await credentialRepository.useLink(tx, sha256(token));
      await userRepository.revise(tx, user.id, {
        passwordHash,
        hasOwnPassword: true,
        accountId: null,
        linksByName: false,
      });
      await userRepository.unlinkFrom(tx, user.id, user.email);
      const revokedTokens = await credentialRepository.revokeAllOf(tx, user.id);
      await this.audit.append(tx, actorOf(user), 'user.link.use', `user/${user.name}`, user.tenantId, {
        purpose: view.purpose,
        address,
        revokedTokens,
      });
    });
    return view;
  }

  /** Never taken from an anonymous request, whose Host header could name any site. */
  async #resetUrl(): Promise<string | null> {
    return (await this.settings.get('mail.smtp')) && this.settings.get('signIn.portalUrl');
  }
}

/** @throws DrvsError LinkNotValid with `details.reason`; AccountInactive */
export async function validLink(
  tx: Transaction,
  token: string,
): Promise<{ user: User; view: AccountLinkView }> {
  const link = await tx.accountLink.findUnique({ where: { hash: sha256(token) }, include: { user: true } });
  if (!link) throw refusal('unknown');
  const { user, usedAt, revokedAt, expiresAt } = link;
  if (usedAt !== null) throw refusal('used');
  requireActive(user);
  if (revokedAt !== null) throw refusal('revoked');
  if (expiresAt <= new Date()) throw refusal('expired');
  const purpose = AccountLinkView.shape.purpose.parse(link.purpose);
  return { user, view: { user: user.name, purpose, expiresAt: expiresAt.toISOString() } };
}

function refusal(reason: keyof typeof REFUSALS): DrvsError {
  const [message, hint] = REFUSALS[reason];
  return new DrvsError('LinkNotValid', message, { hint, field: 'token', details: { reason } });
}

const cannotMail = (message: Localizable, remedy: Localizable): DrvsError =>
  new DrvsError('StateConflict', message, {
    field: 'mail',
    hint: msg`${remedy}, or hand the link over yourself.`,
  });
