// Sign-in, site accounts and disabling against Samba's Active Directory, sssd and 389-ds. test/api/directory*.test.ts have the short forms.
import { afterAll, beforeAll, describe, expect, jest, test } from '@jest/globals';
import { DirectoryWatch } from '../../apps/api/src/identity/single-sign-on/directory-watch.js';
import { LOOK_UP, parseAccount } from '../../libs/dvos/src/linux/host/site-accounts.js';
import { startApi, type TestApi } from '../support/api.js';
import { freePort } from '../support/ports.js';
import { startPostgres } from '../support/postgres.js';
import { describeAsRoot, describeWith } from '../support/requirements.js';
import { startServers } from './servers.js';

jest.setTimeout(10 * 60_000);

const resources = new AsyncDisposableStack();
let servers: Awaited<ReturnType<typeof startServers>>;
let api: TestApi;

const user = async (name) => (await api.admin.get(`/users/${name}`)).expect(200);
const ruleFor = (group, role = 'member') => ({ groups: [{ group, role, tenant: 'physics' }] });

async function configure(...parts) {
  const value = Object.assign({ caCertificate: servers.caCertificate, givesSiteAccounts: true }, ...parts);
  (await api.admin.send('PUT', '/settings/signIn.directory', { value })).expect(200);
}

async function signIn(name, password = `Secret-${name}-1`) {
  const response = await fetch(`${api.url}/api/v1/auth/login`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ name, password }),
  });
  return response.ok ? 'ok' : (await response.json()).code;
}

async function statesAfterCheck(...names) {
  await api.app.get(DirectoryWatch).now();
  return Promise.all(names.map(async (name) => (await user(name)).state));
}

