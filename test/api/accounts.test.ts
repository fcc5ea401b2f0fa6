import { text } from 'node:stream/consumers';
import type {
  LoginView,
  NewAccountLinkView,
  NewTokenView,
  Problem,
  RecoveryCodesView,
  SessionView,
  TotpSetupView,
  UserView,
} from '@drvs/contracts';
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { SMTPServer } from 'smtp-server';
import { hashPassword } from '../../apps/api/src/identity/auth/password.js';
import { recoverAdministrator } from '../../apps/api/src/identity/users/recover-administrator.js';
import { CONFIG } from '../../apps/api/src/platform/config/config.js';
import { SecretBox } from '../../apps/api/src/platform/config/secret-box.js';
import { Database } from '../../apps/api/src/platform/database/database.js';
import { opens, sealedValues } from '../../apps/api/src/server/secret/sealed-values.js';
import { ApiClient, startApi, type TestApi } from '../support/api.js';
import { startPostgres, type TestPostgres } from '../support/postgres.js';
import { eventually } from '../support/stack.js';
import { totpCode } from '../support/totp.js';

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
const set = async (key: string, value: unknown) =>
  (await api.admin.send('PUT', `/settings/${key}`, { value })).expect(200);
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

  test.each(['auditor', 'supra-admin'])(
    'null takes a user who becomes %s out of the tenant',
    async (role) => {
      const name = `new-${role}`;
      await person(name);
      const { data } = await graphql(
        `mutation { changeUser(name: "${name}", input: { role: "${role}", tenant: null }) { role tenant } }`,
      );
      expect(data.changeUser).toEqual({ role, tenant: null });
      (await api.admin.delete(`/users/${name}`)).expect(204);
    },
  );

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

describe('a chosen password', () => {
  test.each(['1234567890', 'QwertyUiop', 'password2024!', 'abababababab', 'francisco.paz1'])(
    'is refused when it is %s',
    async (password) => {
      expect((await create('francisco.paz', { password })).body).toMatchObject({
        code: 'CommonPassword',
        field: 'password',
      });
    },
  );

  test('keeps working when it is common and was set earlier', async () => {
    (await create('gala')).expect(201);
    await database.user.update({
      where: { name: 'gala' },
      data: { passwordHash: await hashPassword('1234567890') },
    });
    (await login('gala', { password: '1234567890' })).expect(200);
    expect((await change('gala', { password: '1234567890' })).body.code).toBe('CommonPassword');
  });
});

