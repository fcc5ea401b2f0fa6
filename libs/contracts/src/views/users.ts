import { z } from 'zod';
import { Timestamp } from './common.js';
import { ROLES } from './enumerations.js';

export const UserView = z.object({
  id: z.string(),
  name: z.string(),
  tenant: z.string().nullable(),
  role: z.enum(ROLES),
  displayName: z.string().nullable(),
  email: z.string().nullable(),
  state: z.enum(['active', 'disabled', 'expired']),
  expiresAt: Timestamp.nullable(),
  createdAt: Timestamp,
  generation: z.int(),
  password: z.string().optional().describe('A generated password; only in the response to the creation'),
});
export type UserView = z.infer<typeof UserView>;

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

export const TokenView = z.object({
  id: z.string(),
  parentId: z.string().nullable().describe('The token that created it; it ends when that token does'),
  name: z.string(),
  tenant: z.string().nullable(),
  role: z.enum(ROLES),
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
