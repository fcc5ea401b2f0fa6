import { DrvsError, msg } from '@drvs/contracts';
import type { IdentityProvider } from '../../platform/settings/settings.js';
import { DisplayName, Email } from '../users/user-input.js';

type Claims = Record<string, unknown>;

/** Whom the identity provider has proven it to be. */
export interface ProvenPerson {
  /** `issuer|sub`: never given to another. */
  subject: string;
  name: string;
  /** The name is an address that the provider says it has not verified. */
  isNameUnverified?: boolean;
  /** The person's login name on the nodes, if the directory knows it. */
  siteAccount?: string;
  displayName?: string;
  email?: string;
  groups?: string[];
  /** The person has groups, but the provider has left them out. */
  areGroupsWithheld?: boolean;
}

/** A claim of this very name, such as a URL, comes before a dotted path. */
export function claimOf(claims: Claims, path: string): unknown {
  if (Object.hasOwn(claims, path)) return claims[path];
  return path.split('.').reduce<unknown>((value, key) => (value as Claims | null | undefined)?.[key], claims);
}

/** Above 200 groups, Entra ID sends only a reference to the claim (OpenID Connect Core 1.0, section 5.6.2), or `hasgroups`. */
const isWithheld = (claims: Claims, name: string): boolean =>
  claimOf(claims, name) === undefined &&
  (Object.hasOwn(claims._claim_names ?? {}, name) ||
    (name === 'groups' && String(claims.hasgroups) === 'true'));

/** Keycloak sends paths. A top-level group also counts by its name; a subgroup does not, since others may have that name. */
const namesOf = (group: string): string[] => (/^\/[^/]+$/.test(group) ? [group, group.slice(1)] : [group]);

export function personOf(
  claims: Claims,
  { claim, groupsClaim }: Pick<IdentityProvider, 'claim' | 'groupsClaim'>,
): ProvenPerson {
  const name = claimOf(claims, claim);
  if (typeof name !== 'string')
    throw new DrvsError('NotAllowed', msg`the identity provider returned no ${claim} claim`, {
      hint: 'A supra-administrator can choose another claim in the setting signIn.provider.',
    });
  // Some providers send it as a string.
  const isEmailUnverified = String(claims.email_verified) === 'false';
  return {
    subject: `${claims.iss}|${claims.sub}`,
    // Only A to Z: the Kelvin sign would turn into a k, and so into another's name.
    name: name.replace(/[A-Z]/g, (letter) => letter.toLowerCase()),
    isNameUnverified: claim === 'email' && isEmailUnverified,
    displayName: DisplayName.safeParse(claims.name).data,
    email: isEmailUnverified ? undefined : Email.safeParse(claims.email).data,
    groups: [claimOf(claims, groupsClaim)]
      .flat()
      .filter((group) => typeof group === 'string')
      .flatMap(namesOf),
    areGroupsWithheld: isWithheld(claims, groupsClaim),
  };
}
