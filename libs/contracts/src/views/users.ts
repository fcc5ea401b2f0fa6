import { z } from 'zod';
import { Timestamp } from './common.js';
import { ROLES, SHARE_ACCESS } from './enumerations.js';

export const UserView = z.object({
  id: z.string(),
  name: z.string(),
  tenant: z.string().nullable(),
  role: z.enum(ROLES),
  displayName: z.string().nullable(),
  email: z.string().nullable(),
  state: z.enum(['active', 'disabled', 'expired']),
  expiresAt: Timestamp.nullable(),
  restricted: z.boolean().describe('Whether this member reaches only what they own or are given'),
  needsRestriction: z
    .boolean()
    .describe('Whether a course created this account unrestricted, and no administrator has decided on it'),
  hasTotp: z.boolean().describe('Whether signing in with the password also takes a one-time code'),
  oidcSubject: z.string().nullable().describe('The linked identity at the identity provider, as ISSUER|SUB'),
  linksByName: z
    .boolean()
    .describe('Whether the next sign-in under this name, by LDAP or single sign-on, links that identity'),
  siteAccount: z.string().nullable().describe("The user's login name in DRVMs with the site's accounts"),
  createdAt: Timestamp,
  generation: z.int(),
  password: z.string().optional().describe('A generated password; only in the response to the creation'),
});
export type UserView = z.infer<typeof UserView>;

export const RestrictionView = z.object({
  users: z
    .array(z.string())
    .describe('The names of the accounts that were restricted, or in a dry run would be'),
});
export type RestrictionView = z.infer<typeof RestrictionView>;

export const ViewerView = z.object({
  id: z.string(),
  name: z.string(),
  role: z.enum(ROLES),
  tenant: z.string().nullable(),
  viewUntil: Timestamp.nullable().describe(
    'When the read-only view as another user or tenant ends; null outside such a view',
  ),
  viewed: z.string().nullable().describe('The user whose view this is; null for the view of a tenant'),
  csrfToken: z.string().optional(),
});
export type ViewerView = z.infer<typeof ViewerView>;

export const LoginView = z.object({ user: ViewerView, csrfToken: z.string() });
export type LoginView = z.infer<typeof LoginView>;

export const SessionView = z.object({
  id: z.string(),
  isCurrent: z.boolean().describe('Whether it is the session of this request'),
  method: z.enum(['password', 'totp', 'oidc']).describe('How the user signed in'),
  address: z.string().nullable(),
  userAgent: z.string().nullable(),
  createdAt: Timestamp,
  lastUsedAt: Timestamp,
  expiresAt: Timestamp.describe('When it ends at the latest, however much it is used'),
});
export type SessionView = z.infer<typeof SessionView>;

export const AccountLinkView = z.object({
  user: z.string(),
  purpose: z.enum(['invitation', 'reset']),
  course: z.string().optional().describe('The latest course of an invited person'),
  expiresAt: Timestamp,
});
export type AccountLinkView = z.infer<typeof AccountLinkView>;

export const NewAccountLinkView = AccountLinkView.extend({
  url: z.string().nullable().describe('Shown only once; null when it was mailed'),
  mailedTo: z.string().nullable(),
});
export type NewAccountLinkView = z.infer<typeof NewAccountLinkView>;

export const TotpSetupView = z.object({
  secret: z.string().describe('In base32, to type into an authenticator app'),
  uri: z.string().describe('The otpauth:// URI, for a QR code'),
});
export type TotpSetupView = z.infer<typeof TotpSetupView>;

export const RecoveryCodesView = z.object({
  recoveryCodes: z.array(z.string()).describe('Each replaces a one-time code once; shown only once'),
});
export type RecoveryCodesView = z.infer<typeof RecoveryCodesView>;

export const TokenView = z.object({
  id: z.string(),
  parentId: z.string().nullable().describe('The token that created it; it ends when that token does'),
  name: z.string(),
  tenant: z.string().nullable(),
  role: z.enum(ROLES),
  drvm: z.string().nullable().describe('The only DRVM that it reaches; its id if the caller cannot see it'),
  access: z.enum(SHARE_ACCESS).nullable().describe('Its highest access to that DRVM'),
  createdAt: Timestamp,
  expiresAt: Timestamp.nullable(),
  lastUsedAt: Timestamp.nullable(),
});
export type TokenView = z.infer<typeof TokenView>;

export const NewTokenView = z.object({
  token: z.string().describe('The secret; shown only once'),
  id: z.string(),
  expiresAt: Timestamp.nullable(),
});
export type NewTokenView = z.infer<typeof NewTokenView>;
