/** A connection to an LDAP directory, always over TLS with a verified certificate. */
import { isIP } from 'node:net';
import {
  Client,
  type Entry,
  EqualityFilter,
  type Filter,
  NoSuchObjectError,
  OrFilter,
  ResultCodeError,
} from 'ldapts';
import type { Directory } from '../../platform/settings/settings.js';

const TIMEOUT_MS = 10_000;
/** Well below the servers' limits on a result, which start at 100 entries. */
const VALUES_PER_SEARCH = 40;
const BINARY_ATTRIBUTES = ['objectGUID', 'objectSid'];
/**
 * The result codes of a bind that concern the person, and not the server (RFC 4511, appendix A). Besides 49, 389-ds
 * sends 19 after too many wrong passwords, 48 for an entry without a password, and 53 for a disabled one.
 */
const REFUSALS = [19, 48, 49, 53];

/** Binary values are in hexadecimal. */
export const valuesOf = (entry: Entry, attribute: string): string[] =>
  Object.entries(entry)
    .filter(([name]) => name.toLowerCase() === attribute.toLowerCase())
    .flatMap(([, values]) => [values].flat())
    .map((value) => (typeof value === 'string' ? value : value.toString('hex')));

/** Only A to Z: the Kelvin sign would turn into a k, and so into another's name. */
export const lowerCase = (text: string): string => text.replace(/[A-Z]/g, (letter) => letter.toLowerCase());

/** For comparing DNs, whose letter case and spaces after commas do not count. */
export const normalDn = (dn: string): string =>
  lowerCase(dn).replace(/(\\.)|, +/g, (_, escaped) => escaped ?? ',');

export const isAtOrBelow = (dn: string, base: string): boolean =>
  `,${normalDn(dn)}`.endsWith(`,${normalDn(base)}`);

/** The filter is built as a value, so no character of a name is syntax. */
export const anyOf = (pairs: readonly (readonly [attribute: string, value: string | Buffer])[]): Filter =>
  new OrFilter({ filters: pairs.map(([attribute, value]) => new EqualityFilter({ attribute, value })) });

export class LdapConnection implements AsyncDisposable {
  #hasConnected = false;

  private constructor(private readonly client: Client) {}

  /** Binds as `bindDn`, if there is one. */
  static async open({ url, caCertificate: ca, bindDn, bindPassword }: Directory): Promise<LdapConnection> {
    const host = new URL(url).hostname.replace(/^\[|\]$/g, '');
    const tls = { ca, host, ...(isIP(host) === 0 && { servername: host }) };
    const isTls = /^ldaps/i.test(url);
    const connection = new LdapConnection(
      new Client({ url, timeout: TIMEOUT_MS, connectTimeout: TIMEOUT_MS, ...(isTls && { tlsOptions: tls }) }),
    );
    try {
      if (!isTls) await connection.#use().startTLS(tls);
      if (bindDn !== undefined)
        await connection
          .#use()
          .bind(bindDn, bindPassword)
          .catch((cause: Error) => {
            if (!(cause instanceof ResultCodeError)) throw cause;
            throw new Error(`the server refuses bindDn and bindPassword (${cause.message.trim()})`, {
              cause,
            });
          });
      return connection;
    } catch (error) {
      await connection[Symbol.asyncDispose]();
      throw error;
    }
  }

  async search(base: string, filter: Filter, attributes: string[]): Promise<Entry[]> {
    const options = { filter, attributes, explicitBufferAttributes: BINARY_ATTRIBUTES };
    try {
      return (await this.#use().search(base, options)).searchEntries;
    } catch (error) {
      // The client's own message is only the code.
      if (error instanceof NoSuchObjectError)
        error.message = `${base} does not exist, or bindDn may not search it`;
      throw error;
    }
  }

  /** The entries whose attribute has one of any number of values. */
  async searchAny(
    base: string,
    attribute: string,
    values: readonly (string | Buffer)[],
    attributes: string[],
  ): Promise<Entry[]> {
    const entries: Entry[] = [];
    for (let at = 0; at < values.length; at += VALUES_PER_SEARCH) {
      const filter = anyOf(values.slice(at, at + VALUES_PER_SEARCH).map((value) => [attribute, value]));
      entries.push(...(await this.search(base, filter, attributes)));
    }
    return entries;
  }

  /** The root of the server's tree that holds this DN, or the DN itself if the server does not tell. */
  async rootOf(dn: string): Promise<string> {
    const { searchEntries } = await this.#use().search('', { scope: 'base', attributes: ['namingContexts'] });
    const roots = searchEntries.flatMap((entry) => valuesOf(entry, 'namingContexts'));
    return roots.filter((root) => isAtOrBelow(dn, root)).sort((a, b) => b.length - a.length)[0] ?? dn;
  }

  /** Binds as that entry. */
  async acceptsPassword(dn: string, password: string): Promise<boolean> {
    // A server takes an empty password for an anonymous bind, which succeeds (RFC 4513, section 5.1.2).
    if (password === '') return false;
    try {
      await this.#use().bind(dn, password);
      return true;
    } catch (error) {
      if (error instanceof ResultCodeError && REFUSALS.includes(error.code)) return false;
      throw error;
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    // The result stands if the connection is gone already.
    await this.client.unbind().catch(() => undefined);
  }

  /** The client would connect again by itself, and then anonymously and without StartTLS. */
  #use(): Client {
    if (this.#hasConnected && !this.client.isConnected)
      throw new Error('the server has closed the connection');
    this.#hasConnected = true;
    return this.client;
  }
}
