import { Injectable, Logger } from '@nestjs/common';
import type { User } from '../../gen/client.js';
import { systemActor } from '../../platform/access/actor.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { Recurring } from '../../platform/background-jobs/recurring.js';
import { RecurringService } from '../../platform/background-jobs/recurring-service.js';
import { Database } from '../../platform/database/database.js';
import { SettingsService } from '../../platform/settings/settings.service.js';
import { credentialRepository } from '../auth/credential.repository.js';
import { userRepository } from '../auth/user.repository.js';
import { LDAP_ISSUER, type Standing, standingsOf } from './ldap-accounts.js';

/** The manual promises five minutes, which leaves room for one failed check. */
const CHECK_EVERY_MS = 120_000;
const MAX_NAMES_IN_AUDIT = 100;
const DIRECTORY = systemActor('(directory)');

type Linked = Pick<User, 'id' | 'oidcSubject' | 'disabled' | 'disabledByDirectory'>;

/** A user whom an administrator has disabled stays so, whatever the directory says. */
const mustChange = ({ disabled, disabledByDirectory }: Linked, standing: Standing): boolean =>
  disabled ? disabledByDirectory !== null && disabledByDirectory !== standing : standing !== 'enabled';

/** Disables the users whose entry in the directory is disabled or gone, and enables them when it is back. */
@Injectable()
export class DirectoryWatch extends RecurringService {
  readonly #logger = new Logger('DirectoryWatch');
  protected readonly rounds = new Recurring(CHECK_EVERY_MS, () => this.#checkAll(), this.#logger);
  /** The audit gets a lasting problem once. */
  #problem: string | undefined;

  constructor(
    private readonly database: Database,
    private readonly settings: SettingsService,
    private readonly audit: AuditService,
  ) {
    super();
  }

  /** Brings one user in line with the directory. Several API processes may do so at once. */
  async apply(user: Linked, standing: Standing): Promise<void> {
    if (!mustChange(user, standing)) return;
    await this.database.system(async (tx) => {
      const row = await userRepository.lock(tx, user.id);
      if (row.oidcSubject !== user.oidcSubject || !mustChange(row, standing)) return;
      const disabled = standing !== 'enabled';
      await userRepository.revise(tx, row.id, { disabled, disabledByDirectory: disabled ? standing : null });
      // An entry may only be hidden from us, so its keys and tokens are kept. They do not work while the user is disabled.
      if (standing === 'missing') await credentialRepository.endSessions(tx, { userId: row.id });
      if (standing === 'disabled') await credentialRepository.revokeAllOf(tx, row.id);
      // The person's users in other departments stay enabled, and have tokens of their own.
      for (const { id } of disabled ? await tx.user.findMany({ where: { accountId: row.id } }) : []) {
        await userRepository.lock(tx, id);
        await credentialRepository.revokeTokensOf(tx, id);
      }
      await this.audit.append(tx, DIRECTORY, 'user.change', `user/${row.name}`, row.tenantId, {
        disabled,
        entry: standing,
      });
    });
  }

  async #checkAll(): Promise<void> {
    const directory = await this.settings.get('signIn.directory');
    if (directory === null) return;
    const users = await this.database.unrestricted.user.findMany({
      where: { oidcSubject: { startsWith: `${LDAP_ISSUER}|` } },
      select: { id: true, name: true, oidcSubject: true, disabled: true, disabledByDirectory: true },
    });
    if (users.length === 0) return;
    let standings: Map<string, Standing>;
    try {
      standings = await standingsOf(
        directory,
        users.map(({ oidcSubject }) => oidcSubject!),
      );
    } catch (error) {
      return this.#report(`${directory.url} cannot be searched: ${(error as Error).message}`);
    }
    const standingOf = ({ oidcSubject }: Linked): Standing => standings.get(oidcSubject!)!;
    const enabled = users.filter(({ disabled }) => !disabled);
    const missing = enabled.filter((user) => standingOf(user) === 'missing');
    // Then it is more likely another server, or a bindDn that has lost its rights.
    const isImplausible = missing.length > enabled.length / 2;
    for (const user of users)
      if (!isImplausible || standingOf(user) !== 'missing') await this.apply(user, standingOf(user));
    if (!isImplausible) this.#problem = undefined;
    else
      await this.#report(
        `${missing.length} of ${enabled.length} users have no entry, so none of them is disabled. Check signIn.directory, or disable them by hand.`,
        missing.slice(0, MAX_NAMES_IN_AUDIT).map(({ name }) => name),
      );
  }

  async #report(reason: string, users?: string[]): Promise<void> {
    this.#logger.warn(reason);
    if (reason === this.#problem) return;
    await this.audit.record(DIRECTORY, 'directory.check.failed', 'setting/signIn.directory', null, {
      reason,
      users,
    });
    this.#problem = reason;
  }
}
