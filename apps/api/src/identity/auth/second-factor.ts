import { DrvsError, type TotpSetupView } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import type { TOTP } from 'otpauth';
import type { User } from '../../gen/client.js';
import { sha256 } from '../../platform/access/secrets.js';
import { SecretBox } from '../../platform/config/secret-box.js';
import { Database, type Transaction } from '../../platform/database/database.js';
import { LoginThrottle } from './login-throttle.js';
import { userRepository } from './user.repository.js';

export const totpContext = (userId: string): string => `totp/${userId}`;

/** People type codes with spaces, dashes and capitals. */
const normalized = (code: string): string => code.toLowerCase().replace(/[\s-]/g, '');
export const recoveryCodeHash = (code: string): string => sha256(normalized(code));

/** Checks one-time codes (RFC 6238: SHA-1, six digits, 30 s) and recovery codes. Each is accepted once. */
@Injectable()
export class SecondFactor {
  readonly #throttle = new LoginThrottle();

  constructor(
    private readonly database: Database,
    private readonly secrets: SecretBox,
  ) {}

  async describe(user: User): Promise<TotpSetupView> {
    const totp = await this.#totpOf(user);
    return { secret: totp.secret.base32, uri: totp.toString() };
  }

  /**
   * Uses the code up, and runs `then` in the same transaction. The first accepted code turns the second factor on.
   * @throws DrvsError CodeRejected, TooManyRequests
   */
  async spend(user: User, code: string, then?: (tx: Transaction) => Promise<void>): Promise<void> {
    // Counted per account, from any address: only somebody with the password or a session gets here.
    const isRight = await this.#throttle.attempt(sha256(user.passwordHash), user.id, () =>
      this.database.system(async (tx) => {
        if (!(await this.#spend(tx, await userRepository.lock(tx, user.id), code))) return false;
        await then?.(tx);
        return true;
      }),
    );
    if (isRight) return;
    throw new DrvsError('CodeRejected', 'the code is wrong or was already used', {
      field: 'code',
      hint: "Wait for the next code and check your device's clock, or use a recovery code.",
    });
  }

  async #spend(tx: Transaction, user: User, code: string): Promise<boolean> {
    const recoveryCodes = user.recoveryCodes.filter((hash) => hash !== recoveryCodeHash(code));
    if (recoveryCodes.length < user.recoveryCodes.length) {
      await userRepository.setTotp(tx, user.id, { recoveryCodes });
      return true;
    }
    const token = normalized(code);
    if (user.totpSecret === null || !/^\d{6}$/.test(token)) return false;
    const totp = await this.#totpOf(user);
    const timestamp = Date.now();
    const drift = totp.validate({ token, timestamp, window: 1 });
    if (drift === null) return false;
    const totpStep = totp.counter({ timestamp }) + drift;
    if (totpStep <= (user.totpStep ?? 0)) return false;
    await userRepository.setTotp(tx, user.id, { totpStep });
    return true;
  }

  async #totpOf({ id, name, totpSecret }: User): Promise<TOTP> {
    const { Secret, TOTP } = await import('otpauth');
    const secret = Secret.fromHex(this.secrets.open(totpSecret!, totpContext(id)).toString('hex'));
    return new TOTP({ issuer: 'DRVS', label: name, secret });
  }
}
