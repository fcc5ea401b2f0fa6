import { DrvsError } from '@drvs/contracts';
import { z } from 'zod';
import { Name } from '../../identity/tenants/tenants.service.js';
import { TimeZone } from '../../platform/http/instant.js';
import { MAX_IMPORT_ROWS, TableFile } from '../../platform/http/table-file.js';
import { NewDrvm } from '../placement/drvm-request.js';
import { changedTerms, LeaseTerms } from '../placement/lease-request.js';
import { checkedUserData } from '../placement/user-data.js';

/** What a creation takes, each of it optional: what is not said here is said when the template is used. */
const Part = NewDrvm.omit({ name: true, tenant: true, owner: true, dryRun: true, candidate: true });
/** Parsed only to be checked: its defaults are not to be kept, the creation has its own. */
export const TemplateBody = Part.partial();

/** A body is stored as it was given, except that the dates of its lease become times. */
function withLeaseTimes<Body extends Record<string, unknown> | undefined>(body: Body): Body {
  if (!isFields(body?.lease)) return body;
  const { startsAt, endsAt } = body.lease;
  const given = {
    ...(typeof startsAt === 'string' && { startsAt }),
    ...(typeof endsAt === 'string' && { endsAt }),
  };
  return { ...body, lease: { ...body.lease, ...LeaseTerms.safeParse(given).data } };
}

export const NewTemplate = z.strictObject({
  name: Name,
  /** Without it: the actor's own department; for a supra-administrator, all departments. */
  tenant: z.string().max(100).optional(),
  description: z.string().max(500).default(''),
  body: z.record(z.string(), z.unknown()).overwrite(withLeaseTimes),
});

export const TemplateChange = z.strictObject({
  description: z.string().max(500).optional(),
  body: z
    .record(z.string(), z.unknown())
    .optional()
    .overwrite(withLeaseTimes)
    .describe('Only the fields to change, also within lease and ceiling; null removes a field'),
});
export type TemplateChange = z.infer<typeof TemplateChange>;

/** One DRVM: its name, and what is other than in the template. */
export const TemplateUse = TemplateBody.extend({
  name: Name,
  tenant: z.string().max(100).optional(),
  owner: NewDrvm.shape.owner,
  dryRun: z.boolean().optional(),
});

export const Import = z
  .strictObject({
    rows: z.array(z.record(z.string(), z.unknown())).min(1).max(MAX_IMPORT_ROWS).optional(),
    file: TableFile.optional(),
    timeZone: TimeZone.optional().describe("Of the dates in the file. Default: the API's"),
    /** Nothing is created: each line is planned on what the lines before it leave. */
    dryRun: z.boolean().default(false),
  })
  .refine(({ rows, file }) => (rows === undefined) !== (file === undefined), {
    message: 'give either rows or a file',
    path: ['rows'],
  });
export type Import = z.infer<typeof Import>;

type Fields = Readonly<Record<string, unknown>>;
const Nested = z.object({ lease: NewDrvm.shape.lease, ceiling: NewDrvm.shape.ceiling });

/** What `over` does not mention stays as in the template, also within the lease and the ceiling. @throws ZodError */
export function requestFrom(template: Fields, over: Fields): NewDrvm {
  const [before, change] = [Nested.parse(template), Nested.parse(over)];
  return NewDrvm.parse({
    ...template,
    ...over,
    ...(before.lease && change.lease && { lease: changedTerms(before.lease, change.lease) }),
    ...(before.ceiling && change.ceiling && { ceiling: { ...before.ceiling, ...change.ceiling } }),
  });
}

const isFields = (value: unknown): value is Fields =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

const merged = (before: unknown, change: Fields): Fields =>
  Object.fromEntries(
    Object.entries({ ...(isFields(before) && before), ...change }).filter(([, value]) => value !== null),
  );

/** A template's body after a change. A lease's new end replaces its duration, and the reverse. @throws ZodError */
export function changedBody(before: Fields, change: Fields): Fields {
  const { lease, ceiling } = change;
  const hasEnd = isFields(lease) && (lease.endsAt ?? lease.forSeconds ?? null) !== null;
  // An idle rule alone suits a course, which has its own end.
  if (isFields(lease) && !hasEnd && !lease.idleAction && before.lease === undefined) {
    throw new DrvsError('InvalidInput', 'a lease needs either an end time or a duration', {
      field: 'lease.endsAt',
      hint: 'Give endsAt or forSeconds.',
    });
  }
  const body = merged(before, {
    ...change,
    ...(isFields(lease) && {
      lease: merged(before.lease, { ...(hasEnd && { endsAt: null, forSeconds: null }), ...lease }),
    }),
    ...(isFields(ceiling) && { ceiling: merged(before.ceiling, ceiling) }),
  });
  checkedUserData(TemplateBody.parse(body).userData);
  return body;
}
