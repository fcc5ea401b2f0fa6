import { type ContainerSpec, includesAccess, type RecordedShare, type ShareAccess } from '@drvs/contracts';
import type { Prisma } from '../../gen/client.js';

export const WITH_GROUP = {
  include: { group: { select: { removals: true } } },
  orderBy: { id: 'asc' },
} as const;
type Share = Prisma.DrvmShareGetPayload<typeof WITH_GROUP>;

export const recordedShareOf = ({ userId, groupId, group, access }: Share): RecordedShare => ({
  grantee: (userId ?? groupId)!,
  access: access as ShareAccess,
  ...(group && { removals: group.removals }),
});

/**
 * The database's shares that a later spec does not confirm: they were withdrawn or reduced, or somebody has left their group.
 * A spec of release 0.2.0 confirms none.
 */
export function unconfirmedShares(shares: readonly Share[], { definition }: ContainerSpec): Share[] {
  return shares.filter((share) => {
    const { grantee, access, removals = 0 } = recordedShareOf(share);
    const later = definition?.shares?.find((each) => each.grantee === grantee);
    return !later || !includesAccess(later.access, access) || (later.removals ?? 0) > removals;
  });
}
