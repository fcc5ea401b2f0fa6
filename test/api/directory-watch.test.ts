import { randomUUID } from 'node:crypto';
import { afterAll, beforeAll, beforeEach, expect, it } from '@jest/globals';
import { DirectoryWatch } from '../../apps/api/src/identity/single-sign-on/directory-watch.js';
import { SshLogins } from '../../apps/api/src/interactive/ssh/ssh-logins.js';
import { ApiClient, startApi, type TestApi } from '../support/api.js';
import { startDirectory } from '../support/directory-server.js';
import { startPostgres, type TestPostgres } from '../support/postgres.js';
import { describeWith } from '../support/requirements.js';
import { newSshKey } from '../support/ssh-key.js';

const NAMES = ['ana', 'beto', 'carla', 'dora', 'eva'];
const WORKING = { state: 'active', session: 200, token: 200, key: true };
const SHUT_OUT = { state: 'disabled', session: 401, token: 401, key: false };

let postgres: TestPostgres;
let api: TestApi;
let directory: Awaited<ReturnType<typeof startDirectory>>;

const check = () => api.app.get(DirectoryWatch).now();
const stateOf = async (name) => (await api.admin.get(`/users/${name}`)).expect(200).state;
const signIn = (name) => new ApiClient(api.url, null).post('/auth/login', { name, password: name + name });
const failedChecks = async () =>
  (await api.admin.get('/audit'))
    .expect(200)
    .items.filter(({ action }) => action === 'directory.check.failed')
    .map(({ details }) => details);

async function configure(more = {}) {
  const value = { ...directory.setting, newcomersTo: 'physics', ...more };
  (await api.admin.send('PUT', '/settings/signIn.directory', { value })).expect(200);
}

/** Gives a person a session, a token and an SSH key. @returns a function that tries them */
async function equip(name) {
  const login = await signIn(name);
  const headers = {
    cookie: login.headers.get('set-cookie').split(';')[0],
    'x-csrf-token': login.expect(200).csrfToken,
  };
  const browser = new ApiClient(api.url, null);
  const { token } = (
    await browser.post('/tokens', { name: `t-${randomUUID()}`, role: 'member' }, headers)
  ).expect(201);
  const { fingerprint } = (await browser.post('/ssh/keys', { key: newSshKey() }, headers)).expect(201);
  return async () => ({
    state: await stateOf(name),
    session: (await browser.get('/auth/me', headers)).status,
    token: (await new ApiClient(api.url, token).get('/auth/me')).status,
    key: (await api.app.get(SshLogins).findKey({ fingerprint })) !== null,
  });
}

describeWith('slapd')('Users follow their entry in the directory', () => {
  let anas: Awaited<ReturnType<typeof equip>>;
  beforeAll(async () => {
    postgres = await startPostgres();
    api = await startApi(await postgres.createDatabase());
    directory = await startDirectory({ students: NAMES });
    (await api.admin.post('/tenants', { name: 'physics' })).expect(201);
    await configure();
    anas = await equip('ana');
    for (const name of NAMES.slice(1)) (await signIn(name)).expect(200);
  }, 120_000);
  beforeEach(() => configure());
  afterAll(async () => {
    await directory?.stop();
    await api?.stop();
    await postgres?.stop();
  });

  it('takes the session, token and key of a disabled person for good, and enables the user again', async () => {
    const betos = await equip('beto');
    expect(await betos()).toEqual(WORKING);
    await directory.setDisabled('beto', true);
    (await signIn('beto')).expect(401);
    await check();
    expect([await anas(), await betos()]).toEqual([WORKING, SHUT_OUT]);
    expect((await api.admin.patch('/users/beto', { disabled: false })).expect(409).detail).toContain(
      'directory',
    );
    await directory.setDisabled('beto', false);
    await check();
    expect(await betos()).toEqual({ ...SHUT_OUT, state: 'active' });
  });

  it('enables a user at their sign-in, but not one whom an administrator has disabled', async () => {
    for (const name of ['beto', 'carla']) await directory.setDisabled(name, true);
    await check();
    (await api.admin.patch('/users/carla', { disabled: true })).expect(200);
    for (const name of ['beto', 'carla']) await directory.setDisabled(name, false);
    expect([(await signIn('beto')).status, (await signIn('carla')).status]).toEqual([200, 403]);
    await check();
    expect(await stateOf('carla')).toBe('disabled');
    (await api.admin.patch('/users/carla', { disabled: false })).expect(200);
  });

  it.each([
    ['a wrong bind password', { bindPassword: 'wrong' }, 'refuses bindDn'],
    [
      'a base that does not exist',
      { peopleBase: 'ou=gone,dc=example,dc=org' },
      'ou=gone,dc=example,dc=org does not exist',
    ],
    ['an unknown certificate', { caCertificate: undefined }, 'certificate'],
  ])('disables nobody with %s, and says so once in the audit', async (_, change, reason) => {
    await configure(change);
    await check();
    await check();
    expect(await anas()).toEqual(WORKING);
    expect((await failedChecks()).filter((entry) => entry.reason.includes(reason))).toHaveLength(1);
  });

  it('disables nobody who is renamed, or outside a changed base', async () => {
    await directory.renamePerson('carla', 'carla2');
    await directory.movePerson('dora');
    for (const ou of ['people', 'guests']) {
      await configure({ peopleBase: `ou=${ou},dc=example,dc=org` });
      await check();
      expect(await Promise.all(NAMES.map(stateOf))).toEqual(NAMES.map(() => 'active'));
    }
  });

  it('disables nobody when a server has none of the people', async () => {
    const other = await startDirectory({ students: ['zoe'] });
    await configure(other.setting);
    await check().finally(other.stop);
    expect(await anas()).toEqual(WORKING);
    expect((await failedChecks()).find(({ users }) => users)?.users.sort()).toEqual(NAMES);
  });

  it('shuts out a person whose entry is gone, and keeps their key for its return', async () => {
    const evas = await equip('eva');
    const { oidcSubject } = (await api.admin.get('/users/eva')).expect(200);
    await directory.removePerson('eva');
    await check();
    expect([await anas(), await evas()]).toEqual([WORKING, SHUT_OUT]);
    await directory.restorePerson('eva', oidcSubject.split('|')[1]);
    await check();
    expect(await evas()).toEqual({ ...WORKING, session: 401 });
  });

  it('changes nobody while the directory is down', async () => {
    await directory.setDisabled('beto', true);
    await check();
    await directory.stop();
    await check();
    expect([await anas(), await stateOf('beto')]).toEqual([WORKING, 'disabled']);
  });
});