describe('a one-time link', () => {
  const password = 'chosen by myself';
  const link = (name: string, body = {}, by = api.admin) =>
    by.post<NewAccountLinkView & Problem>(`/users/${name}/links`, { purpose: 'reset', ...body });
  const tokenFor = async (name: string, body = {}) =>
    (await link(name, body)).expect(201).url!.split('#')[1]!;
  const use = (token: string, more = {}) =>
    anonymous.post<Problem>('/auth/links/use', { token, password, ...more });
  const reasonOf = async (token: string) => (await use(token)).expect(410).details!.reason;
  const requestReset = (name: string) =>
    anonymous.post<Problem>('/auth/password-reset', { name, language: 'es' });

  test('lets an invited user choose a password, once', async () => {
    expect(
      (await create('hugo', { password: undefined, withoutPassword: true })).expect(201).password,
    ).toBeUndefined();
    (await login('hugo', { password: 'no such user' })).expect(401);
    const { url } = (await link('hugo', { purpose: 'invitation' })).expect(201);
    const [page, token] = url!.split('#') as [string, string];
    expect(page).toBe(`${api.url}/set-password`);
    const { data } = await graphql(`{ accountLink(token: "${token}") { user purpose } }`, {});
    expect(data.accountLink).toEqual({ user: 'hugo', purpose: 'invitation' });
    expect((await use(token, { password: 'qwertyuiop' })).body.code).toBe('CommonPassword');

    const both = await Promise.all([use(token), use(token)]);
    expect(both.map(({ status }) => status).sort()).toEqual([200, 410]);
    expect((await use(token)).body.detail).toBe('this link has already been used');
    (await login('hugo', { password })).expect(200);
  });

  test('ends sessions and tokens when it is used, not before', async () => {
    const { session, token } = await person('iris');
    const reset = await tokenFor('iris');
    expect([await works(session), await works(token)]).toEqual([true, true]);
    (await use(reset)).expect(200);
    expect([await works(session), await works(token), (await login('iris')).status]).toEqual([
      false,
      false,
      401,
    ]);
  });

  test('says why it does not work', async () => {
    const { id: userId } = (await create('joan')).expect(201);
    const [replaced, expired] = [await tokenFor('joan'), await tokenFor('joan')];
    await database.accountLink.updateMany({
      where: { userId },
      data: { expiresAt: new Date(Date.now() - 60_000) },
    });
    expect([await reasonOf(replaced), await reasonOf(expired), await reasonOf(expired.slice(1))]).toEqual([
      'revoked',
      'expired',
      'unknown',
    ]);
    for (const body of [
      { role: 'tenant-admin' },
      { email: 'joan@uni.edu' },
      { password, keepTokens: true },
    ]) {
      const token = await tokenFor('joan');
      (await change('joan', body)).expect(200);
      expect(await reasonOf(token)).toBe('revoked');
    }
  });

  test("is created only by an administrator of the user's department, and never for oneself", async () => {
    (await create('kim')).expect(201);
    const statusOf = async (role, tenant) =>
      (await link('kim', {}, await api.clientFor(role, tenant))).status;
    expect([
      await statusOf('member', 'physics'),
      await statusOf('auditor', null),
      await statusOf('tenant-admin', 'biology'),
      await statusOf('tenant-admin', 'physics'),
    ]).toEqual([403, 403, 404, 201]);
    (await link('admin')).expect(403);
  });

  test('is mailed on request, three times an hour at most, to the configured portal', async () => {
    (await create('lola', { email: 'lola@uni.edu', displayName: 'Lola' })).expect(201);
    (await create('linked', { email: 'lola@uni.edu' })).expect(201);
    (await change('linked', { oidcSubject: 'https://campus.example|7' })).expect(200);
    expect((await link('lola', { mail: true })).expect(409).detail).toBe('no mail server is configured');
    (await requestReset('lola')).expect(409);

    const mails: { to: string; raw: string }[] = [];
    const smtp = new SMTPServer({
      authOptional: true,
      disabledCommands: ['STARTTLS'],
      disableReverseLookup: true,
      onData: async (stream, { envelope }, done) => {
        mails.push({ to: envelope.rcptTo[0]!.address, raw: await text(stream) });
        done();
      },
    });
    await new Promise<void>((resolve) => smtp.listen(0, '127.0.0.1', resolve));
    try {
      await set('mail.smtp', {
        host: '127.0.0.1',
        port: smtp.server.address().port,
        from: 'drvs@example.org',
      });
      mails.length = 0;
      await set('signIn.portalUrl', 'https://drvs.example.org/cluster/');
      for (const name of ['nobody', 'Lola@uni.edu', 'lola', 'lola', 'lola', 'linked'])
        (await requestReset(name)).expect(204);
      expect(await database.$queryRaw`SELECT body FROM mail_outbox WHERE origin = 'reset'`).toEqual(
        Array(3).fill({ body: '' }),
      );
      expect((await link('kim', { mail: true })).expect(409).detail).toBe('kim has no e-mail address');

      await eventually('the outbox is sent', async () => {
        const unsent = await database.$queryRaw<unknown[]>`SELECT id FROM mail_outbox WHERE state <> 'sent'`;
        return unsent.length === 0;
      });
      expect(mails.map(({ to }) => to)).toEqual(Array(3).fill('lola@uni.edu'));
      const body = mails[0]!.raw.replaceAll('=\r\n', '');
      expect(body).toContain('Hola Lola,');
      (await use(/https:\/\/drvs\.example\.org\/cluster\/set-password#(\S+)/.exec(body)![1]!)).expect(200);
      (await login('lola', { password })).expect(200);
    } finally {
      await set('mail.smtp', null);
      await new Promise<void>((resolve) => smtp.close(resolve));
    }
  });
});

describe('sessions', () => {
  const list = (name: string, headers: Session) =>
    anonymous.get<{ items: SessionView[] }>(`/users/${name}/sessions`, headers);

  test('are listed and ended by their user and by an administrator, not by a classmate or a token', async () => {
    const { session: first, token } = await person('mara');
    const [second, third] = [await signIn('mara'), await signIn('mara')];
    const classmate = await person('nico');
    const { items } = (await list('mara', second)).expect(200);
    expect(items).toHaveLength(3);
    const current = items.filter(({ isCurrent }) => isCurrent);
    expect(current).toMatchObject([{ method: 'password', address: '127.0.0.1', userAgent: 'node' }]);
    const { id } = current[0]!;
    for (const stranger of [classmate.session, token]) {
      (await list('mara', stranger)).expect(403);
      (await anonymous.delete(`/users/mara/sessions/${id}`, stranger)).expect(403);
    }
    (await anonymous.delete(`/users/nico/sessions/${id}`, classmate.session)).expect(404);
    (await (await api.clientFor('tenant-admin', 'biology')).delete('/users/mara/sessions')).expect(404);

    (await anonymous.delete(`/users/mara/sessions/${id}`, first)).expect(204);
    expect([await works(second), await works(third)]).toEqual([false, true]);
    expect((await graphql('mutation { endSessions(user: "mara") }', first)).data.endSessions).toBe(1);
    expect([await works(first), await works(third)]).toEqual([true, false]);
    expect((await api.admin.delete('/users/mara/sessions')).body).toEqual({ ended: 1 });
    expect([await works(first), await works(token)]).toEqual([false, true]);
  });

  test('end at their lifetime, however much they are used', async () => {
    const { session } = await person('olga');
    const age = (hours: number) =>
      database.session.updateMany({
        where: { user: { name: 'olga' } },
        data: { createdAt: new Date(Date.now() - hours * 3_600_000) },
      });
    await age(167);
    expect(await works(session)).toBe(true);
    await age(169);
    expect(await works(session)).toBe(false);
    expect((await api.admin.get('/users/olga/sessions')).body).toEqual({ items: [] });
  });
});

/** The first code is of the next step, which stays valid for at least a minute however slow the machine is. */
async function enrol(name: string) {
  const credentials = { name, password: PASSWORD };
  const { secret, uri } = (await anonymous.post<TotpSetupView>('/auth/totp/setup', credentials)).expect(200);
  const code = totpCode(secret, 1);
  const enabled = await anonymous.post<RecoveryCodesView>('/auth/totp/enable', { ...credentials, code });
  return { secret, uri, code, ...enabled.expect(200) };
}

describe('two-factor authentication', () => {
  test('takes each one-time code and each recovery code once', async () => {
    const { id } = (await create('pia@uni.edu')).expect(201);
    const name = 'pia@uni.edu';
    (await anonymous.post('/auth/totp/setup', { name, password: 'wrong' })).expect(401);
    const { secret, uri, code, recoveryCodes } = await enrol(name);
    expect(uri).toMatch(`otpauth://totp/DRVS:pia%40uni.edu?issuer=DRVS&secret=${secret}`);
    expect((await login(name)).body.code).toBe('CodeRequired');
    for (const wrong of [code, totpCode(secret, 10), 'ñññññn'])
      expect((await login(name, { code: wrong })).body.code).toBe('CodeRejected');
    (await anonymous.post('/auth/totp/setup', { name, password: PASSWORD })).expect(409);

    await database.user.update({ where: { id }, data: { totpStep: { decrement: 2 } } });
    const again = { code: totpCode(secret, 1) };
    const both = await Promise.all([login(name, again), login(name, again)]);
    expect(both.map(({ status }) => status).sort()).toEqual([200, 403]);

    (await login(name, { code: recoveryCodes[0], password: 'wrong' })).expect(401);
    (await login(name, { code: recoveryCodes[0]!.toUpperCase() })).expect(200);
    expect((await login(name, { code: recoveryCodes[0] })).body.code).toBe('CodeRejected');

    const sealed = (await sealedValues(database)).find(({ context }) => context === `totp/${id}`)!;
    expect(opens(api.app.get(SecretBox), sealed)).toBe(true);
  });

  test('limits guessing, although the password is right each time', async () => {
    (await create('quim')).expect(201);
    const { recoveryCodes } = await enrol('quim');
    for (let guess = 0; guess < 8; guess++) (await login('quim', { code: 'wrong' })).expect(403);
    (await login('quim', { code: recoveryCodes[0] })).expect(429);
  });

  test('is changed with a code and a session, or turned off by an administrator; a reset link does not bypass it', async () => {
    const { session, token } = await person('rita');
    const { recoveryCodes: old } = await enrol('rita');
    (await anonymous.post('/auth/totp/disable', { code: old[0] }, token)).expect(403);
    const renewed = await anonymous.post<RecoveryCodesView>(
      '/auth/totp/recovery-codes',
      { code: old[0] },
      session,
    );
    (await anonymous.post('/auth/totp/disable', { code: old[1] }, session)).expect(403);
    (
      await anonymous.post('/auth/totp/disable', { code: renewed.expect(200).recoveryCodes[0] }, session)
    ).expect(204);
    (await login('rita')).expect(200);

    await enrol('rita');
    const { url } = (
      await api.admin.post<NewAccountLinkView>('/users/rita/links', { purpose: 'reset' })
    ).expect(201);
    (await anonymous.post('/auth/links/use', { token: url!.split('#')[1], password: PASSWORD })).expect(200);
    expect((await login('rita')).body.code).toBe('CodeRequired');
    (await api.admin.delete('/users/rita/totp')).expect(204);
    (await login('rita')).expect(200);
  });

  test('can be required of administrators, whose sessions without it end', async () => {
    const admin = await person('sara', { role: 'tenant-admin' });
    const member = await person('teo');
    await set('signIn.adminsNeedTotp', true);
    try {
      expect([await works(admin.session), await works(admin.token), await works(member.session)]).toEqual([
        false,
        true,
        true,
      ]);
      expect((await login('sara')).body.code).toBe('TotpSetupRequired');
      const { recoveryCodes } = await enrol('sara');
      expect([
        await works(await signIn('sara', { code: recoveryCodes[0] })),
        await works(admin.session),
      ]).toEqual([true, false]);
    } finally {
      await set('signIn.adminsNeedTotp', false);
    }
  });
});

test("the API's host recovers a supra-administrator who is locked out in every way, and nobody else", async () => {
  const recover = (name: string, isNew = false) => recoverAdministrator(api.app.get(CONFIG), name, isNew);
  (await create('uma', { role: 'supra-admin', tenant: null })).expect(201);
  await enrol('uma');
  (await change('uma', { disabled: true, expiresAt: PAST })).expect(200);
  expect((await login('uma', await recover('uma'))).expect(200).user.role).toBe('supra-admin');

  (await create('vera')).expect(201);
  await expect(recover('vera')).rejects.toMatchObject({
    code: 'NotFound',
    hint: expect.stringContaining('uma'),
  });
  await expect(recover('vera', true)).rejects.toMatchObject({ code: 'AlreadyExists' });
  expect((await login('rescue', await recover('rescue', true))).expect(200).user.role).toBe('supra-admin');
  expect(await database.auditEntry.count({ where: { action: 'user.recover' } })).toBe(2);
});
