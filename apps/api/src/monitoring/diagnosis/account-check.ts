import { msg } from '@drvs/contracts';
import type { Prisma } from '../../gen/client.js';
import { NEEDS_RESTRICTION } from '../../identity/auth/user.repository.js';
import type { Transaction } from '../../platform/database/database.js';
import { ok, someOf, type Verdict, warning } from './findings.js';

/** Enough for a class. The remedy lists all. */
const MAX_NAMED = 50;

/** Names the people of courses who can use their department's DRVMs without an owner. */
export async function checkCourseAccounts(tx: Transaction): Promise<Verdict | undefined> {
  const namesOf = async (where: Prisma.UserWhereInput): Promise<string[]> =>
    (await tx.user.findMany({ where, select: { name: true }, orderBy: { name: 'asc' } })).map(
      ({ name }) => name,
    );
  const undecided = await namesOf(NEEDS_RESTRICTION);
  if (undecided.length > 0) {
    return warning(
      msg`accounts that courses created can use every DRVM of their department that has no owner: ${someOf(undecided, MAX_NAMED)}`,
      msg`Run \`drvs user restrict --course-accounts\`, which lists them and asks first. \`drvs user unrestrict NAME\` exempts one.`,
    );
  }
  if ((await tx.course.count()) === 0) return undefined;
  const others = await namesOf({ role: 'member', restricted: false, courses: { some: {} } });
  return ok(
    others.length === 0
      ? msg`all students are restricted`
      : msg`students are restricted, except those who were exempted or had an account before: ${someOf(others)}`,
  );
}

/**
 * Names the `linux` DRVMs whose one account is open to several people: without an owner in a department of several, or shared
 * by its owner. The teams of courses work in one account on purpose.
 */
export async function checkSharedAccounts(tx: Transaction): Promise<Verdict | undefined> {
  const drvms = await tx.$queryRaw<{ name: string }[]>`
    SELECT t.name || '~' || d.name AS name FROM drvm d JOIN tenant t ON t.id = d.tenant_id
    WHERE d.dvos = 'linux' AND coalesce(d.request ->> 'accounts', 'shared') = 'shared'
      AND NOT EXISTS (SELECT FROM course_seat WHERE drvm_id = d.id)
      AND (EXISTS (SELECT FROM drvm_share WHERE drvm_id = d.id AND access <> 'view')
        OR NOT d.is_private AND (SELECT count(*) FROM app_user WHERE tenant_id = d.tenant_id AND NOT restricted) > 1)
    ORDER BY 1`;
  if (drvms.length === 0) return undefined;
  const names = drvms.map(({ name }) => name);
  return warning(
    msg`several people work in one account, and can read and change each other's files and jobs, in ${someOf(names, MAX_NAMED)}`,
    msg`Run \`drvs account convert NAME\`, which stops the DRVM and gives each person a private home.`,
  );
}

/** Names the `vm` DRVMs that are open to a department of several people. A share is its owner's choice of one person or group. */
export async function checkOpenGuests(tx: Transaction): Promise<Verdict | undefined> {
  const drvms = await tx.$queryRaw<{ name: string }[]>`
    SELECT t.name || '~' || d.name AS name FROM drvm d JOIN tenant t ON t.id = d.tenant_id
    WHERE d.dvos = 'vm' AND NOT d.is_private
      AND (SELECT count(*) FROM app_user WHERE tenant_id = d.tenant_id AND NOT restricted) > 1
    ORDER BY 1`;
  if (drvms.length === 0) return undefined;
  const names = drvms.map(({ name }) => name);
  return warning(
    msg`every member of the department has sudo, and can read and change all files, in ${someOf(names, MAX_NAMED)}`,
    msg`Run \`drvs drvm owner NAME USER\`, which makes the DRVM private, and \`drvs drvm share\` for each other person who needs it.`,
  );
}
