import { mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { proveByLdap } from '../../apps/api/src/identity/single-sign-on/ldap.js';
import { Database } from '../../apps/api/src/platform/database/database.js';
import { ApiClient, startApi, type TestApi } from '../support/api.js';
import { ApiProcess } from '../support/api-process.js';
import { startDirectory } from '../support/directory-server.js';
import { startPostgres, type TestPostgres } from '../support/postgres.js';
import { describeWith } from '../support/requirements.js';

let postgres: TestPostgres;
let api: TestApi;
let directory: Awaited<ReturnType<typeof startDirectory>>;

const groups = [
  { group: 'staff', role: 'tenant-admin', tenant: 'physics' },
  { group: 'students', role: 'member', tenant: 'physics' },
];
const configure = (more = {}) =>
  api.admin.send('PUT', '/settings/signIn.directory', {
    value: { ...directory.setting, groups, givesSiteAccounts: true, ...more },
  });
const user = async (name) => (await api.admin.get(`/users/${name}`)).expect(200);

async function signIn(name, password = name + name) {
  const response = await fetch(`${api.url}/api/v1/auth/login`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ name, password }),
  });
  return response.ok ? 'ok' : (await response.json()).code;
}

describeWith('slapd')('Sign-in by LDAP', () => {
  beforeAll(async () => {
    postgres = await startPostgres();
    api = await startApi(await postgres.createDatabase());
    directory = await startDirectory({
      staff: ['rosa'],
      students: ['ana', 'beto', 'dora', 'chief', 'fran', 'gil', 'hugo', 'IRuiz'],
      alumni: ['eva'],
    });
    (await api.admin.post('/tenants', { name: 'physics' })).expect(201);
    expect((await configure()).expect(200)).toMatchObject({ value: { bindPassword: '(set)' } });
  }, 120_000);
  afterAll(async () => {
    await directory?.stop();
    await api?.stop();
    await postgres?.stop();
  });

  it('gives people the role of their group, their profile and their site account', async () => {
    expect([await signIn('Ana', 'anaana'), await signIn('rosa'), await signIn('eva')]).toEqual([
      'ok',
      'ok',
      'NotAllowed',
    ]);
    expect(await user('ana')).toMatchObject({
      role: 'member',
      tenant: 'physics',
      email: 'ana@example.org',
      siteAccount: 'ana',
    });
    expect(await user('rosa')).toMatchObject({ role: 'tenant-admin', displayName: 'rosa campus' });
  });

  it('refuses a wrong or empty password, filter syntax, and other spellings of a name', async () => {
    const setting = { ...directory.setting, nameAttribute: 'uid', groups } as never;
    expect(await signIn('ana', 'wrong')).toBe('NotAuthenticated');
    expect(await proveByLdap(setting, 'ana', '')).toBeNull();
    for (const name of ['an*', '*', 'ana)(uid=*', 'an\\61', ' ana', 'ana\0'])
      expect(await proveByLdap(setting, name, 'anaana')).toBeNull();
  });

  it('gives a name with capitals its groups, and the account that the nodes know', async () => {
    (await configure({ groups: [{ ...groups[1], group: 'Students' }] })).expect(200);
    expect(await signIn('iruiz', 'IRuizIRuiz')).toBe('ok');
    expect(await user('iruiz')).toMatchObject({ role: 'member', siteAccount: 'IRuiz' });
    (await configure({ accountDomain: 'example.org' })).expect(200);
    expect(await signIn('iruiz@other.org', 'IRuizIRuiz')).toBe('NotAuthenticated');
    expect(await signIn('IRuiz@example.org', 'IRuizIRuiz')).toBe('ok');
    expect((await user('iruiz')).siteAccount).toBe('IRuiz@example.org');
    await directory.replacePerson('IRuiz');
    expect(await signIn('iruiz', 'IRuizIRuiz')).toBe('NotAllowed');
    expect((await user('iruiz')).siteAccount).toBeNull();
    (await configure()).expect(200);
  });

  it('uses StartTLS, and trusts no other certificate', async () => {
    (await configure({ url: directory.plainUrl })).expect(200);
    expect(await signIn('ana')).toBe('ok');
    for (const url of [directory.plainUrl, directory.setting.url]) {
      (await configure({ url, caCertificate: undefined })).expect(200);
      expect(await signIn('ana')).toBe('DirectoryUnreachable');
    }
    (await configure()).expect(200);
  });

  it('trusts the authorities of the system', async () => {
    await using resources = new AsyncDisposableStack();
    const folder = resources.use(mkdtempDisposableSync(join(tmpdir(), 'drvs-trust-'))).path;
    const { caCertificate, ...setting } = directory.setting;
    writeFileSync(join(folder, 'bundle'), caCertificate);
    const other = await ApiProcess.on(await postgres.createDatabase(), folder, {
      SSL_CERT_FILE: join(folder, 'bundle'),
    });
    resources.defer(() => other.kill());
    await other.start();
    const admin = new ApiClient(other.url, (await other.bootstrap()).token);
    const value = { ...setting, groups: [{ group: 'staff', role: 'auditor' }] };
    (await admin.send('PUT', '/settings/signIn.directory', { value })).expect(200);
    (await new ApiClient(other.url, null).post('/auth/login', { name: 'rosa', password: 'rosarosa' })).expect(
      200,
    );
  }, 120_000);

  it('gives nobody the user of a former owner of the name, or an administrator’s', async () => {
    expect(await signIn('dora')).toBe('ok');
    await directory.replacePerson('dora');
    (await api.admin.post('/users', { name: 'chief', role: 'supra-admin' })).expect(201);
    expect([await signIn('dora'), await signIn('chief')]).toEqual(['NotAllowed', 'NotAllowed']);
    expect((await user('dora')).siteAccount).toBeNull();
  });

  it('follows a renamed entry with its site account, also one of 0.4.0, and keeps a mapping by hand', async () => {
    (await configure({ newcomersTo: 'physics' })).expect(200);
    expect([await signIn('fran'), await signIn('gil')]).toEqual(['ok', 'ok']);
    (await api.admin.patch('/users/gil', { siteAccount: 'gil' })).expect(200);
    const migration = new URL(
      '../../prisma/migrations/20270104000000_identity_links/migration.sql',
      import.meta.url,
    );
    await api.app
      .get(Database)
      .pool.query(`ALTER TABLE app_user DROP links_by_name, DROP site_account_from_directory;
      ${readFileSync(migration, 'utf8')}`);
    for (const name of ['fran', 'gil']) {
      await directory.renamePerson(name, `${name}2`);
      expect(await signIn(`${name}2`, name + name)).toBe('ok');
    }
    expect([(await user('fran')).siteAccount, (await user('gil')).siteAccount]).toEqual(['fran2', 'gil']);
    expect((await api.admin.get('/users/fran/sessions')).expect(200).items).toHaveLength(1);
    (await configure()).expect(200);
  });

  it('takes a site account away with the link that gave it', async () => {
    expect(await signIn('hugo')).toBe('ok');
    expect((await api.admin.patch('/users/hugo', { oidcSubject: null })).expect(200).siteAccount).toBeNull();
    expect(await signIn('hugo')).toBe('NotAllowed');
  });

  it('lets no department’s administrator reach a site account', async () => {
    const department = await api.clientFor('tenant-admin', 'physics');
    const { password } = (await department.post('/users', { name: 'beto', role: 'member' })).expect(201);
    (await department.patch('/users/beto', { siteAccount: 'rosa' })).expect(403);
    expect(await signIn('beto')).toBe('NotAllowed');
    (await department.patch('/users/beto', { linksByName: true })).expect(200);
    expect([await signIn('beto', password), await signIn('beto'), await signIn('beto', password)]).toEqual([
      'ok',
      'ok',
      'NotAuthenticated',
    ]);
    for (const change of [
      { password: 'a long new password' },
      { email: 'other@example.org' },
      { oidcSubject: null },
    ])
      (await department.patch('/users/beto', change)).expect(403);
    (await api.admin.patch('/tenants/physics', { allowedDvos: ['linux'] })).expect(200);
    const drvm = { name: 'hpc', dvos: 'linux', accounts: 'site', cpu: 1, memoryMiB: 512, diskGiB: 1 };
    expect((await department.post('/drvms', drvm)).expect(403).detail).toContain(
      'only a supra-administrator',
    );
  });

  it('says so when the directory is down, and local passwords still work', async () => {
    const { password } = (await api.admin.post('/users', { name: 'local', role: 'supra-admin' })).expect(201);
    await directory.stop();
    expect([await signIn('ana'), await signIn('local', 'wrong'), await signIn('local', password)]).toEqual([
      'DirectoryUnreachable',
      'NotAuthenticated',
      'ok',
    ]);
  });
});
