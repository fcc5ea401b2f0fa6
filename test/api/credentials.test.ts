import type { NewTokenView, Page, Problem, TokenView } from '@drvs/contracts';
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { askerFor } from '../../apps/api/src/drvms/access/person.js';
import { RevokedHostTokens } from '../../apps/api/src/identity/tokens/revoked-host-tokens.js';
import { recoverAdministrator } from '../../apps/api/src/identity/users/recover-administrator.js';
import { SshLogins } from '../../apps/api/src/interactive/ssh/ssh-logins.js';
import { newApiToken } from '../../apps/api/src/platform/access/secrets.js';
import type { AuditView } from '../../apps/api/src/platform/audit/audit.service.js';
import { CONFIG } from '../../apps/api/src/platform/config/config.js';
import { Database } from '../../apps/api/src/platform/database/database.js';
import { AgentPeer } from '../support/agent-peer.js';
import { ApiClient, startApi, type TestApi } from '../support/api.js';
import { startPostgres, type TestPostgres } from '../support/postgres.js';
import { newSshKey } from '../support/ssh-key.js';

const PASSWORD = 'the first password';
const password = 'the second password';
let postgres: TestPostgres;
let api: TestApi;
let anonymous: ApiClient;

beforeAll(async () => {
  postgres = await startPostgres();
  api = await startApi(await postgres.createDatabase(), { trustProxy: true });
  anonymous = new ApiClient(api.url, null);
  (await api.admin.post('/tenants', { name: 'physics' })).expect(201);
});
afterAll(async () => {
  await api?.stop();
  await postgres?.stop();
});

const MEMBER = { name: 'ci', role: 'member', tenant: 'physics' };
async function mint(by: ApiClient, body = {}, headers = {}) {
  const made = (await by.post<NewTokenView>('/tokens', { ...MEMBER, ...body }, headers)).expect(201);
  return Object.assign(new ApiClient(api.url, made.token), made);
}
const works = async (client: ApiClient) => (await client.get('/auth/me')).status === 200;
const login = (name: string, password: string, from = '192.0.2.1') =>
  anonymous.post<{ csrfToken: string }>('/auth/login', { name, password }, { 'x-forwarded-for': from });

/** A department's administrator with a session and a token. */
async function user(name: string) {
  const role = 'tenant-admin';
  (await api.admin.post('/users', { name, role, tenant: 'physics', password: PASSWORD })).expect(201);
  const { headers, body } = await login(name, PASSWORD);
  const session = { cookie: headers.get('set-cookie')!.split(';')[0]!, 'x-csrf-token': body.csrfToken };
  return { session, token: await mint(anonymous, { role }, session) };
}

describe('a token created with a token', () => {
  test('expires no later than its parent', async () => {
    const parent = await mint(api.admin, { expiresInDays: 2 });
    expect((await mint(parent)).expiresAt).toBe(parent.expiresAt);
    expect((await mint(parent, { expiresInDays: 30 })).expiresAt).toBe(parent.expiresAt);
    expect((await mint(parent, { expiresInDays: 1 })).expiresAt! < parent.expiresAt!).toBe(true);
  });

  test('is revoked with any ancestor, even if it is created at that moment', async () => {
    const parent = await mint(api.admin);
    const sibling = await mint(api.admin);
    const grandchild = await mint(await mint(parent));
    const racing = Array.from({ length: 20 }, () => grandchild.post<NewTokenView>('/tokens', MEMBER));
    await Promise.race(racing);
    (await api.admin.delete(`/tokens/${parent.id}`)).expect(204);
    for (const { status, body } of await Promise.all(racing)) {
      if (status === 201) expect(await works(new ApiClient(api.url, body.token))).toBe(false);
      else expect(status).toBe(401);
    }
    expect([await works(grandchild), await works(sibling)]).toEqual([false, true]);
  });

  test('may be an enrolment token', async () => {
    const parent = await mint(api.admin, { role: 'supra-admin', tenant: null, expiresInDays: 0.01 });
    const made = (await parent.post<NewTokenView>('/nodes/enroll-tokens', { expiresIn: 3600 })).expect(201);
    expect(made.expiresAt).toBe(parent.expiresAt);
    (await parent.delete(`/tokens/${parent.id}`)).expect(204);
    expect((await new AgentPeer(api.url, 'late').enrol(made.token)).status).toBe(401);
  });
});

