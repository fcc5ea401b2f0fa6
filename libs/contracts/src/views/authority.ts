import { z } from 'zod';
import { Timestamp } from './common.js';

export const AuthorityView = z.object({
  fingerprint: z.string().describe('`sha256:` and the SHA-256 of its public key, as in join tokens'),
  certificate: z.string().describe('PEM'),
  expiresAt: Timestamp,
});
export type AuthorityView = z.infer<typeof AuthorityView>;
