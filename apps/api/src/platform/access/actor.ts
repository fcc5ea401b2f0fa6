import type { Role } from '@drvs/contracts';

/** Who asks. Every method of a service takes one first. */
export interface Actor {
  /** The user, or the one who made the token; null for the system's own work and for tokens without one. */
  readonly userId: string | null;
  readonly tokenId: string | null;
  readonly name: string;
  /** Of a token: the name of the user who owns it. */
  readonly owner?: string | null;
  /** Of a session: the user's generation when the request was authenticated. */
  readonly userGeneration?: number;
  /** The person whose private DRVMs a supra-administrator sees while viewing as that person. */
  readonly viewedUserId?: string | null;
  /** The account that has signed in, while it acts as its linked user in another department. */
  readonly accountId?: string;
  /**
   * Set for a token that is limited to one DRVM. It acts as a restricted member without `userId`, so that nothing of its
   * owner's account is within its reach. `isPerson`: inside the DRVM it is its owner, and no person of its own.
   */
  readonly limited?: { readonly ownerId: string | null; readonly isPerson: boolean };
  readonly role: Role;
  /** Null: the whole cluster. */
  readonly tenantId: string | null;
}

/** Who acts for the system itself, under this name. */
export const systemActor = (name: string): Actor => ({
  userId: null,
  tokenId: null,
  name,
  role: 'supra-admin',
  tenantId: null,
});
export const SYSTEM = systemActor('system');

/** How an actor is written in operations, events and the audit. */
export function actorLabel(actor: Actor): string {
  return actor.tokenId === null ? `user/${actor.name}` : `token/${actor.name}`;
}

/** Identifies an actor in records that grant something. Labels do not: tokens share names, and a user's name can be reused. */
export const actorId = ({ tokenId, userId, name }: Actor): string => tokenId ?? userId ?? name;

/** The user on whose behalf an actor works, also through a limited token. It grants nothing. */
export const ownerIdOf = ({ userId, limited }: Actor): string | null => userId ?? limited?.ownerId ?? null;

export interface Authenticated {
  actor: Actor;
  /** A browser's session must prove by this token that the page itself asks; null for API tokens. */
  csrfToken: string | null;
  /** The row of the session, null for API tokens. */
  sessionHash: string | null;
  /** Until then the actor sees what others see, and changes nothing; null when it is itself. */
  viewUntil: Date | null;
  /** The person who sees so; null for a department, and for oneself. */
  viewed: string | null;
}
