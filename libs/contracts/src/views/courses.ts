import { z } from 'zod';
import { ErrorSummary, LocalizableView, Timestamp } from './common.js';
import { DrvmView } from './drvms.js';
import { RosterRowView } from './roster.js';

export const StaffRole = z.enum(['teacher', 'assistant']);
export type StaffRole = z.infer<typeof StaffRole>;

export const CourseView = z.object({
  id: z.string(),
  name: z.string(),
  tenant: z.string(),
  template: z.string(),
  group: z.string().nullable().describe('The group of its people; null if that was deleted'),
  owner: z.string().nullable().describe('The teacher who has created it within a course quota'),
  dvos: z.string().describe('The kind of its DRVMs'),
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
  changed: z.int().optional().describe('The files that are not as they were handed out'),
  late: z.int().optional().describe('The files that were written between the deadline and the copy'),
  leftOut: z
    .array(z.string())
    .optional()
    .describe('The first of the folders and files that were left out because a tool generated them'),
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
  invitationError: z.string().nullable().describe('Why the mail with the open invitation was not delivered'),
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
  withheld: z
    .array(z.string())
    .describe('The users who need a link that the caller may not issue, such as those with a site account'),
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
  staff: StaffRole.optional().describe('Staff get no DRVM'),
  account: z
    .string()
    .optional()
    .describe('An account of another department, with which the invitation can be accepted'),
});
export type CourseRowView = z.infer<typeof CourseRowView>;

export const CourseImportView = z.object({
  course: CourseView.nullable().describe('Null if it does not exist yet'),
  rows: z.array(CourseRowView),
  absent: z
    .array(z.string())
    .describe("The students whom this file lacks. The request's `absent` decides whether they stay"),
  notices: z.array(z.string()),
  noticeTexts: z.array(LocalizableView).optional().describe('The notices, for translation'),
  each: z.object({ cpu: z.number(), memoryMiB: z.int(), diskGiB: z.int() }).describe('The size of each DRVM'),
  atOnce: z.int().describe("How many of its DRVMs can run at the same time, beside today's other DRVMs"),
  headers: z.array(z.string()).describe("The file's headers, for `columns`"),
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
  withdrawnAt: Timestamp.nullable(),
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

export const CourseStaffView = Person.extend({ role: StaffRole });
export type CourseStaffView = z.infer<typeof CourseStaffView>;

export const AssignmentView = z.object({
  id: z.string(),
  name: z.string(),
  path: z.string().describe('The folder that is copied at the deadline'),
  dueAt: Timestamp,
  copies: z.int(),
  changed: z.int().describe('The copies with a file that is not as it was handed out'),
});
export type AssignmentView = z.infer<typeof AssignmentView>;

export const MarkView = z.object({
  score: z.number(),
  outOf: z.number().describe('The highest possible score'),
});
export type MarkView = z.infer<typeof MarkView>;

export const FeedbackView = z.object({
  comment: z.string(),
  mark: MarkView.optional(),
  folder: z.string().describe('The folder of the DRVM that holds the returned files'),
  files: z.array(z.string()).describe('Their paths below that folder'),
  attachments: z
    .array(z.string())
    .describe(
      'The files that were returned to a team. Only its authors can download them, from their receipt',
    ),
  by: z.string(),
  at: Timestamp,
});
export type FeedbackView = z.infer<typeof FeedbackView>;

export const ReceiptView = z.object({
  course: z.string(),
  assignment: z.string(),
  assignmentId: z.string(),
  drvmId: z.string().nullable(),
  dueAt: Timestamp,
  copy: CollectionView.nullable().describe('The copy that was taken at the deadline; null until then'),
  feedback: FeedbackView.nullable(),
});
export type ReceiptView = z.infer<typeof ReceiptView>;

export const CourseQuotaView = z.object({
  user: z.string(),
  tenant: z.string(),
  drvms: z.int().describe("The number of DRVMs that the teacher's courses may have together"),
  used: z.int(),
});
export type CourseQuotaView = z.infer<typeof CourseQuotaView>;

export const SubmissionView = z.object({
  folder: z.string().describe('In the archive'),
  users: z.array(z.string()),
  names: z.array(z.string()).describe('The full name of each of `users`, or else the username'),
  dueAt: Timestamp.describe('With any extension'),
  isPending: z.boolean().describe('The copy for this deadline is still to be taken'),
  copy: CollectionView.nullable(),
  feedback: FeedbackView.nullable(),
});
export type SubmissionView = z.infer<typeof SubmissionView>;
