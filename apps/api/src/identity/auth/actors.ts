import { DrvsError, ROLES, type Role } from '@drvs/contracts';
import type { User } from '../../gen/client.js';
import type { Actor } from '../../platform/access/actor.js';

/** No user can have this name. */
export const ANONYMOUS: Actor = {
  userId: null,
  tokenId: null,
  name: '(anonymous)',
  role: 'member',
  tenantId: null,
};

export function actorOf({
  id,
  name,
  role,
  tenantId,
}: Pick<User, 'id' | 'name' | 'role' | 'tenantId'>): Actor {
  return { userId: id, tokenId: null, name, role: roleOf(role), tenantId };
}

/** The database's check holds roles to the same list. */
export function roleOf(text: string): Role {
  const role = ROLES.find((known) => known === text);
  if (!role) throw new DrvsError('Internal', `the role ${text} is not known to this version`);
  return role;
}
