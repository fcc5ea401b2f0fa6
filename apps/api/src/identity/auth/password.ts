import { DrvsError } from '@drvs/contracts';
import { Algorithm, hash, verify } from '@node-rs/argon2';

/** OWASP's recommendation for argon2id: 19 MiB, two passes, one lane. */
const PARAMETERS = {
  algorithm: 2 satisfies Algorithm.Argon2id,
  memoryCost: 19_456,
  timeCost: 2,
  parallelism: 1,
};

export const MIN_PASSWORD_LENGTH = 10;
export const MAX_PASSWORD_LENGTH = 200;

/** Stored in place of a hash for a user who has not set a password. Nothing matches it. */
export const NO_PASSWORD = '';

export function hashPassword(password: string): Promise<string> {
  return hash(password, PARAMETERS);
}

let common: Promise<Set<string>> | null = null;

/** zxcvbn's list of leaked passwords. It is 400 kB, so it is loaded when first needed. */
async function commonPasswords(): Promise<Set<string>> {
  const { dictionary } = await import('@zxcvbn-ts/language-common');
  return new Set(dictionary['passwords-common']);
}

/**
 * For a password that somebody chose.
 * @throws DrvsError CommonPassword for a leaked one or the user's name, also with digits and punctuation appended
 */
export async function hashChosenPassword(password: string, userName: string): Promise<string> {
  common ??= commonPasswords();
  const leaked = await common;
  const typed = password.toLowerCase();
  const stem = typed.replace(/[\d\s!.*]{1,5}$/, '');
  const isGuessable = (text: string): boolean => leaked.has(text) || text === userName;
  if (isGuessable(typed) || isGuessable(stem) || /^(.{1,4})\1+$/s.test(typed)) {
    throw new DrvsError('CommonPassword', 'this password is too easy to guess', {
      field: 'password',
      hint: 'Avoid common passwords, repetition and the user name; several unrelated words work well.',
    });
  }
  return hashPassword(password);
}

let nobody: Promise<string> | null = null;

/** With a null hash (no such user) or NO_PASSWORD it takes as long as with one, and returns false. */
export async function verifyPassword(passwordHash: string | null, password: string): Promise<boolean> {
  nobody ??= hashPassword('no such user');
  const matches = await verify(passwordHash || (await nobody), password);
  return Boolean(passwordHash) && matches;
}
