import { posix } from 'node:path';
import { capabilitiesOf, DrvsError, type DvosKind, msg, type TemplateView } from '@drvs/contracts';
import { NewDrvm, type SettledDrvm } from '../drvms/placement/drvm-request.js';
import {
  changedTerms,
  hasEnd,
  keepAndIdleColumns,
  LeaseTerms,
  leaseColumns,
} from '../drvms/placement/lease-request.js';
import type { Course } from '../gen/client.js';
import { MIN_KEEP_SECONDS, type NewCourse } from './course-requests.js';

export type CourseTerms = Pick<
  Course,
  'tenantId' | 'name' | 'template' | 'request' | 'perTeam' | 'endsAt' | 'keepSeconds'
> &
  Partial<Pick<Course, 'ownerId'>>;

/** These bind a DRVM to hardware or to another DRVM, which a batch cannot do. */
const UNSUPPORTED = ['devices', 'affinity', 'antiAffinity'] as const;

/** The terms of a new course. @throws DrvsError InvalidInput for a template or an end that a course cannot have */
export function termsOf(
  tenantId: string,
  input: NewCourse,
  { name: template, body }: TemplateView,
  defaultDvos: DvosKind,
): CourseTerms {
  const unsupported = UNSUPPORTED.find((field) => body[field] !== undefined);
  if (unsupported)
    throw new DrvsError(
      'InvalidInput',
      msg`the template ${template} sets ${unsupported}, which a course cannot have`,
      { field: 'template', hint: 'Use a template without it.' },
    );
  if (body.cpu === undefined || body.memoryMiB === undefined)
    throw new DrvsError('InvalidInput', msg`the template ${template} must set CPU and memory for a course`, {
      field: 'template',
      hint: msg`Add them: \`drvs template change ${template} --cpu 500m --memory 512Mi\`.`,
    });
  const { name, perTeam, endsAt, keepSeconds } = input;
  const lease = changedTerms(LeaseTerms.parse(body.lease ?? {}), { endsAt, keepSeconds });
  const now = new Date();
  if (lease.startsAt !== undefined && Date.parse(lease.startsAt) > now.getTime())
    throw new DrvsError(
      'InvalidInput',
      msg`the lease of the template ${template} starts in the future, but a course starts now`,
      { field: 'template', hint: 'Use a template whose lease has no start.' },
    );
  return {
    tenantId,
    name,
    template,
    request: { dvos: defaultDvos, ...body } as Course['request'],
    perTeam,
    endsAt: hasEnd(lease) ? leaseColumns(lease, now).endsAt : null,
    keepSeconds: Math.max(MIN_KEEP_SECONDS, keepAndIdleColumns(lease).keepSeconds),
  };
}

/** @throws DrvsError AlreadyExists unless the request repeats the one that made the course */
export function requireSameTerms(course: Course, input: NewCourse, template: TemplateView): CourseTerms {
  const { perTeam, endsAt, keepSeconds = course.keepSeconds } = input;
  const isSame =
    template.name === course.template &&
    perTeam === course.perTeam &&
    keepSeconds === course.keepSeconds &&
    (endsAt === undefined || Date.parse(endsAt) === course.endsAt?.getTime());
  if (isSame) return course;
  throw new DrvsError(
    'AlreadyExists',
    msg`there is a course named ${course.name}, with another template, end, keep period or choice of teams`,
    {
      field: 'name',
      hint: msg`Choose another name, or add people to it: \`drvs course sync ${course.name} --roster FILE\`.`,
    },
  );
}

/** A course of an earlier release may name no kind. */
export const dvosOf = ({ request }: Pick<Course, 'request'>): DvosKind =>
  (request as { dvos?: DvosKind }).dvos ?? 'mol';

/** @throws DrvsError InvalidInput for a path that the file API does not reach in the course's DRVMs */
export function requireReachable(course: Pick<Course, 'request'>, path: string): void {
  const { filesRoot } = capabilitiesOf(dvosOf(course));
  if (posix.relative(filesRoot, path).split('/')[0] === '..')
    throw new DrvsError('InvalidInput', msg`the folder must be below ${filesRoot}`, { field: 'path' });
}

/** Each DRVM of the course, named after the course until its seat gives it a name. */
export function drvmRequestOf({ name, request }: CourseTerms): SettledDrvm {
  // A course hands its files to the shared account.
  const { lease: _, ...body } = request as Record<string, unknown>;
  return {
    ...NewDrvm.parse({ ...body, name, onDemand: true, accounts: 'shared' }),
    dvos: dvosOf({ request }),
  };
}
