import { randomBytes } from 'node:crypto';
import { DrvsError, type RecoveryCodesView, type TotpSetupView } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import type { User } from '../../gen/client.js';
import type { Actor } from '../../platform/access/actor.js';
import { newPassword } from '../../platform/access/secrets.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { SecretBox } from '../../platform/config/secret-box.js';
import { Database, type Transaction } from '../../platform/database/database.js';
import { actorOf } from '../auth/actors.js';
import { credentialRepository } from '../auth/credential.repository.js';
import { recoveryCodeHash, SecondFactor, totpContext } from '../auth/second-factor.js';
import { SignInService } from '../auth/sign-in.service.js';
import { findUser, hasTotp, NO_TOTP, userRepository } from '../auth/user.repository.js';
import { administer } from '../users/other-user.js';

/** 160 bits, as RFC 4226 recommends. */
const SECRET_BYTES = 20;
const RECOVERY_CODES = 10;

interface NameAndPassword {
  name: string;
  password: string;
}

/**
 * Turns the second factor on and off. Setting it up takes the password and no session: an administrator who must have a
 * second factor gets no session without one.
 */
@Injectable()
export class TotpService {
  constructor(
    private readonly database: Database,
    private readonly audit: AuditService,
    private readonly secrets: SecretBox,
    private readonly signIns: SignInService,
    private readonly factor: SecondFactor,
  ) {}

  /** A new secret, which has no effect until `enable` confirms it. */
  async setUp({ name, password }: NameAndPassword, address: string): Promise<TotpSetupView> {
    const user = await this.signIns.checkPassword(name, password, address);
    const totpSecret = this.secrets.seal(randomBytes(SECRET_BYTES), totpContext(user.id));
    await this.database.system(async (tx) => {
      requireOff(await userRepository.lock(tx, user.id));
      await userRepository.setTotp(tx, user.id, { totpSecret });
    });
    return this.factor.describe({ ...user, totpSecret });
  }

  async enable(
    { name, password, code }: NameAndPassword & { code: string },
    address: string,
  ): Promise<RecoveryCodesView> {
    const user = await this.signIns.checkPassword(name, password, address);
    requireOff(user);
    if (user.totpSecret === null)
      throw new DrvsError('StateConflict', 'there is no secret to confirm', {
        hint: 'Start the setup again.',
      });
    return this.#newRecoveryCodes(user, code, 'user.totp.enable');
  }

  /** The earlier ones stop working. */
  async renewRecoveryCodes(actor: Actor, code: string): Promise<RecoveryCodesView> {
    return this.#newRecoveryCodes(await this.#own(actor), code, 'user.totp.recovery-codes');
  }

  async disable(actor: Actor, code: string): Promise<void> {
    const user = await this.#own(actor);
    await this.factor.spend(user, code, (tx) => this.#turnOff(tx, actor, user));
  }

  /** For a user who has lost the device and the recovery codes. The device may be signed in, so the sessions end. */
  reset(actor: Actor, reference: string): Promise<void> {
    const instead = "Use `drvs totp disable` with a code, or `drvs user recover` on the API's host.";
    return administer(this.database, actor, reference, instead, async (tx, user) => {
      await this.#turnOff(tx, actor, user);
      await credentialRepository.endSessions(tx, { userId: user.id });
    });
  }

  async #turnOff(tx: Transaction, actor: Actor, user: User): Promise<void> {
    await userRepository.setTotp(tx, user.id, NO_TOTP);
    await this.audit.append(tx, actor, 'user.totp.disable', `user/${user.name}`, user.tenantId, {});
  }

  async #newRecoveryCodes(user: User, code: string, action: string): Promise<RecoveryCodesView> {
    const recoveryCodes = Array.from({ length: RECOVERY_CODES }, newPassword);
    await this.factor.spend(user, code, async (tx) => {
      await userRepository.setTotp(tx, user.id, { recoveryCodes: recoveryCodes.map(recoveryCodeHash) });
      await this.audit.append(tx, actorOf(user), action, `user/${user.name}`, user.tenantId, {});
    });
    return { recoveryCodes };
  }

  async #own({ userId, tokenId }: Actor): Promise<User> {
    if (userId === null || tokenId !== null)
      throw new DrvsError('NotAllowed', 'an API token cannot change two-factor authentication', {
        hint: 'Sign in with your password: `drvs login`.',
      });
    const user = await findUser(this.database.unrestricted, userId);
    if (hasTotp(user)) return user;
    throw new DrvsError('StateConflict', 'two-factor authentication is off', {
      hint: 'Turn it on under Your account, or with `drvs totp enable`.',
    });
  }
}

function requireOff(user: User): void {
  if (!hasTotp(user)) return;
  throw new DrvsError('StateConflict', 'two-factor authentication is already on', {
    hint: 'To move it to another device, turn it off first.',
  });
}