describeWith('mmdebstrap')('Real directories', () => {
  describeAsRoot('in namespaces', () => {
    beforeAll(async () => {
      servers = await startServers(resources);
      const postgres = resources.adopt(await startPostgres(), (server) => server.stop());
      api = resources.adopt(await startApi(await postgres.createDatabase()), (server) => server.stop());
      (await api.admin.post('/tenants', { name: 'physics' })).expect(201);
    });
    afterAll(() => resources.disposeAsync());

    describe('Active Directory', () => {
      const base = 'dc=ad,dc=example,dc=org';
      const setting = {
        url: 'ldaps://127.0.0.1',
        bindDn: 'drvs@ad.example.org',
        bindPassword: 'Secret-drvs-1',
        peopleBase: base,
        groupsBase: base,
        nameAttribute: 'sAMAccountName',
        accountDomain: 'ad.example.org',
        ...ruleFor('Physics'),
      };
      beforeAll(async () => {
        await servers.setUp('active-directory.sh');
        await configure(setting);
      });

      test('nested and primary groups match a rule, by cn and by DN', async () => {
        const attempts = async () => [await signIn('AGarcia'), await signIn('carla'), await signIn('beto')];
        expect(await attempts()).toEqual(['ok', 'ok', 'NotAllowed']);
        await servers.sh('samba-tool group addmembers Lasers Physics');
        await configure(
          setting,
          { url: 'ldap://127.0.0.1', groupsBase: undefined },
          ruleFor(`cn=physics, cn=users,${base}`),
        );
        expect(await attempts()).toEqual(['ok', 'ok', 'NotAllowed']);
        await configure(setting, ruleFor('Domain Users'));
        expect(await signIn('beto')).toBe('ok');
        await configure(setting);
      });

      test('a qualified name and a principal name lead to the same user', async () => {
        await servers.sh('samba-tool user rename AGarcia --upn ana.garcia@ad.example.org');
        for (const name of ['agarcia@AD.example.org', 'Ana.Garcia@ad.example.org']) {
          expect(await signIn(name, 'Secret-AGarcia-1')).toBe('ok');
          (await api.admin.get(`/users/${name.toLowerCase()}`)).expect(404);
        }
        expect(await signIn('agarcia', 'wrong')).toBe('NotAuthenticated');
      });

      test('sssd knows the site account, with its nested groups', async () => {
        const { siteAccount } = await user('agarcia');
        const account = parseAccount(siteAccount, (await servers.sh(LOOK_UP, siteAccount)).split('\n'));
        expect(account).toMatchObject({ name: 'agarcia@ad.example.org', home: '/home/ad/agarcia' });
        expect(account.groups.map(({ name }) => name).sort()).toEqual(
          ['domain users', 'lasers', 'optics', 'physics'].map((name) => `${name}@ad.example.org`),
        );
        expect((await servers.sh('id -nu "$1"', String(account.uid))).trim()).toBe(siteAccount);
      });

      test('a disabled, expired or deleted person is disabled, until the directory has them again', async () => {
        const names = ['agarcia', 'carla', 'beto'];
        expect(await statesAfterCheck(...names)).toEqual(['active', 'active', 'active']);
        await servers.sh(
          'samba-tool user disable AGarcia; samba-tool user setexpiry carla --days 0; samba-tool user delete beto',
        );
        expect(await statesAfterCheck(...names)).toEqual(['disabled', 'disabled', 'disabled']);
        expect(await signIn('AGarcia')).toBe('NotAuthenticated');
        await servers.sh('samba-tool user enable AGarcia; samba-tool user setexpiry carla --noexpiry');
        expect(await statesAfterCheck(...names)).toEqual(['active', 'active', 'disabled']);
      });
    });

    describe('389-ds with the tree of FreeIPA', () => {
      const base = 'dc=ipa,dc=example,dc=org';
      const dnOf = (name) => `uid=${name},cn=users,cn=accounts,${base}`;
      const setLock = (name, value) =>
        servers.sh(
          'printf %s "$1" | ldapmodify -Y EXTERNAL -H ldapi://%2frun%2fslapd-ipa.socket',
          `dn: ${dnOf(name)}\nchangetype: modify\nreplace: nsAccountLock\nnsAccountLock: ${value}\n`,
        );
      let setting: object;
      beforeAll(async () => {
        const [plainPort, port] = [await freePort(), await freePort()];
        await servers.setUp('389-ds.sh', String(plainPort), String(port));
        for (const name of ['agarcia', 'carla'])
          (await api.admin.patch(`/users/${name}`, { oidcSubject: null })).expect(200);
        setting = {
          url: `ldaps://127.0.0.1:${port}`,
          bindDn: dnOf('drvs'),
          bindPassword: 'Secret-drvs-1',
          peopleBase: base,
          groupsBase: `cn=groups,cn=accounts,${base}`,
          ...ruleFor('physics'),
        };
        await configure(setting);
      });

      test('people of a nested group sign in, though the compat tree has their names again', async () => {
        expect([
          await signIn('dora'),
          await signIn('eva@ipa.example.org', 'Secret-eva-1'),
          await signIn('fran'),
        ]).toEqual(['ok', 'ok', 'ok']);
        expect(await user('eva')).toMatchObject({
          siteAccount: 'eva',
          oidcSubject: expect.stringMatching(/^ldap\|.{36}$/),
        });
      });

      test('a lockout after wrong passwords is no outage, and disables nobody', async () => {
        for (let count = 0; count < 3; count++)
          expect(await signIn('fran', 'wrong')).toBe('NotAuthenticated');
        expect(await signIn('fran')).toBe('NotAuthenticated');
        expect(await statesAfterCheck('fran')).toEqual(['active']);
      });

      test('nsAccountLock disables a person until it is lifted', async () => {
        await setLock('dora', 'TRUE');
        expect(await statesAfterCheck('dora', 'eva')).toEqual(['disabled', 'active']);
        expect(await signIn('dora')).toBe('NotAuthenticated');
        await setLock('dora', 'FALSE');
        expect(await signIn('dora')).toBe('ok');
      });

      test('an anonymous search, which sees no identifiers, disables nobody', async () => {
        await configure(setting, { bindDn: undefined, bindPassword: undefined });
        expect(await statesAfterCheck('dora', 'eva', 'fran')).toEqual(['active', 'active', 'active']);
      });
    });
  });
});
