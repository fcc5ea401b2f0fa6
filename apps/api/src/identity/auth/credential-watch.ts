import { DrvsError } from '@drvs/contracts';
import { Injectable, Logger } from '@nestjs/common';
import type { Actor, Authenticated } from '../../platform/access/actor.js';
import { Recurring } from '../../platform/background-jobs/recurring.js';
import { RecurringService } from '../../platform/background-jobs/recurring-service.js';
import { Database } from '../../platform/database/database.js';
import { withLostAccess } from '../../platform/grants/drvm-access.js';
import { siteAccountChanged, withFormerSiteAccount } from '../../platform/grants/site-identity.js';
import { AuthService, type Credentials } from './auth.service.js';

const CHECK_EVERY_MS = 500;
/** Checking a credential's access to DRVMs takes a query of its own, so beyond this many the credentials take turns. */
const MAX_ACCESS_CHECKS_PER_ROUND = 50;
/** A WebSocket closes with this code when its credential is no longer valid. */
export const SESSION_ENDED_CODE = 4401;
/** And with this one when its user has lost access to the DRVM. */
export const ACCESS_WITHDRAWN_CODE = 4403;

interface Watched {
  readonly credentials: Credentials;
  readonly admitted: Authenticated;
  readonly end: (reason: DrvsError) => void;
  readonly sinceMs: number;
  accessCheckedAtMs: number;
}

/**
 * Ends responses, uploads, subscriptions and consoles whose credential was revoked, expired or changed its rights,
 * and those that use a DRVM to which the access was withdrawn, or a site account that their user no longer has.
 * It polls the database, so a revocation through another API process counts too; AuthService batches the lookups.
 */
@Injectable()
export class CredentialWatch extends RecurringService {
  readonly #logger = new Logger('CredentialWatch');
  readonly #watched = new Set<Watched>();
  protected readonly rounds = new Recurring(
    CHECK_EVERY_MS,
    () => this.#checkAll(),
    ({ message }) => this.#logger.warn(`open streams could not be checked: ${message}`),
  );

  constructor(
    private readonly auth: AuthService,
    private readonly database: Database,
  ) {
    super();
  }

  /** Calls `end` at every check that finds the credential invalid. @returns a function that stops watching */
  watch(credentials: Credentials, admitted: Authenticated, end: (reason: DrvsError) => void): () => void {
    const sinceMs = performance.now();
    const watched = { credentials, admitted, end, sinceMs, accessCheckedAtMs: sinceMs };
    this.#watched.add(watched);
    return () => void this.#watched.delete(watched);
  }

  /** Checks what was admitted as this actor without waiting for the next round. */
  async checkNow(actor: Actor): Promise<void> {
    const group = [...this.#watched].filter(({ admitted }) => admitted.actor === actor);
    if (group.length > 0) await this.#check(group, new Set(), true);
  }

  async #checkAll(): Promise<void> {
    const due = [...this.#watched].filter(({ sinceMs }) => performance.now() - sinceMs >= CHECK_EVERY_MS);
    due.sort((a, b) => a.accessCheckedAtMs - b.accessCheckedAtMs);
    const groups = Map.groupBy(
      due,
      ({ admitted, credentials }) => credentials.other?.key ?? admitted.sessionHash ?? admitted.actor.tokenId,
    );
    const remapped = await withFormerSiteAccount(
      this.database,
      due.map(({ admitted }) => admitted.actor),
    );
    await Promise.all(
      [...groups.values()].map((group, turn) =>
        this.#check(group, remapped, turn < MAX_ACCESS_CHECKS_PER_ROUND),
      ),
    );
  }

  async #check(group: Watched[], remapped: ReadonlySet<Actor>, checksAccess: boolean): Promise<void> {
    const checked = checksAccess ? group : [];
    for (const watched of checked) watched.accessCheckedAtMs = performance.now();
    // Access is read first: an account that is deleted between the two reads has lost both, and the
    // credential is the cause to report.
    const lost = await withLostAccess(
      this.database,
      checked.map(({ admitted }) => admitted.actor),
    );
    const now = await this.auth.authenticate(group[0]!.credentials).catch((error: unknown) => {
      // An unreachable database revokes nothing.
      if (DrvsError.from(error).code !== 'NotAuthenticated') throw error;
      return null;
    });
    const valid = group.filter(({ admitted }) => now && hasSameRights(admitted, now));
    for (const watched of group) {
      if (!valid.includes(watched))
        this.#end(watched, new DrvsError('NotAuthenticated', 'the session has ended'));
    }
    for (const watched of valid) {
      if (lost.has(watched.admitted.actor)) this.#end(watched, accessWithdrawn());
      else if (remapped.has(watched.admitted.actor)) this.#end(watched, siteAccountChanged());
    }
  }

  #end(watched: Watched, reason: DrvsError): void {
    if (this.#watched.has(watched)) watched.end(reason);
  }
}

const accessWithdrawn = (): DrvsError =>
  new DrvsError('NotAllowed', 'your access to the DRVM was withdrawn', {
    hint: 'Ask its owner or an administrator of the department.',
  });

function hasSameRights(before: Authenticated, now: Authenticated): boolean {
  return (
    before.actor.role === now.actor.role &&
    before.actor.tenantId === now.actor.tenantId &&
    before.actor.viewedUserId === now.actor.viewedUserId &&
    (before.viewUntil === null) === (now.viewUntil === null)
  );
}
