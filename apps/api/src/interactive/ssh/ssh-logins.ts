import { DrvsError, msg } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { type Credential } from '../../gateway/protocol.js';
import type { SshKey, User } from '../../gen/client.js';
import { isActive } from '../../identity/auth/account-state.js';
import { ANONYMOUS, actorOf } from '../../identity/auth/actors.js';
import { AuthService } from '../../identity/auth/auth.service.js';
import { credentialRepository } from '../../identity/auth/credential.repository.js';
import { CredentialWatch } from '../../identity/auth/credential-watch.js';
import { usersOfAccount } from '../../identity/departments/departments.service.js';
import type { Actor, Authenticated } from '../../platform/access/actor.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { BatchLoader } from '../../platform/database/batch-loader.js';
import { Database } from '../../platform/database/database.js';
import { admittedDepartmentOf } from '../../platform/grants/drvm-access.js';
import { TokenBuckets } from '../../platform/rate-limits/token-buckets.js';
import { type DrvmUse, DrvmUses } from '../streams/drvm-use.js';

/** Of one person, in each API process. A loop over files with scp must pass. */
const LOGIN_RATE = { perSecond: 5, burst: 200 };
const MAX_CONNECTIONS_PER_PERSON = 32;

type KeyCredential = Extract<Credential, { kind: 'key' }>;
type KeyOfUser = SshKey & { user: User };

/** The key names the person, and the login name names the DRVM. */
@Injectable()
export class SshLogins {
  readonly #rates = new TokenBuckets();
  readonly #open = new Set<{ userId: string }>();
  /** By fingerprint. CredentialWatch looks up the keys of all open connections twice a second. */
  readonly #keys = new BatchLoader<null, KeyOfUser>(async (_, fingerprints) => {
    const keys = await this.database.unrestricted.sshKey.findMany({
      where: { fingerprint: { in: [...fingerprints] } },
      include: { user: true },
    });
    return new Map(keys.map((key) => [key.fingerprint, key]));
  });

  constructor(
    private readonly database: Database,
    private readonly auth: AuthService,
    private readonly credentials: CredentialWatch,
    private readonly uses: DrvmUses,
    private readonly audit: AuditService,
  ) {}

  /** `end` is aborted when the key, the account or the access goes. @throws DrvsError why the person cannot use the DRVM */
  async admit(
    { keyId, drvm: reference, address }: KeyCredential,
    end: AbortController,
    isResumed = false,
  ): Promise<DrvmUse> {
    const key = await this.findKey({ id: keyId });
    if (key === null) throw new DrvsError('NotAuthenticated', 'the session has ended');
    const { userId, fingerprint, user } = key;
    if (!isResumed) this.#requireRoom(userId);
    this.#count(userId, end.signal);
    const use = await this.#findDrvm(userId, reference).catch(async (error: unknown) => {
      const details = { address, fingerprint, reason: DrvsError.from(error).code };
      await this.audit.record(actorOf(user), 'ssh.login.failed', `user/${user.name}`, user.tenantId, details);
      throw error;
    });
    const { actor, row } = use;
    if (!isResumed)
      await this.database.system(async (tx) => {
        await credentialRepository.markSshKeyUsed(tx, key.id);
        await this.audit.append(tx, actor, 'ssh.login', `drvm/${row.name}`, row.tenantId, {
          address,
          fingerprint,
        });
      });
    const other = { key: `${key.id}/${actor.userId}`, authenticate: () => this.#recheck(key, actor.userId!) };
    end.signal.throwIfAborted();
    end.signal.addEventListener(
      'abort',
      this.credentials.watch({ other }, byKey(actor), (reason) => end.abort(reason)),
    );
    return use;
  }

  recordFailure(address: string): Promise<void> {
    return this.audit.record(ANONYMOUS, 'ssh.login.failed', 'ssh', null, { address, reason: 'no known key' });
  }

  #requireRoom(userId: string): void {
    const hint = 'Close some, or share one with `ControlMaster auto` in ~/.ssh/config.';
    if (this.#rates.peek(userId, LOGIN_RATE).remaining < 1)
      throw new DrvsError(
        'TooManyRequests',
        msg`you open more than ${LOGIN_RATE.perSecond} SSH connections a second`,
        { hint },
      );
    this.#rates.take(userId, LOGIN_RATE);
    if ([...this.#open].filter((each) => each.userId === userId).length >= MAX_CONNECTIONS_PER_PERSON)
      throw new DrvsError(
        'TooManyRequests',
        msg`you have ${MAX_CONNECTIONS_PER_PERSON} SSH connections already`,
        { hint },
      );
  }

  #count(userId: string, signal: AbortSignal): void {
    signal.throwIfAborted();
    const connection = { userId };
    this.#open.add(connection);
    signal.addEventListener('abort', () => this.#open.delete(connection));
  }

  /** In all of the person's departments. */
  async #findDrvm(accountId: string, reference: string): Promise<DrvmUse> {
    if (!/^[!-~]{1,200}$/.test(reference))
      throw new DrvsError('InvalidInput', 'the login name must be the name of a DRVM');
    const users = await usersOfAccount(this.database.unrestricted, accountId);
    const outcomes = await Promise.allSettled(users.map((user) => this.uses.open(actorOf(user), reference)));
    const found = outcomes.flatMap((outcome) => (outcome.status === 'fulfilled' ? [outcome.value] : []));
    // A DRVM of one of the person's own departments goes before one to which they are admitted.
    const own = found.filter(({ actor, row }) => !admittedDepartmentOf(actor, row));
    const [link, ...others] = own.length > 0 ? own : found;
    if (link && others.every(({ row }) => row.id === link.row.id)) return link;
    if (link)
      throw new DrvsError('InvalidInput', msg`several departments have a DRVM named ${reference}`, {
        hint: msg`Name it with its department, for instance ${link.row.tenant.name}~${link.row.name}.`,
      });
    const errors = outcomes.map((outcome) => DrvsError.from((outcome as PromiseRejectedResult).reason));
    throw (
      errors.find(({ code }) => code !== 'NotFound') ??
      new DrvsError('NotFound', msg`there is no DRVM ${reference}`, {
        hint: 'The login name is the name of a DRVM: ssh DRVM@HOST.',
      })
    );
  }

  /** Null unless its account is active. */
  async findKey(where: { id: string } | { fingerprint: string }): Promise<KeyOfUser | null> {
    const key = await ('id' in where
      ? this.database.unrestricted.sshKey.findUnique({ where, include: { user: true } })
      : this.#keys.load('', null, where.fingerprint));
    return key?.user && !key.isHeld && isActive(key.user) ? key : null;
  }

  async #recheck({ id, fingerprint, userId }: KeyOfUser, actingUserId: string): Promise<Authenticated> {
    const key = await this.findKey({ fingerprint });
    const actor =
      key?.id === id &&
      (actingUserId === userId ? actorOf(key.user) : await this.auth.linkedActor(userId, actingUserId));
    if (actor) return byKey(actor);
    throw new DrvsError('NotAuthenticated', 'the session has ended');
  }
}

const byKey = (actor: Actor): Authenticated => ({
  actor,
  csrfToken: null,
  sessionHash: null,
  viewUntil: null,
  viewed: null,
});
