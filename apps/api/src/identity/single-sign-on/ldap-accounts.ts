/** What identifies an entry of an LDAP directory, and whether its account is disabled. */
import { type Entry, NoSuchObjectError } from 'ldapts';
import type { Directory } from '../../platform/settings/settings.js';
import { LdapConnection, valuesOf } from './ldap-connection.js';

export const LDAP_ISSUER = 'ldap';
const UUID = /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/i;
/** A name or a DN can pass to another person, and these cannot. FreeIPA lets only its own be read. */
const IDENTIFIERS = {
  objectGUID: /^[\da-f]{32}$/,
  ipaUniqueID: UUID,
  entryUUID: UUID,
  nsUniqueId: /^[\da-f]{8}(-[\da-f]{8}){3}$/i,
};
const DAY_MS = 86_400_000;
/** Active Directory counts steps of 100 ns from then. */
const YEAR_1601_MS = Date.UTC(1601, 0);
const ACCOUNTDISABLE = 2;
const isPast = (ms: number): boolean => ms <= Date.now();
/** A lockout after wrong passwords is not among these, because anybody can cause one. */
const DISABLED_BY: Record<string, (value: string) => boolean> = {
  userAccountControl: (flags) => (Number(flags) & ACCOUNTDISABLE) !== 0,
  accountExpires: (steps) => Number(steps) > 0 && isPast(YEAR_1601_MS + Number(steps) / 10_000),
  nsAccountLock: (value) => value.toLowerCase() === 'true',
  krbPrincipalExpiration: (time) =>
    isPast(Date.parse(time.replace(/^(\d{4})(\d\d)(\d\d)(\d\d)(\d\d)(\d\d)Z$/, '$1-$2-$3T$4:$5:$6Z'))),
  pwdAccountLockedTime: (time) => time.startsWith('00000101'),
  shadowExpire: (day) => Number(day) > 0 && isPast(Number(day) * DAY_MS),
};

export const ACCOUNT_ATTRIBUTES = [...Object.keys(IDENTIFIERS), ...Object.keys(DISABLED_BY)];

/** An entry can have several, and can gain one with a server's upgrade. */
export const subjectsOf = (entry: Entry): string[] =>
  Object.keys(IDENTIFIERS).flatMap((attribute) =>
    valuesOf(entry, attribute).map((id) => `${LDAP_ISSUER}|${id}`),
  );

export const isDisabled = (entry: Entry): boolean =>
  Object.entries(DISABLED_BY).some(([attribute, disables]) => valuesOf(entry, attribute).some(disables));

export type Standing = 'enabled' | 'disabled' | 'missing';

/**
 * An entry is missing only if the whole tree lacks it, so a narrower `peopleBase` makes none missing.
 * @throws Error if the directory cannot tell
 */
export async function standingsOf(
  directory: Directory,
  subjects: readonly string[],
): Promise<Map<string, Standing>> {
  await using connection = await LdapConnection.open(directory);
  const standings = new Map<string, Standing>(subjects.map((subject) => [subject, 'missing']));
  const searchBelow = async (base: string): Promise<void> => {
    for (const [attribute, form] of Object.entries(IDENTIFIERS)) {
      const ids = subjects
        .filter((subject) => standings.get(subject) === 'missing')
        .map((subject) => subject.slice(LDAP_ISSUER.length + 1))
        .filter((id) => form.test(id))
        .map((id) => (attribute === 'objectGUID' ? Buffer.from(id, 'hex') : id));
      for (const entry of await connection.searchAny(base, attribute, ids, ACCOUNT_ATTRIBUTES))
        for (const subject of subjectsOf(entry))
          standings.set(subject, isDisabled(entry) ? 'disabled' : 'enabled');
    }
  };
  await searchBelow(directory.peopleBase);
  await searchBelow(await connection.rootOf(directory.peopleBase)).catch((error: unknown) => {
    // OpenLDAP's response to an account that may search only below the people's base.
    if (!(error instanceof NoSuchObjectError)) throw error;
  });
  return standings;
}