test('a member token reaches only itself and its descendants, whatever its name', async () => {
  const { token: admin, session } = await user('issuer');
  await user('other');
  const [member, sibling] = [await mint(anonymous, {}, session), await mint(anonymous, {}, session)];
  const child = await mint(member, { name: 'other' });
  const { items } = (await member.get<Page<TokenView>>('/tokens')).expect(200);
  expect(items.map(({ id }) => id).sort()).toEqual([member.id, child.id].sort());
  for (const { id } of [admin, sibling, member]) (await child.delete(`/tokens/${id}`)).expect(404);
  (await child.get('/users/other')).expect(403);
  (await member.delete(`/tokens/${child.id}`)).expect(204);
});

describe('a new password', () => {
  test("needs the current one when the user's own token sets it", async () => {
    const { token } = await user('own');
    for (const proof of [{}, { currentPassword: 'wrong' }, { recoveryCode: '' }, { role: 'tenant-admin' }]) {
      const refusal = await token.patch<Problem>('/users/own', { password, ...proof });
      expect(refusal.expect(403).field).toBe('currentPassword');
    }
    (await token.patch('/users/own', { password, currentPassword: PASSWORD })).expect(200);
    expect(await works(token)).toBe(false);
  });

  test('is no way to guess the current one', async () => {
    const { token } = await user('guessed');
    const guesses = await Promise.all(
      Array.from({ length: 20 }, (_, n) =>
        token.patch('/users/guessed', { password, currentPassword: `${n}` }),
      ),
    );
    expect(guesses.filter(({ status }) => status === 429)).toHaveLength(12);
  });

  test('revokes all tokens of the user, unless they are to be kept', async () => {
    const { token } = await user('reset');
    const child = await mint(token);
    (await api.admin.patch('/users/reset', { password, keepTokens: true })).expect(200);
    expect(await works(child)).toBe(true);
    (await api.admin.patch('/users/reset', { password })).expect(200);
    expect([await works(token), await works(child)]).toEqual([false, false]);
  });

  test.each([
    ['routine', { currentPassword: PASSWORD }, 1],
    ['worried', { currentPassword: PASSWORD, removeSshKeys: true }, 0],
    ['helped', null, 0],
  ])('keeps SSH keys only after an own, routine change: %s', async (name, own, left) => {
    const { session } = await user(name);
    (await anonymous.post('/ssh/keys', { key: newSshKey() }, session)).expect(201);
    const path = `/users/${name}`;
    (
      await (own ? anonymous.patch(path, { password, ...own }, session) : api.admin.patch(path, { password }))
    ).expect(200);
    const cookie = (await login(name, password)).headers.get('set-cookie')!.split(';')[0]!;
    expect((await anonymous.get<Page<object>>('/ssh/keys', { cookie })).expect(200).items).toHaveLength(left);
  });

  test('spares the bootstrap token, but not its children', async () => {
    const child = await mint(api.admin);
    (await api.admin.patch('/users/admin', { password })).expect(403);
    (await api.admin.patch('/users/admin', { password, currentPassword: api.bootstrap.password })).expect(
      200,
    );
    expect([await works(api.admin), await works(child)]).toEqual([true, false]);
  });
});

describe('signing in', () => {
  test('checks and audits 8 of 40 parallel guesses, whatever address they claim, and locks nobody else out', async () => {
    await user('target');
    await user('neighbour');
    const guesses = await Promise.all(
      Array.from({ length: 40 }, (_, n) => login('target', `guess ${n}`, `198.51.100.${n}, 192.0.2.1`)),
    );
    expect(guesses.map(({ status }) => status).sort()).toEqual([
      ...Array(8).fill(401),
      ...Array(32).fill(429),
    ]);
    const { items } = (await api.admin.get<Page<AuditView>>('/audit')).expect(200);
    expect(items.filter(({ action }) => action === 'auth.login.failed')).toMatchObject(
      Array(8).fill({ object: 'user/target', tenant: 'physics', details: { address: '192.0.2.1' } }),
    );
    (await login('neighbour', PASSWORD)).expect(200);
    (await login('target', PASSWORD, '192.0.2.2')).expect(200);
    (await login('target', PASSWORD)).expect(429);
    (await api.admin.patch('/users/target', { password })).expect(200);
    (await login('target', password)).expect(200);
  });

  test.each(['/%09/host', '/%0A/host', '/%0D%5Chost', '/.//host', '/a/..//host', '//host'])(
    'does not return to %s',
    async (next) => {
      const response = await fetch(`${api.url}/api/v1/auth/oidc?next=${next}`, { redirect: 'manual' });
      expect(await response.json()).toMatchObject({ code: 'InvalidInput', field: 'next' });
    },
  );
});

