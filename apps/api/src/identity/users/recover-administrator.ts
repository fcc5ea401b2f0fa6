import { DrvsError, msg } from '@drvs/contracts';
import { newPassword } from '../../platform/access/secrets.js';
import type { Config } from '../../platform/config/config.js';
import { Database, type Transaction } from '../../platform/database/database.js';
import { credentialRepository } from '../auth/credential.repository.js';
import { hashPassword } from '../auth/password.js';
import { NO_TOTP, userRepository } from '../auth/user.repository.js';
import { UserName } from './user-input.js';

/**
 * Gives a supra-administrator a new password and removes whatever else keeps them out, or creates one. It runs outside the
 * API, whether or not that is up: access to the database is the proof.
 */
export async function recoverAdministrator(
  config: Config,
  name: string,
  isNew: boolean,
): Promise<{ name: string; password: string }> {
  const password = newPassword();
  const passwordHash = await hashPassword(password);
  const database = new Database(config);
  try {
    await database.system(async (tx) => {
      await (isNew ? create : restore)(tx, name, passwordHash);
      await tx.$executeRaw`SELECT audit_append('system', 'user.recover', ${`user/${name}`}, NULL::uuid, ${JSON.stringify({ created: isNew })}::jsonb)`;
    });
  } finally {
    await database.onApplicationShutdown();
  }
  return { name, password };
}

async function create(tx: Transaction, name: string, passwordHash: string): Promise<void> {
  const fault = UserName.safeParse(name).error?.issues[0];
  if (fault) throw new DrvsError('InvalidInput', fault.message, { field: 'name' });
  if (await tx.user.findUnique({ where: { name } }))
    throw new DrvsError('AlreadyExists', msg`the user name ${name} is taken`, {
      hint: 'Choose another name, or omit --create.',
    });
  await userRepository.create(tx, { name, role: 'supra-admin', passwordHash });
}

async function restore(tx: Transaction, name: string, passwordHash: string): Promise<void> {
  const all = await tx.user.findMany({ where: { role: 'supra-admin' }, orderBy: { name: 'asc' } });
  const user = all.find((each) => each.name === name);
  if (!user)
    throw new DrvsError('NotFound', msg`there is no supra-administrator ${name}`, {
      hint: msg`There are: ${all.map((each) => each.name).join(', ') || msg`none`}. --create adds a new one.`,
    });
  await userRepository.lock(tx, user.id);
  await userRepository.revise(tx, user.id, {
    passwordHash,
    disabled: false,
    isHeld: false,
    expiresAt: null,
    roleFromProvider: false,
    ...NO_TOTP,
  });
  await credentialRepository.revokeAllOf(tx, user.id);
}
