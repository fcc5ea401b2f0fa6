/** A person's groups in an LDAP directory. */
import type { Entry } from 'ldapts';
import type { Directory } from '../../platform/settings/settings.js';
import { anyOf, isAtOrBelow, type LdapConnection, normalDn, valuesOf } from './ldap-connection.js';

export const GROUP_ATTRIBUTES = ['memberOf', 'objectSid', 'primaryGroupID'];

/** @param names the person's names as `memberUid` may have them, which is case-sensitive. @returns DNs and `cn`s */
export async function groupsOf(
  connection: LdapConnection,
  { groupsBase }: Directory,
  entry: Entry,
  names: readonly string[],
): Promise<string[]> {
  const isActiveDirectory = valuesOf(entry, 'primaryGroupID').length > 0;
  // The memberOf of 389-ds has the nested groups already.
  const listed = isActiveDirectory ? await nestedGroupsOf(connection, entry) : valuesOf(entry, 'memberOf');
  if (groupsBase === undefined) return listed;
  const members = anyOf([
    ['member', entry.dn],
    ['uniqueMember', entry.dn],
    ...names.map((name) => ['memberUid', name] as const),
  ]);
  const found = isActiveDirectory ? [] : await connection.search(groupsBase, members, ['cn']);
  return [
    ...listed,
    ...listed.filter((dn) => isAtOrBelow(dn, groupsBase)).flatMap(commonNameOf),
    ...found.flatMap((group) => valuesOf(group, 'cn')),
  ];
}

/** Active Directory's memberOf lacks the primary group and nested ones. Its matching rule for chains is slow in large domains. */
async function nestedGroupsOf(connection: LdapConnection, entry: Entry): Promise<string[]> {
  const root = await connection.rootOf(entry.dn);
  const primary = await connection.searchAny(root, 'objectSid', primaryGroupSidOf(entry), ['cn']);
  const all = new Set<string>();
  let level = [...valuesOf(entry, 'memberOf'), ...primary.map(({ dn }) => dn)];
  while (level.length > 0) {
    for (const dn of level) all.add(dn);
    const groups = await connection.searchAny(root, 'distinguishedName', level, ['memberOf']);
    level = [...new Set(groups.flatMap((group) => valuesOf(group, 'memberOf')))].filter((dn) => !all.has(dn));
  }
  return [...all];
}

/** The person's own SID with the group's number as its last part. */
function primaryGroupSidOf(entry: Entry): Buffer[] {
  return valuesOf(entry, 'objectSid').map((hex) => {
    const sid = Buffer.from(hex, 'hex');
    sid.writeUInt32LE(Number(valuesOf(entry, 'primaryGroupID')[0]), sid.length - 4);
    return sid;
  });
}

/** The value of a DN's first part if that is a `cn`, without the escapes of RFC 4514. */
function commonNameOf(dn: string): string[] {
  const value = /^cn=((?:\\.|[^\\,+])+),/.exec(normalDn(dn))?.[1];
  if (value === undefined) return [];
  return [
    value.replace(/((?:\\[\da-f]{2})+)|\\(.)/g, (_, bytes: string, character?: string) =>
      character === undefined ? Buffer.from(bytes.replaceAll('\\', ''), 'hex').toString() : character,
    ),
  ];
}
