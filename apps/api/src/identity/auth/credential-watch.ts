import { DrvsError } from '@drvs/contracts';
import { Injectable, Logger } from '@nestjs/common';
import type { Authenticated } from '../../platform/access/actor.js';
import { Recurring } from '../../platform/jobs/recurring.js';
import { RecurringService } from '../../platform/jobs/recurring-service.js';
import { AuthService, type Credentials } from './auth.service.js';

const CHECK_EVERY_MS = 500;
/** A WebSocket closes with this code when its credential is no longer valid. */
export const SESSION_ENDED_CODE = 4401;

interface Watched {
  readonly credentials: Credentials;
  readonly admitted: Authenticated;
  readonly end: () => void;
  readonly sinceMs: number;
}

/**
 * Ends responses, uploads, subscriptions and consoles whose credential was revoked, expired or changed its rights.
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

  constructor(private readonly auth: AuthService) {
    super();
  }

  /** Calls `end` at every check that finds the credential invalid. @returns a function that stops watching */
  watch(credentials: Credentials, admitted: Authenticated, end: () => void): () => void {
    const watched = { credentials, admitted, end, sinceMs: performance.now() };
    this.#watched.add(watched);
    return () => void this.#watched.delete(watched);
  }

  async #checkAll(): Promise<void> {
    const due = [...this.#watched].filter(({ sinceMs }) => performance.now() - sinceMs >= CHECK_EVERY_MS);
    const groups = Map.groupBy(due, ({ admitted }) => admitted.sessionHash ?? admitted.actor.tokenId);
    await Promise.all([...groups.values()].map((group) => this.#check(group)));
  }

  async #check(group: Watched[]): Promise<void> {
    const now = await this.auth.authenticate(group[0]!.credentials).catch((error: unknown) => {
      // An unreachable database revokes nothing.
      if (DrvsError.from(error).code !== 'NotAuthenticated') throw error;
      return null;
    });
    for (const watched of group) {
      if (this.#watched.has(watched) && !(now && hasSameRights(watched.admitted, now))) watched.end();
    }
  }
}

function hasSameRights(before: Authenticated, now: Authenticated): boolean {
  return (
    before.actor.role === now.actor.role &&
    before.actor.tenantId === now.actor.tenantId &&
    (before.viewUntil === null) === (now.viewUntil === null)
  );
}
