import { createHmac } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { DrvsError, msg } from '@drvs/contracts';
import { Inject, Injectable } from '@nestjs/common';
import type { User } from '../../gen/client.js';
import type { Actor } from '../../platform/access/actor.js';
import { sameSecret } from '../../platform/access/secrets.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { CONFIG, type Config } from '../../platform/config/config.js';
import { LoginThrottle } from '../auth/login-throttle.js';
import { verifyPassword } from '../auth/password.js';

/** A stolen token or a browser left open must not be enough to take over the account that it belongs to. */
@Injectable()
export class AccountProof {
  readonly #throttle = new LoginThrottle();

  constructor(
    private readonly audit: AuditService,
    @Inject(CONFIG) private readonly config: Config,
  ) {}

  /** @throws DrvsError NotAllowed without the current password or a recovery code; TooManyRequests */
  async require(
    actor: Actor,
    user: User,
    { currentPassword, recoveryCode }: { currentPassword?: string; recoveryCode?: string },
  ): Promise<void> {
    if (recoveryCode !== undefined && sameSecret(recoveryCode, await this.#recoveryCode(user))) return;
    if (currentPassword !== undefined) {
      // Not counted per token: a token can create more of them.
      const source = `${user.id}/${actor.tokenId === null ? 'session' : 'token'}`;
      const verify = (): Promise<boolean> => verifyPassword(user.passwordHash, currentPassword);
      if (await this.#throttle.attempt(user.passwordHash, source, verify)) return;
    }
    if (currentPassword !== undefined || recoveryCode !== undefined) {
      await this.audit.record(actor, 'user.change.failed', `user/${user.name}`, user.tenantId, {
        reason: currentPassword === undefined ? 'wrong recovery code' : 'wrong password',
      });
    }
    throw new DrvsError('NotAllowed', 'the current password is missing or wrong', {
      field: 'currentPassword',
      hint: msg`If it is forgotten, ask another administrator, or run \`drvs user password ${user.name} --secret-file FILE\` with the API's secret file.`,
    });
  }

  /** Proves access to the API's secret file. Valid once: the change increments the generation. */
  async #recoveryCode({ id, generation }: User): Promise<string> {
    const secret = await readFile(this.config.secretFile);
    return createHmac('sha256', secret).update(`password-recovery/${id}/${generation}`).digest('hex');
  }
}
