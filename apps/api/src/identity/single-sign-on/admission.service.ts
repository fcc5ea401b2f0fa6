import { DrvsError } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { systemActor } from '../../platform/access/actor.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { Database } from '../../platform/database/database.js';
import type { Directory } from '../../platform/settings/settings.js';
import { SignInService } from '../auth/sign-in.service.js';
import type { UserRow } from '../auth/user.repository.js';
import type { ProvenPerson } from './claims.js';
import { knownPerson, unmapFormerHolders, withSiteAccount } from './known-person.js';

const PROVIDER = systemActor('(identity provider)');

type Rules = Pick<Directory, 'newcomersTo' | 'groups'> & { givesSiteAccounts?: boolean };

/** Turns a person whom the identity provider or the directory has proven into a user. */
@Injectable()
export class Admissions {
  constructor(
    private readonly database: Database,
    private readonly signIns: SignInService,
    private readonly audit: AuditService,
  ) {}

  /** @param source where the sign-in came from, for the audit. @throws DrvsError NotAllowed */
  async admit(person: ProvenPerson, rules: Rules, source: { address: string; by: string }): Promise<UserRow> {
    if (rules.givesSiteAccounts) await this.#unmapFormerHolders(person);
    try {
      return await this.#admit(person, rules);
    } catch (error) {
      if (error instanceof DrvsError)
        await this.signIns.recordFailedLogin(person.name, null, {
          ...source,
          subject: person.subject,
          reason: error.message,
        });
      throw error;
    }
  }

  /** Commits by itself, because the name has passed on even if its new holder is refused. */
  #unmapFormerHolders(person: ProvenPerson): Promise<void> {
    return this.database.system(async (tx) => {
      for (const { name, tenantId } of await unmapFormerHolders(tx, person))
        await this.audit.append(tx, PROVIDER, 'user.change', `user/${name}`, tenantId, { siteAccount: null });
    });
  }

  async #admit(person: ProvenPerson, { newcomersTo, groups, givesSiteAccounts }: Rules): Promise<UserRow> {
    const { user, refusal } = await this.database.system(async (tx) => {
      const known = await knownPerson(tx, person, newcomersTo, groups);
      const admission = givesSiteAccounts ? await withSiteAccount(tx, known, person) : known;
      const { name, role, tenantId } = admission.user;
      const { changes } = admission;
      if (changes.length > 0) {
        const action = changes.includes('create') ? 'user.create' : 'user.change';
        await this.audit.append(tx, PROVIDER, action, `user/${name}`, tenantId, {
          role,
          changes,
          subject: person.subject,
        });
      }
      return admission;
    });
    if (refusal) throw refusal;
    return user;
  }
}
