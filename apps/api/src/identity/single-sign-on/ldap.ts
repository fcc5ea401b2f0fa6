/** Checks a password against an LDAP directory. */
import type { Entry } from 'ldapts';
import type { Directory } from '../../platform/settings/settings.js';
import { DisplayName, Email } from '../users/user-input.js';
import type { ProvenPerson } from './claims.js';
import { ACCOUNT_ATTRIBUTES, isDisabled, subjectsOf } from './ldap-accounts.js';
import { anyOf, LdapConnection, lowerCase, normalDn, valuesOf } from './ldap-connection.js';
import { GROUP_ATTRIBUTES, groupsOf } from './ldap-groups.js';

/** They hold NAME@DOMAIN in Active Directory and in FreeIPA. */
const PRINCIPAL_ATTRIBUTES = ['userPrincipalName', 'krbPrincipalName'];
/** FreeIPA's copies of its entries for old clients, and its staged and preserved people. */
const SHADOW_TREES = /,cn=(compat|provisioning),/;

export interface DirectoryPerson extends ProvenPerson {
  /** All that identify the entry. `subject` is the first. */
  subjects: string[];
}

/** @returns null for a wrong name or password, or a disabled account. @throws Error if the directory cannot tell */
export async function proveByLdap(
  directory: Directory,
  typedName: string,
  password: string,
): Promise<DirectoryPerson | null> {
  await using connection = await LdapConnection.open(directory);
  const found = await findPerson(connection, directory, typedName);
  if (found === undefined || isDisabled(found.entry)) return null;
  const { entry, spelling } = found;
  const name = lowerCase(spelling);
  const groups = new Set((await groupsOf(connection, directory, entry, [spelling, name])).map(normalDn));
  if (!(await connection.acceptsPassword(entry.dn, password))) return null;
  const subjects = subjectsOf(entry);
  if (subjects[0] === undefined)
    throw new Error(
      `${entry.dn} shows no entryUUID, objectGUID, ipaUniqueID or nsUniqueId; set a bindDn that may read one`,
    );
  const first = (...attributes: string[]): string | undefined =>
    attributes.flatMap((each) => valuesOf(entry, each))[0];
  // sssd and winbind show the names of Active Directory in lower case.
  const account = first('objectGUID') === undefined ? spelling : name;
  return {
    subject: subjects[0],
    subjects,
    name,
    siteAccount: directory.accountDomain ? `${account}@${directory.accountDomain}` : account,
    displayName: DisplayName.safeParse(first('displayName', 'cn')).data,
    email: Email.safeParse(first('mail')).data,
    // As the rules spell them.
    groups: directory.groups.map(({ group }) => group).filter((group) => groups.has(normalDn(group))),
  };
}

/** @returns the entry with that name, bare or qualified, and the bare name as the directory spells it */
async function findPerson(
  connection: LdapConnection,
  { peopleBase, nameAttribute, accountDomain }: Directory,
  typedName: string,
): Promise<{ entry: Entry; spelling: string } | undefined> {
  const attributes = [nameAttribute, 'displayName', 'cn', 'mail', ...ACCOUNT_ATTRIBUTES, ...GROUP_ATTRIBUTES];
  const [bare = '', domain, more] = typedName.split('@');
  const candidates: [attribute: string, value: string][] = [[nameAttribute, typedName]];
  if (domain !== undefined && more === undefined) {
    if (domain === accountDomain?.toLowerCase()) candidates.push([nameAttribute, bare]);
    // Kerberos realms are case-sensitive, and in capitals.
    for (const attribute of PRINCIPAL_ATTRIBUTES)
      candidates.push([attribute, `${bare}@${domain.toUpperCase()}`]);
  }
  for (const [attribute, value] of candidates) {
    const all = await connection.search(peopleBase, anyOf([[attribute, value]]), [
      ...new Set([attribute, ...attributes]),
    ]);
    const [entry, other] = all.length > 1 ? all.filter(({ dn }) => !SHADOW_TREES.test(normalDn(dn))) : all;
    if (other) throw new Error(`several entries have the ${attribute} ${value}`);
    // A server also matches other spellings, such as those with spaces around them.
    const match = entry && valuesOf(entry, attribute).find((each) => lowerCase(each) === lowerCase(value));
    const spelling = match && (attribute === nameAttribute ? match : valuesOf(entry, nameAttribute)[0]);
    if (entry && spelling) return { entry, spelling };
  }
  return undefined;
}
