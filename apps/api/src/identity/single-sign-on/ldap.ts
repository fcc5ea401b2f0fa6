/** Checks a password against an LDAP directory, always over TLS with a verified certificate. */
import { isIP } from 'node:net';
import { Client, type Entry, EqualityFilter, InvalidCredentialsError, OrFilter } from 'ldapts';
import type { Directory } from '../../platform/settings/settings.js';
import { DisplayName, Email } from '../users/user-input.js';
import type { ProvenPerson } from './claims.js';

export const LDAP_ISSUER = 'ldap';
const TIMEOUT_MS = 10_000;

const valuesOf = (entry: Entry, attribute: string): string[] =>
  Object.entries(entry)
    .filter(([name]) => name.toLowerCase() === attribute.toLowerCase())
    .flatMap(([, values]) => [values].flat())
    .map((value) => (typeof value === 'string' ? value : value.toString('hex')));

/** @returns null for a wrong name or password. @throws Error if the directory cannot tell */
export async function proveByLdap(
  directory: Directory,
  name: string,
  password: string,
): Promise<ProvenPerson | null> {
  // A server takes an empty password for an anonymous bind, which succeeds (RFC 4513, section 5.1.2).
  if (password === '') return null;
  const { url, caCertificate: ca, bindDn, bindPassword } = directory;
  const host = new URL(url).hostname.replace(/^\[|\]$/g, '');
  const tls = { ca, host, ...(isIP(host) === 0 && { servername: host }) };
  const isTls = /^ldaps/i.test(url);
  const client = new Client({
    url,
    timeout: TIMEOUT_MS,
    connectTimeout: TIMEOUT_MS,
    ...(isTls && { tlsOptions: tls }),
  });
  // The client would connect again by itself, and then without StartTLS.
  const connected = (): Client => {
    if (!client.isConnected) throw new Error('the server has closed the connection');
    return client;
  };
  try {
    if (!isTls) await client.startTLS(tls);
    if (bindDn !== undefined) await (isTls ? client : connected()).bind(bindDn, bindPassword);
    const entry = await findPerson(isTls ? client : connected(), directory, name);
    if (entry === undefined) return null;
    const groups = await groupsOf(connected(), directory, entry, name);
    try {
      await connected().bind(entry.dn, password);
    } catch (error) {
      if (error instanceof InvalidCredentialsError) return null;
      throw error;
    }
    return { ...personOf(entry), name, groups };
  } finally {
    // The result stands if the connection is gone already.
    await client.unbind().catch(() => undefined);
  }
}

/** The filter is built as a value, so no character of a name is syntax. A server also matches other spellings of a name. */
async function findPerson(
  client: Client,
  { peopleBase, nameAttribute }: Directory,
  name: string,
): Promise<Entry | undefined> {
  const { searchEntries } = await client.search(peopleBase, {
    filter: new EqualityFilter({ attribute: nameAttribute, value: name }),
    attributes: [nameAttribute, 'entryUUID', 'objectGUID', 'displayName', 'cn', 'mail', 'memberOf'],
    explicitBufferAttributes: ['objectGUID'],
  });
  const [entry, other] = searchEntries;
  if (other) throw new Error(`several entries have the ${nameAttribute} ${name}`);
  const lower = (text: string): string => text.replace(/[A-Z]/g, (letter) => letter.toLowerCase());
  return entry && valuesOf(entry, nameAttribute).map(lower).includes(name) ? entry : undefined;
}

async function groupsOf(
  client: Client,
  { groupsBase }: Directory,
  entry: Entry,
  name: string,
): Promise<string[]> {
  const listed = valuesOf(entry, 'memberOf');
  if (groupsBase === undefined) return listed;
  const filters = Object.entries({ member: entry.dn, uniqueMember: entry.dn, memberUid: name }).map(
    ([attribute, value]) => new EqualityFilter({ attribute, value }),
  );
  const { searchEntries } = await client.search(groupsBase, {
    filter: new OrFilter({ filters }),
    attributes: ['cn'],
  });
  return [...listed, ...searchEntries.flatMap((group) => valuesOf(group, 'cn'))];
}

/** A name or a DN can pass to another person, and the entry's UUID cannot. */
function personOf(entry: Entry): Pick<ProvenPerson, 'subject' | 'displayName' | 'email'> {
  const first = (...attributes: string[]): string | undefined =>
    attributes.flatMap((each) => valuesOf(entry, each))[0];
  const id = first('entryUUID', 'objectGUID');
  if (id === undefined) throw new Error(`${entry.dn} has neither an entryUUID nor an objectGUID`);
  return {
    subject: `${LDAP_ISSUER}|${id}`,
    displayName: DisplayName.safeParse(first('displayName', 'cn')).data,
    email: Email.safeParse(first('mail')).data,
  };
}
