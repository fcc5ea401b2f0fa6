import { DrvsError } from '@drvs/contracts';
import { Injectable, Logger } from '@nestjs/common';
import { Database } from '../../platform/database/database.js';
import { SettingsService } from '../../platform/settings/settings.service.js';
import { NO_PASSWORD } from '../auth/password.js';
import { SignInService } from '../auth/sign-in.service.js';
import type { UserRow } from '../auth/user.repository.js';
import { Admissions } from './admission.service.js';
import { DirectoryWatch } from './directory-watch.js';
import { proveByLdap } from './ldap.js';
import { LDAP_ISSUER } from './ldap-accounts.js';

/** Sign-in with the campus password, wherever DRVS asks for one. */
@Injectable()
export class DirectorySignIn {
  readonly #logger = new Logger('DirectorySignIn');

  constructor(
    private readonly settings: SettingsService,
    private readonly admissions: Admissions,
    private readonly signIns: SignInService,
    private readonly database: Database,
    private readonly watch: DirectoryWatch,
  ) {
    signIns.checkElsewhere = (name, password, address, known) => this.#check(name, password, address, known);
  }

  async #check(
    name: string,
    password: string,
    address: string,
    known: UserRow | null,
  ): Promise<UserRow | null> {
    const directory = await this.settings.get('signIn.directory');
    if (directory === null) return null;
    const person = await proveByLdap(directory, name, password).catch(async (cause: Error) => {
      this.#logger.warn(`${directory.url}: ${cause.message}`);
      // A wrong local password must count as a failure, also while the directory is down.
      if (known && known.passwordHash !== NO_PASSWORD) return null;
      await this.signIns.recordFailedLogin(name, known?.tenantId ?? null, {
        address,
        reason: `directory: ${cause.message}`,
      });
      throw new DrvsError('DirectoryUnreachable', 'the campus directory cannot check passwords now', {
        hint: 'Try again later. An administrator finds the cause in the audit.',
        cause,
      });
    });
    if (person === null) return null;
    const linked = await this.database.unrestricted.user.findFirst({
      where: { oidcSubject: { in: person.subjects } },
    });
    if (linked) await this.watch.apply(linked, 'enabled');
    const subject = linked?.oidcSubject ?? person.subject;
    return this.admissions.admit({ ...person, subject }, directory, { address, by: LDAP_ISSUER });
  }
}
