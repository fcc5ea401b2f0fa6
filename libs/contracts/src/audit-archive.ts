import { z } from 'zod';

/** One line of an audit archive: all that the entry's hash covers. */
export const ArchivedAuditEntry = z.strictObject({
  id: z.string().regex(/^[1-9]\d{0,17}$/),
  at: z.iso.datetime({ precision: 6 }),
  actor: z.string(),
  action: z.string(),
  object: z.string(),
  tenantId: z.string().nullable(),
  tenant: z.string().nullable(),
  /** JSON, exactly as it was hashed. */
  details: z.string(),
  previousHash: z.string(),
  hash: z.string(),
});
export type ArchivedAuditEntry = z.infer<typeof ArchivedAuditEntry>;

export const AuditArchiveView = z.object({
  entries: z.int(),
  lastId: z.string().describe('The last entry archived so far'),
  lastHash: z.string(),
  host: z.string(),
  file: z.string().nullable().describe('A path on the host; null when no entry was old enough'),
  hasMore: z.boolean().describe('The file is full: repeat the request for the rest'),
});
export type AuditArchiveView = z.infer<typeof AuditArchiveView>;
