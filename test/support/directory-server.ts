// Debian's slapd on loopback, with TLS. Each person's password is their name twice.
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Attribute, Change, Client, Control } from 'ldapts';
import { freePort } from './ports.js';
import { siteAuthority } from './site-authority.js';
import { eventually } from './stack.js';

const BASE = 'dc=example,dc=org';
const ADMIN = `cn=admin,${BASE}`;

/** Lets the administrator write an entryUUID. */
const RELAX_RULES = '1.3.6.1.4.1.4203.666.5.12';

const personEntry = (name) => ({
  objectClass: ['inetOrgPerson', 'shadowAccount'],
  uid: name,
  cn: `${name} campus`,
  sn: name,
  mail: `${name}@example.org`,
  userPassword: name + name,
});

/** @param groups their members, by name */
export async function startDirectory(groups: Record<string, string[]>) {
  const folder = mkdtempSync(join(tmpdir(), 'drvs-ldap-'));
  const authority = await siteAuthority();
  const { cert, key } = await authority.server(10);
  const settings = [
    ...['core', 'cosine', 'nis', 'inetorgperson'].map((name) => `include /etc/ldap/schema/${name}.schema`),
    // As in Active Directory, a name with an empty password binds anonymously.
    'allow bind_anon_dn',
    'moduleload /usr/lib/ldap/back_mdb',
    'TLSCertificateFile cert',
    'TLSCertificateKeyFile key',
    'security tls=1',
    'database mdb',
    `suffix ${BASE}`,
    `rootdn ${ADMIN}`,
    'rootpw secret',
    'directory data',
  ];
  const entries = {
    [BASE]: { objectClass: ['dcObject', 'organization'], dc: 'example', o: 'example' },
    ...Object.fromEntries(
      ['people', 'groups', 'guests'].map((ou) => [
        `ou=${ou},${BASE}`,
        { objectClass: 'organizationalUnit', ou },
      ]),
    ),
    ...Object.fromEntries(
      Object.values(groups)
        .flat()
        .map((name) => [`uid=${name},ou=people,${BASE}`, personEntry(name)]),
    ),
    ...Object.fromEntries(
      Object.entries(groups).map(([cn, memberUid], nth) => [
        `cn=${cn},ou=groups,${BASE}`,
        { objectClass: 'posixGroup', cn, gidNumber: 5000 + nth, memberUid },
      ]),
    ),
  };
  const lines = (entry) =>
    Object.entries(entry)
      .flatMap(([name, values]) => [values].flat().map((value) => `${name}: ${value}\n`))
      .join('');
  mkdirSync(join(folder, 'data'));
  for (const [name, text] of Object.entries({ cert, key, settings: `${settings.join('\n')}\n` }))
    writeFileSync(join(folder, name), text);
  execFileSync('/usr/sbin/slapadd', ['-f', 'settings'], {
    cwd: folder,
    input: Object.entries(entries)
      .map(([dn, entry]) => lines({ dn, ...entry }))
      .join('\n'),
  });
  const [plainPort, port] = [await freePort(), await freePort()];
  const [plainUrl, url] = [`ldap://127.0.0.1:${plainPort}`, `ldaps://127.0.0.1:${port}`];
  const server = spawn('/usr/sbin/slapd', ['-d', '0', '-f', 'settings', '-h', `${plainUrl} ${url}`], {
    cwd: folder,
    stdio: ['ignore', 'ignore', 'inherit'],
  });
  const exited = once(server, 'exit');
  await eventually('slapd listens', async () => {
    const socket = connect(port, '127.0.0.1');
    await once(socket, 'connect');
    return socket.destroy();
  });
  const asAdmin = async (work: (client: Client) => Promise<void>) => {
    const client = new Client({ url, tlsOptions: { ca: authority.root } });
    await client.bind(ADMIN, 'secret');
    await work(client).finally(() => client.unbind());
  };
  const dnOf = (name: string) => `uid=${name},ou=people,${BASE}`;
  return {
    plainUrl,
    /** For `signIn.directory`. */
    setting: {
      url,
      caCertificate: authority.root,
      bindDn: ADMIN,
      bindPassword: 'secret',
      peopleBase: `ou=people,${BASE}`,
      groupsBase: `ou=groups,${BASE}`,
    },
    /** Gives the name to a new entry, as when its person has left. */
    replacePerson: (name: string) =>
      asAdmin(async (client) => {
        await client.del(dnOf(name));
        await client.add(dnOf(name), personEntry(name));
      }),
    renamePerson: (from: string, to: string) => asAdmin((client) => client.modifyDN(dnOf(from), `uid=${to}`)),
    removePerson: (name: string) => asAdmin((client) => client.del(dnOf(name))),
    restorePerson: (name: string, entryUUID: string) =>
      asAdmin((client) =>
        client.add(
          dnOf(name),
          { ...personEntry(name), entryUUID },
          new Control(RELAX_RULES, { critical: true }),
        ),
      ),
    /** To the base `ou=guests`. */
    movePerson: (name: string) =>
      asAdmin((client) => client.modifyDN(dnOf(name), `uid=${name},ou=guests,${BASE}`)),
    setDisabled(name: string, isDisabled: boolean) {
      const modification = new Attribute({ type: 'shadowExpire', values: [isDisabled ? '1' : '-1'] });
      return asAdmin((client) =>
        client.modify(dnOf(name), new Change({ operation: 'replace', modification })),
      );
    },
    async stop() {
      server.kill();
      await exited;
      rmSync(folder, { recursive: true, force: true });
    },
  };
}
