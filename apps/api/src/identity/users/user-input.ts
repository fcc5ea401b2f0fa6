import { AccountName, ROLES } from '@drvs/contracts';
import { z } from 'zod';
import { EndTime } from '../../platform/http/instant.js';
import { MAX_PASSWORD_LENGTH, MIN_PASSWORD_LENGTH } from '../auth/password.js';

export const Password = z.string().min(MIN_PASSWORD_LENGTH).max(MAX_PASSWORD_LENGTH);
const USER_NAME = /^[a-z0-9]([a-z0-9._+-]{0,61}[a-z0-9])?(@[a-z0-9]([a-z0-9.-]*[a-z0-9])?)?$/;
const USER_NAME_RULE =
  '1 to 63 of the characters a-z, 0-9, ., _, + and -, and may end in @domain (100 in all)';
/** Not a `pattern` in OpenAPI: clients that were generated from one would refuse the names that a later version allows. */
export const UserName = z
  .string()
  .refine((name) => name.length <= 100 && USER_NAME.test(name), `a user name has ${USER_NAME_RULE}`)
  .describe(`Has ${USER_NAME_RULE}`);
export const DisplayName = z
  .string()
  .trim()
  .min(1)
  .max(200)
  .refine((text) => text.isWellFormed() && !/\p{Cc}/u.test(text), 'a display name is one line of text');
export const Email = z
  .email({ pattern: z.regexes.html5Email, error: 'expected an e-mail address, such as ana@example.org' })
  .max(254)
  .toLowerCase();

const profile = {
  displayName: DisplayName.nullable().optional(),
  email: Email.nullable().optional(),
  expiresAt: EndTime.nullable()
    .optional()
    .describe("When the account's sessions and tokens end and it can no longer sign in; null: never"),
};

const restricted = z
  .boolean()
  .optional()
  .describe('A restricted member reaches only what they own or are given, not the DRVMs without an owner');

export const NewUser = z.strictObject({
  name: UserName,
  /** By name or id; without it the actor's own. */
  tenant: z.string().max(100).nullable().optional(),
  role: z.enum(ROLES),
  /** Without it a random one is made, and returned once. */
  password: Password.optional(),
  withoutPassword: z
    .boolean()
    .optional()
    .describe('Generate no password, for a user who is invited or uses single sign-on'),
  restricted,
  ...profile,
});
export type NewUser = z.infer<typeof NewUser>;

export const UserChange = z.strictObject({
  role: z.enum(ROLES).optional(),
  tenant: z.string().max(100).nullable().optional(),
  password: Password.optional(),
  ...profile,
  restricted,
  disabled: z.boolean().optional().describe("Disabling ends the user's sessions and tokens"),
  oidcSubject: z
    .string()
    .max(1_000)
    .refine((text) => /^(https?:\/\/[^|]+|ldap)\|./.test(text), 'expected ISSUER|SUB')
    .nullable()
    .optional()
    .describe(
      'Links the user to an identity at the identity provider, as ISSUER|SUB, or in the directory, as ldap|UUID; null unlinks',
    ),
  linksByName: z
    .boolean()
    .optional()
    .describe(
      "Lets the next sign-in under this member's name, by LDAP or single sign-on, link that identity",
    ),
  siteAccount: AccountName.nullable()
    .optional()
    .describe("The user's login name in DRVMs with the site's accounts. Only a supra-administrator sets it"),
  currentPassword: z
    .string()
    .max(MAX_PASSWORD_LENGTH)
    .optional()
    .describe('Required to set your own password, e-mail address, oidcSubject or linksByName'),
  recoveryCode: z
    .string()
    .max(64)
    .optional()
    .describe('Replaces a forgotten currentPassword; `drvs user password --secret-file` computes it.'),
  keepTokens: z
    .boolean()
    .optional()
    .describe("A new password or a changed oidcSubject revokes the user's tokens unless this is true."),
  removeSshKeys: z
    .boolean()
    .optional()
    .describe(
      'Remove your SSH keys when you change your own password. A reset removes them unless keepTokens is true.',
    ),
});
export type UserChange = z.infer<typeof UserChange>;
