/** Who is told of the end of a lease and of the deletion that follows. */
import type { Prisma, User } from '../../gen/client.js';
import type { Transaction } from '../../platform/database/database.js';
import { peopleSettingsOf } from '../access/drvm-people.js';

/** A DRVM, which may have been deleted, and whose it is. */
export interface Holding {
  tenantId: string;
  drvm: string;
  courseId: string | null;
  course: string | null;
  /** Its owner and the members of its team. */
  ownerIds: string[];
  /** Those who have worked in it, and still may. None in a course, whose staff visit every DRVM. */
  memberIds: string[];
}

export const WITH_OWNERS = {
  seat: {
    select: { courseId: true, course: { select: { name: true } }, members: { select: { userId: true } } },
  },
  shares: { select: { id: true }, take: 1 },
  users: { where: { leftAt: null }, select: { userId: true } },
} satisfies Prisma.DrvmInclude;

export function holdingOf(drvm: Prisma.DrvmGetPayload<{ include: typeof WITH_OWNERS }>): Holding {
  const { tenantId, name, ownerId, seat, shares, users, request } = drvm;
  // With the site's accounts, an owner may not read the files of those with whom the DRVM is shared.
  const hasOthersFiles = peopleSettingsOf(request).accounts === 'site' && shares.length > 0;
  const owners = hasOthersFiles ? [] : [ownerId ?? [], ...(seat?.members ?? []).map(({ userId }) => userId)];
  return {
    tenantId,
    drvm: name,
    courseId: seat?.courseId ?? null,
    course: seat?.course.name ?? null,
    ownerIds: [...new Set(owners.flat())],
    memberIds: seat ? [] : users.map(({ userId }) => userId),
  };
}

export type Recipient = Pick<User, 'id' | 'name' | 'displayName' | 'email'>;

export interface Audience {
  /** Those who are told of this DRVM: its members, and its owners or else the administrators. */
  ofDrvm: Recipient[];
  /** Those who are told of its course as a whole: the teachers, or else the administrators. */
  ofCourse: Recipient[];
}

/** Only people who can sign in count. A department without administrators has the supra-administrators. */
export async function audiencesOf(
  tx: Transaction,
  holdings: readonly Holding[],
): Promise<(holding: Holding) => Audience> {
  const distinct = (pick: (holding: Holding) => string | string[]): string[] => [
    ...new Set(holdings.flatMap(pick)),
  ];
  const teaching = { role: 'teacher', courseId: { in: distinct(({ courseId }) => courseId ?? []) } };
  const people = await tx.user.findMany({
    where: {
      disabled: false,
      AND: { OR: [{ expiresAt: null }, { expiresAt: { gt: new Date() } }] },
      OR: [
        { id: { in: distinct(({ ownerIds, memberIds }) => [...ownerIds, ...memberIds]) } },
        { staffOf: { some: teaching } },
        { role: 'tenant-admin', tenantId: { in: distinct(({ tenantId }) => tenantId) } },
        { role: 'supra-admin' },
      ],
    },
    select: {
      id: true,
      name: true,
      displayName: true,
      email: true,
      role: true,
      tenantId: true,
      staffOf: { where: teaching },
    },
  });
  const byId = new Map(people.map((person) => [person.id, person]));
  const staff = people.filter(({ role, staffOf }) => role !== 'member' || staffOf.length > 0);
  const firstOf = (...groups: Recipient[][]): Recipient[] => groups.find(({ length }) => length > 0) ?? [];
  return ({ tenantId, courseId, ownerIds, memberIds }) => {
    const administrators = firstOf(
      staff.filter((person) => person.role === 'tenant-admin' && person.tenantId === tenantId),
      staff.filter(({ role }) => role === 'supra-admin'),
    );
    const owners = ownerIds.flatMap((id) => byId.get(id) ?? []).filter((each) => each.tenantId === tenantId);
    // Administrators enter the DRVMs of others to help.
    const members = memberIds
      .flatMap((id) => byId.get(id) ?? [])
      .filter(({ role }) => role === 'member' || owners.length === 0);
    const teachers = staff.filter(({ staffOf }) => staffOf.some((post) => post.courseId === courseId));
    return {
      ofDrvm: [...new Set([...firstOf(owners, administrators), ...members])],
      ofCourse: courseId === null ? [] : firstOf(teachers, administrators),
    };
  };
}
