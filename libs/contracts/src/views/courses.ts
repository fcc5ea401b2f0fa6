import { z } from 'zod';
import { ErrorSummary, LocalizableView, Timestamp } from './common.js';
import { DrvmView } from './drvms.js';
import { RosterRowView } from './roster.js';

export const CourseView = z.object({
  id: z.string(),
  name: z.string(),
  tenant: z.string(),
  template: z.string(),
  group: z.string().nullable().describe('The group of its people; null if that was deleted'),
  perTeam: z.boolean(),
  state: z.enum(['active', 'ended']),
  endsAt: Timestamp.nullable().describe('When its DRVMs are stopped; null if it has no end'),
  deletesAt: Timestamp.nullable().describe('The earliest time at which they are deleted'),
  keepSeconds: z.int(),
  people: z.int(),
  accepted: z.int().describe('People who have a password or use single sign-on'),
  drvms: z.int(),
  running: z.int(),
  createdAt: Timestamp,
  generation: z.int(),
});
export type CourseView = z.infer<typeof CourseView>;

const Person = z.object({
  user: z.string(),
  displayName: z.string().nullable(),
  email: z.string().nullable(),
});

export const CollectionView = z.object({
  path: z.string(),
  at: Timestamp,
  outcome: z.enum(['collected', 'partial', 'missing', 'failed']),
  files: z.int(),
  detail: z.string().describe('What was left out, and why'),
  detailText: LocalizableView.optional().describe('The detail, for translation'),
});
export type CollectionView = z.infer<typeof CollectionView>;

export const CourseMemberView = Person.extend({
  team: z.string().nullable(),
  drvm: z.string().nullable(),
  drvmId: z.string().nullable(),
  drvmState: DrvmView.shape.state.nullable(),
  invitation: z.enum(['accepted', 'pending', 'expired', 'none']),
  invitationExpiresAt: Timestamp.nullable(),
  collection: CollectionView.nullable().describe('The result of the last collection'),
});
export type CourseMemberView = z.infer<typeof CourseMemberView>;

export const CourseInvitationsView = z.object({
  items: z.array(
    Person.extend({
      url: z.string().nullable().describe('Null if it was mailed. It is not shown again'),
      mailedTo: z.string().nullable(),
      expiresAt: Timestamp,
    }),
  ),
  csv: z.string().nullable().describe('The links that were not mailed, as a file for a spreadsheet'),
});
export type CourseInvitationsView = z.infer<typeof CourseInvitationsView>;

export const CourseRowView = RosterRowView.pick({
  line: true,
  name: true,
  displayName: true,
  email: true,
  role: true,
  column: true,
  error: true,
}).extend({
  team: z.string().nullable(),
  drvm: z.string().nullable(),
  outcome: z
    .enum(['new', 'added', 'exists', 'refused'])
    .describe('`new` in a dry run; `exists` if there was nothing to add'),
  isNewUser: z.boolean(),
  isNewDrvm: z.boolean(),
});
export type CourseRowView = z.infer<typeof CourseRowView>;

export const CourseImportView = z.object({
  course: CourseView.nullable().describe('Null if it does not exist yet'),
  rows: z.array(CourseRowView),
  absent: z.array(z.string()).describe('People of the course who are not in this file; they stay'),
  notices: z.array(z.string()),
  noticeTexts: z.array(LocalizableView).optional().describe('The notices, for translation'),
  each: z.object({ cpu: z.number(), memoryMiB: z.int(), diskGiB: z.int() }).describe('The size of each DRVM'),
  endsAt: CourseView.shape.endsAt,
  invitations: CourseInvitationsView,
});
export type CourseImportView = z.infer<typeof CourseImportView>;

export const HandOutView = z.object({
  id: z.string(),
  path: z.string(),
  files: z.int(),
  bytes: z.int(),
  replace: z.boolean(),
  createdBy: z.string(),
  createdAt: Timestamp,
  pending: z.int(),
  delivered: z.int(),
  failed: z.int(),
  deliveries: z.array(
    z.object({
      drvm: z.string(),
      state: z.enum(['pending', 'delivered', 'failed']),
      changed: z
        .array(z.string())
        .describe('Files that had been changed in the DRVM: left in place, or with `replace` renamed'),
      error: ErrorSummary.nullable().describe('Why it failed, or what it is waiting for'),
    }),
  ),
});
export type HandOutView = z.infer<typeof HandOutView>;
