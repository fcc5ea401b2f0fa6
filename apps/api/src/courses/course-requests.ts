import { MAX_HAND_OUT_FILES, RelativePath, StaffRole } from '@drvs/contracts';
import { z } from 'zod';
import { Path } from '../drvms/files/file-requests.js';
import { LeaseExtension, LeaseTerms } from '../drvms/placement/lease-request.js';
import { NewLink } from '../identity/links/links.service.js';
import { Name } from '../identity/tenants/tenants.service.js';
import { RosterColumns } from '../identity/users/roster-table.js';
import { EndTime } from '../platform/http/instant.js';
import { PageQuery } from '../platform/http/paging.js';
import { TableFile } from '../platform/http/table-file.js';

export const MAX_COURSE_PEOPLE = 2_000;
/** A course never ends with immediate deletion. */
export const MIN_KEEP_SECONDS = 86_400;
/** Leaves room for a person's name in the name of a DRVM. */
const MAX_NAME_LENGTH = 40;

const MAX_COMMENT_LENGTH = 10_000;
const MAX_SCORE = 10_000;

const KeepSeconds = LeaseTerms.shape.keepSeconds
  .unwrap()
  .min(MIN_KEEP_SECONDS, 'the files of a course are kept for at least a day')
  .optional();

export const CourseQuery = PageQuery.extend({ tenant: z.string().max(100).optional() });
export type CourseQuery = z.infer<typeof CourseQuery>;

export const CourseSync = z.strictObject({
  file: TableFile,
  columns: RosterColumns.optional(),
  invite: z
    .enum(['links', 'mail', 'none'])
    .default('links')
    .describe('How people who have neither a password nor a valid link are invited'),
  language: NewLink.shape.language,
  absent: z
    .enum(['remove', 'keep'])
    .optional()
    .describe(
      'What happens to the students whom the file lacks: `remove` or `keep`. Required if there are any',
    ),
  dryRun: z.boolean().default(false).describe('Only show what would change'),
});
export type CourseSync = z.infer<typeof CourseSync>;

export const NewCourse = z.strictObject({
  name: Name.max(MAX_NAME_LENGTH),
  template: z.string().max(100).describe('By name or id'),
  tenant: z.string().max(100).optional().describe("Default: the caller's tenant, or else the template's"),
  perTeam: z.boolean().default(false).describe("One DRVM for each team of the roster's column `team`"),
  endsAt: LeaseTerms.shape.endsAt.describe("Default: the end of the template's lease, if it has one"),
  keepSeconds: KeepSeconds.describe(
    "How long files are kept after the end. Default: the template's, or 7 days",
  ),
  ...CourseSync.shape,
});
export type NewCourse = z.infer<typeof NewCourse>;

export const CourseInvitation = z.strictObject({
  mail: z.boolean().default(false).describe('Send the links instead of returning them'),
  language: NewLink.shape.language,
  all: z.boolean().default(false).describe('Also replace links that are still valid'),
  users: z
    .array(z.string().max(254))
    .min(1)
    .max(MAX_COURSE_PEOPLE)
    .optional()
    .describe('Only these people, whose links are replaced'),
});
export type CourseInvitation = z.infer<typeof CourseInvitation>;

export const CourseExtension = z
  .strictObject({ endsAt: LeaseTerms.shape.endsAt, bySeconds: LeaseExtension.shape.bySeconds.optional() })
  .refine(({ endsAt, bySeconds }) => (endsAt === undefined) !== (bySeconds === undefined), {
    message: 'give either endsAt or bySeconds',
    path: ['endsAt'],
  });
export type CourseExtension = z.infer<typeof CourseExtension>;

export const CourseEnd = z.strictObject({
  keepSeconds: KeepSeconds.describe("How long the files are kept. Default: the course's period"),
});
export type CourseEnd = z.infer<typeof CourseEnd>;

export const NewHandOut = z.strictObject({
  path: Path.describe('The folder in each DRVM'),
  replace: z.boolean().default(false).describe('Also replace changed files, after renaming them'),
  files: z
    .array(
      z.strictObject({
        path: RelativePath,
        content: z.base64(),
        mode: z.int().min(0).max(0o777).default(0o644),
      }),
    )
    .min(1)
    .max(MAX_HAND_OUT_FILES),
});

export const Feedback = z
  .strictObject({
    comment: z
      .string()
      .max(MAX_COMMENT_LENGTH)
      .optional()
      .describe('Plain text. It replaces the earlier comment'),
    mark: z
      .strictObject({ score: z.number().min(0), outOf: z.number().positive().max(MAX_SCORE) })
      .refine(({ score, outOf }) => score <= outOf, {
        message: 'a score cannot be above the highest possible one',
        path: ['score'],
      })
      .optional()
      .describe(
        'It replaces the earlier mark, and goes to the gradebook of a linked Moodle or Canvas course',
      ),
    removeMark: z.boolean().optional().describe('Removes the earlier mark'),
    files: NewHandOut.shape.files
      .optional()
      .describe('Small files; they are added to those returned earlier'),
  })
  .meta({ example: { comment: 'Good work. See the note on the second exercise.' } });
export type Feedback = z.infer<typeof Feedback>;

export const CourseQuota = z.strictObject({
  drvms: z
    .int()
    .min(1)
    .max(100_000)
    .describe("The number of DRVMs that the teacher's courses may have together"),
});
export type CourseQuota = z.infer<typeof CourseQuota>;

export const StaffChoice = z.strictObject({ role: StaffRole });

export const Due = z.strictObject({ dueAt: EndTime });

export const NewAssignment = z.strictObject({
  name: Name,
  path: Path.describe('The folder of each DRVM that is copied at the deadline'),
  ...Due.shape,
});
export type NewAssignment = z.infer<typeof NewAssignment>;

export const AssignmentExtension = Due.extend({
  user: z
    .string()
    .max(100)
    .optional()
    .describe(
      'Only for this person and their team, also if their copy has feedback. Without it, such copies keep their deadline',
    ),
});
export type AssignmentExtension = z.infer<typeof AssignmentExtension>;

export const decoded = <File extends { content: string }>(
  files: readonly File[] = [],
): (Omit<File, 'content'> & { content: Buffer })[] =>
  files.map((file) => ({ ...file, content: Buffer.from(file.content, 'base64') }));
