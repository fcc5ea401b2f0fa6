import type { LoginView, NewTokenView, Problem, UserView } from '@drvs/contracts';
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { Database } from '../../apps/api/src/platform/database/database.js';
import { ApiClient, startApi, type TestApi } from '../support/api.js';
import { startPostgres, type TestPostgres } from '../support/postgres.js';

const PASSWORD = 'the first password';
const PAST = '2020-01-01T00:00:00.000Z';
let postgres: TestPostgres;
let api: TestApi;
let anonymous: ApiClient;
let database: Database['unrestricted'];

beforeAll(async () => {
  postgres = await startPostgres();
  api = await startApi(await postgres.createDatabase());
  anonymous = new ApiClient(api.url, null);
  database = api.app.get(Database).unrestricted;
  for (const name of ['physics', 'biology']) (await api.admin.post('/tenants', { name })).expect(201);
});
afterAll(async () => {
  await api?.stop();
  await postgres?.stop();
});

type Session = Record<string, string>;
const create = (name: string, more = {}) =>
  api.admin.post<UserView & Problem>('/users', {
    name,
    role: 'member',
    tenant: 'physics',
    password: PASSWORD,
    ...more,
  });
const change = (name: string, body: object) => api.admin.patch<UserView & Problem>(`/users/${name}`, body);
const login = (name: string, more = {}) =>
  anonymous.post<LoginView & Problem>('/auth/login', { name, password: PASSWORD, ...more });
const works = async (session: Session) => (await anonymous.get('/auth/me', session)).status === 200;

async function signIn(name: string, more = {}): Promise<Session> {
  const answer = await login(name, more);
  const { csrfToken } = answer.expect(200);
  return { cookie: answer.headers.get('set-cookie')!.split(';')[0]!, 'x-csrf-token': csrfToken };
}

/** A new user with a session and a token, each as request headers. */
async function person(name: string, more = {}) {
  const { role, tenant } = (await create(name, more)).expect(201);
  const session = await signIn(name);
  const made = await anonymous.post<NewTokenView>('/tokens', { name: 'ci', role, tenant }, session);
  return { session, token: { authorization: `Bearer ${made.expect(201).token}` } };
}

async function graphql(query: string, headers: Session = { authorization: `Bearer ${api.admin.token}` }) {
  const response = await fetch(`${api.url}/graphql`, {
    method: 'POST',
    headers: { 'content-type': 'application/json', ...headers },
    body: JSON.stringify({ query }),
  });
  return response.json();
}

describe('a profile', () => {
  test('may have an address as its name, which signs in in any letter case', async () => {
    const profile = { displayName: ' Ana <b>Núñez</b> ', email: 'Ana@Uni.edu' };
    (await create('ana+lab@uni.edu', profile)).expect(201);
    expect((await api.admin.get(`/users/${encodeURIComponent('ana+lab@uni.edu')}`)).body).toMatchObject({
      displayName: 'Ana <b>Núñez</b>',
      email: 'ana@uni.edu',
      state: 'active',
    });
    expect((await login('Ana+Lab@Uni.edu')).expect(200).user.name).toBe('ana+lab@uni.edu');
  });

  test.each([
    ['name', 'ana@'],
    ['name', 'a@b@c'],
    ['name', `ana@${'u'.repeat(97)}`],
    ['email', 'ana@uni.edu, eve@uni.edu'],
    ['displayName', 'Ana\nBcc: eve'],
    ['expiresAt', '2027-02-30T00:00:00Z'],
  ])('refuses the %s %j', async (field, value) => {
    expect((await create('refused', { [field]: value })).expect(400).field).toBe(field);
  });

  test('keeps what a change does not mention, and null clears a field', async () => {
    const expiresAt = '2099-01-01T00:00:00.000Z';
    const { session } = await person('bea', { displayName: 'Bea', email: 'bea@uni.edu', expiresAt });
    const { data } = await graphql(
      'mutation { changeUser(name: "bea", input: { email: null }) { displayName email expiresAt } }',
    );
    expect(data.changeUser).toEqual({ displayName: 'Bea', email: null, expiresAt });
    expect(await works(session)).toBe(true);
  });

  test('is edited by its owner: the address with the password, the expiry never', async () => {
    const { session } = await person('caro', { role: 'tenant-admin' });
    const own = (body: object) => anonymous.patch<Problem>('/users/caro', body, session);
    (await own({ displayName: 'Caro' })).expect(200);
    expect((await own({ email: 'caro@uni.edu' })).expect(403).field).toBe('currentPassword');
    (await own({ email: 'caro@uni.edu', currentPassword: PASSWORD })).expect(200);
    (await own({ expiresAt: null })).expect(403);
    (await own({ disabled: true })).expect(403);
  });
});

describe('an inactive account', () => {
  test('loses its sessions, tokens and open streams when it is disabled', async () => {
    const { session, token } = await person('dora');
    const stream = await fetch(`${api.url}/api/v1/events`, {
      headers: { ...token, accept: 'text/event-stream' },
    });
    expect(stream.headers.get('content-type')).toContain('text/event-stream');
    const ended = stream.text().catch(() => '');
    expect((await change('dora', { disabled: true })).expect(200).state).toBe('disabled');
    await ended;
    expect((await login('dora')).body).toMatchObject({
      code: 'AccountInactive',
      detail: 'the account dora is disabled',
    });
    expect((await login('dora', { password: 'wrong' })).body.code).toBe('NotAuthenticated');

    (await change('dora', { disabled: false })).expect(200);
    expect([await works(session), await works(token), await works(await signIn('dora'))]).toEqual([
      false,
      false,
      true,
    ]);
  });

  test('loses them when its expiry passes, and an extension does not revive them', async () => {
    const { session, token } = await person('eli');
    await database.user.update({ where: { name: 'eli' }, data: { expiresAt: PAST } });
    expect([await works(session), await works(token)]).toEqual([false, false]);
    expect((await login('eli')).expect(403).detail).toBe('the account eli has expired');

    expect((await change('eli', { expiresAt: null })).expect(200).state).toBe('active');
    expect([await works(session), await works(token), await works(await signIn('eli'))]).toEqual([
      false,
      false,
      true,
    ]);
  });

  test('does not count as the remaining supra-administrator', async () => {
    const { session } = await person('guest', {
      role: 'supra-admin',
      tenant: null,
      expiresAt: '2099-01-01T00:00:00Z',
    });
    for (const body of [{ disabled: true }, { expiresAt: PAST }])
      expect((await anonymous.patch<Problem>('/users/admin', body, session)).body.code).toBe('StateConflict');
  });
});
