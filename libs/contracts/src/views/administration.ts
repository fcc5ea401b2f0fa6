import { z } from 'zod';
import { Timestamp } from './common.js';
import { MailTestView } from './mail.js';

export const SettingView = z.object({
  key: z.string(),
  value: z.unknown().describe('Without secrets'),
  isDefault: z.boolean(),
  about: z.string(),
  mailTest: MailTestView.optional().describe('Only when a mail server is saved, which sends a test message'),
});
export type SettingView = z.infer<typeof SettingView>;

export const SiteView = z
  .object({
    announcement: z.string().nullable(),
    supportUrl: z.string().nullable(),
    maintenanceAt: Timestamp.nullable().describe(
      'The next scheduled drain of a node, if it is within a week',
    ),
    sendsMail: z.boolean().describe('A mail server is configured'),
    defaultDvos: z.enum(['linux', 'mol']).describe('The kind of a DRVM whose creation names none'),
    lacksLinux: z.boolean().describe('The default kind is mol only because no node offers linux'),
    teaches: z.boolean().describe('The caller is staff of a course, or may create one within a course quota'),
    usesJobs: z.boolean().describe("The caller reaches a linux DRVM, other than a restricted member's own"),
  })
  .describe('What the site tells everybody, and which screens concern the caller');
export type SiteView = z.infer<typeof SiteView>;

export const AuditView = z.object({
  id: z.string(),
  at: Timestamp,
  actor: z.string().describe('user/NAME or token/NAME: the real actor, even while viewing as a tenant'),
  tokenId: z.string().nullable(),
  tokenOwner: z.string().nullable(),
  action: z.string(),
  object: z.string(),
  tenant: z.string().nullable(),
  details: z.unknown(),
  hash: z.string().describe('Covers this entry and the hash of the previous one'),
});
export type AuditView = z.infer<typeof AuditView>;

export const AuditVerification = z.object({
  intact: z.boolean(),
  entries: z.int(),
  headHash: z
    .string()
    .nullable()
    .describe('The hash of the newest entry; keep a copy elsewhere to detect truncation'),
  firstBroken: z.string().nullable().describe('The first entry that does not match the previous one'),
  archived: z.int().describe('The number of entries moved to archive files'),
  archivedHash: z.string().nullable().describe('The hash of the last archived entry'),
});
export type AuditVerification = z.infer<typeof AuditVerification>;