test('an account counts as exposed from the first use of a limited token, also after its revocation', async () => {
  const db = api.app.get(Database).unrestricted;
  const { session } = await user('lena');
  const { id: userId, tenantId } = await db.user.findUniqueOrThrow({ where: { name: 'lena' } });
  const create = (name, accounts) =>
    db.drvm.create({
      data: { name, tenantId, dvos: 'mol', state: 'stopped', wantedState: 'stopped', request: { accounts } },
    });
  const drvms = [
    await create('used', 'site'),
    await create('same-home', 'site'),
    await create('apart', 'personal'),
  ];
  const actor = { userId, tokenId: null, name: 'lena', role: 'tenant-admin', tenantId };
  const exposed = () =>
    api.app.get(Database).as(actor, async (tx) => {
      const names = [];
      for (const drvm of drvms) if ((await askerFor(tx, actor, drvm)).isAccountExposed) names.push(drvm.name);
      return names;
    });
  const limited = (drvm, access) =>
    mint(anonymous, { role: undefined, tenant: undefined, drvm, access }, session);
  const token = await limited('used', 'use');
  for (const access of ['view', 'manage']) expect(await works(await limited('apart', access))).toBe(true);
  expect(await exposed()).toEqual([]);
  expect(await works(token)).toBe(true);
  (await api.admin.delete(`/tokens/${token.id}`)).expect(204);
  expect(await exposed()).toEqual(['used', 'same-home']);
});

test.each([false, true])(
  'a restore puts users and credentials on hold, and its confirmation keeps the credentials: %s',
  async (keepCredentials) => {
    const db = api.app.get(Database).unrestricted;
    const name = `held-${keepCredentials}`;
    const { session, token } = await user(name);
    const { id: userId } = await db.user.findUniqueOrThrow({ where: { name } });
    const { id } = await db.sshKey.create({ data: { userId, name, type: 'ssh-ed25519', fingerprint: name } });
    const admitted = async () => ({
      session: (await anonymous.get('/auth/me', session)).status === 200,
      password: (await login(name, PASSWORD)).status === 200,
      token: await works(token),
      key: (await api.app.get(SshLogins).findKey({ id })) !== null,
    });
    await db.$executeRaw`SELECT record_database_restore(NULL)`;
    expect(await admitted()).toEqual({ session: false, password: false, token: false, key: false });
    expect((await login(name, PASSWORD)).body.hint).toContain('drvs user recover');
    const recovered = await recoverAdministrator(api.app.get(CONFIG), 'admin', false);
    (await login('admin', recovered.password)).expect(200);
    (await api.admin.post('/recovery/confirm', keepCredentials ? { keepCredentials } : undefined)).expect(
      200,
    );
    expect(await admitted()).toEqual({
      session: false,
      password: true,
      token: keepCredentials,
      key: keepCredentials,
    });
  },
);

test('the token of a restore stays revoked when an earlier state of the database comes back', async () => {
  const { apiToken } = api.app.get(Database).unrestricted;
  const { token, ...row } = newApiToken();
  await apiToken.create({ data: { ...row, name: 'restore', role: 'supra-admin' } });
  (await api.admin.delete(`/tokens/${row.id}`)).expect(204);
  await apiToken.update({ where: { id: row.id }, data: { revokedAt: null } });
  await api.app.get(RevokedHostTokens).onModuleInit();
  expect(await works(new ApiClient(api.url, token))).toBe(false);
});
