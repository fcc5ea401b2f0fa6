import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { personOf } from '../../apps/api/src/identity/single-sign-on/claims.js';
import { knownPerson } from '../../apps/api/src/identity/single-sign-on/known-person.js';
import { Database } from '../../apps/api/src/platform/database/database.js';
import { startApi, type TestApi } from '../support/api.js';
import { startIdentityProvider } from '../support/identity-provider.js';
import { startPostgres, type TestPostgres } from '../support/postgres.js';

let postgres: TestPostgres;
let api: TestApi;
beforeAll(async () => {
  postgres = await startPostgres();
  api = await startApi(await postgres.createDatabase());
  (await api.admin.post('/tenants', { name: 'physics' })).expect(201);
  (
    await api.admin.post('/users', { name: 'ines', role: 'member', tenant: 'physics', withoutPassword: true })
  ).expect(201);
  (await api.admin.post('/users', { name: 'root', role: 'supra-admin' })).expect(201);
}, 120_000);
afterAll(async () => {
  await api?.stop();
  await postgres?.stop();
});

/** Who it is that the provider calls so, by `sub` and by name. */
const person = (subject: string, name: string, newcomersTo: string | null = null) =>
  api.app.get(Database).system(async (tx) => (await knownPerson(tx, { subject, name }, newcomersTo)).user);

it('knows a person by the name at first, then by the subject, whatever the name becomes', async () => {
  const first = await person('campus|1', 'ines');
  expect(first).toMatchObject({ name: 'ines', tenant: { name: 'physics' } });
  expect((await person('campus|1', 'ines-maria')).id).toBe(first.id);
});

it('gives nobody the account of another who had the name, nor of an administrator', async () => {
  await expect(person('campus|2', 'ines')).rejects.toMatchObject({ details: { refused: 'taken' } });
  await expect(person('campus|2', 'root')).rejects.toMatchObject({ details: { refused: 'taken' } });
});

it('lets newcomers in only where a department is named for them, as members', async () => {
  await expect(person('campus|3', 'juan')).rejects.toMatchObject({ details: { refused: 'unknown' } });
  await expect(person('campus|3', 'juan pérez', 'physics')).rejects.toMatchObject({
    details: { refused: 'unnameable' },
  });
  expect(await person('campus|3', 'juan', 'physics')).toMatchObject({
    role: 'member',
    tenant: { name: 'physics' },
  });
});

it('refuses a provider that would speak in the open, and never shows its secret', async () => {
  const provider = { issuer: 'http://login.example.org', clientId: 'drvs', label: 'Campus' };
  const set = (value: object) => api.admin.send('PUT', '/settings/signIn.provider', { value });
  (await set(provider)).expect(400);
  const safe = { ...provider, issuer: 'https://login.example.org', clientSecret: 's3' };
  expect((await set(safe)).expect(200)).toMatchObject({ value: { clientSecret: '(set)' } });
});

it('links a privileged user only when a supra-administrator names the subject', async () => {
  for (const role of ['tenant-admin', 'auditor']) {
    const subject = `https://campus.example|${role}`;
    (await api.admin.post('/users', { name: role, role, tenant: 'physics' })).expect(201);
    await expect(person(subject, role)).rejects.toMatchObject({ details: { refused: 'taken' } });
    const department = await api.clientFor('tenant-admin', 'physics');
    (await department.patch(`/users/${role}`, { oidcSubject: subject })).expect(403);
    (await api.admin.patch(`/users/${role}`, { oidcSubject: subject })).expect(200);
    (await api.admin.patch('/users/root', { oidcSubject: subject })).expect(409);
    expect(await person(subject, 'renamed')).toMatchObject({ name: role, role });
  }
});

it('refuses a disabled user, and an address that the provider has not verified', async () => {
  (
    await api.admin.post('/users', {
      name: 'leo@uni.edu',
      role: 'member',
      tenant: 'physics',
      withoutPassword: true,
    })
  ).expect(201);
  const claims = { iss: 'campus', sub: '9', email: 'Leo@uni.edu', email_verified: false };
  const unverified = personOf(claims, { claim: 'email', groupsClaim: 'groups' });
  const admitted = api.app.get(Database).system((tx) => knownPerson(tx, unverified, 'physics'));
  await expect(admitted).rejects.toMatchObject({ details: { refused: 'taken' } });
  (await api.admin.patch('/users/leo@uni.edu', { disabled: true })).expect(200);
  await expect(person('campus|9', 'leo@uni.edu')).rejects.toMatchObject({ details: { refused: 'inactive' } });
});

it.each([
  ['groups', { groups: 'staff' }],
  ['realm_access.roles', { realm_access: { roles: ['staff', 7] } }],
  ['https://uni.edu/groups', { 'https://uni.edu/groups': ['staff'] }],
])('finds groups in the claim %s', (groupsClaim, claims) => {
  expect(personOf({ sub: '1', ...claims }, { claim: 'sub', groupsClaim }).groups).toEqual(['staff']);
});

it("knows Keycloak's top-level groups by name, and subgroups only by path", () => {
  const claims = { sub: '1', groups: ['/staff', '/guests/teachers'] };
  expect(personOf(claims, { claim: 'sub', groupsClaim: 'groups' }).groups).toEqual([
    '/staff',
    'staff',
    '/guests/teachers',
  ]);
});

/** Follows the redirects and fills in the provider's two forms, as a browser would. */
async function signInAs(login: string) {
  const jar = new Map<string, string>();
  const cookies = () => ({ cookie: [...jar].map((pair) => pair.join('=')).join('; ') });
  let url = new URL(`${api.url}/api/v1/auth/oidc`);
  let body: URLSearchParams | undefined;
  while (url.origin !== api.url || url.pathname.startsWith('/api/')) {
    const response = await fetch(url, {
      method: body ? 'POST' : 'GET',
      body,
      headers: cookies(),
      redirect: 'manual',
    });
    for (const cookie of response.headers.getSetCookie())
      jar.set(.../^([^=]+)=([^;]*)/.exec(cookie)!.slice(1));
    const page = await response.text();
    const prompt = /name="prompt" value="(\w+)"/.exec(page)?.[1];
    body = prompt ? new URLSearchParams({ prompt, login, password: 'any' }) : undefined;
    if (prompt) continue;
    if (!response.headers.has('location')) throw new Error(`${url}: ${page}`);
    url = new URL(response.headers.get('location')!, url);
  }
  const me = async () => (await fetch(`${api.url}/api/v1/auth/me`, { headers: cookies() })).json();
  return { refused: url.searchParams.get('refused'), me };
}

it('follows the groups of a provider that takes client_secret_basic only', async () => {
  const { issuer, clientId, clientSecret, groups, otherClaims, stop } = await startIdentityProvider(
    `${api.url}/api/v1/auth/oidc/callback`,
    ['client_secret_basic'],
  );
  const rules = [
    { group: 'teachers', role: 'tenant-admin', tenant: 'physics' },
    { group: 'students', role: 'member', tenant: 'physics' },
  ];
  const configure = (more = {}) =>
    api.admin.send('PUT', '/settings/signIn.provider', {
      value: { issuer, clientId, clientSecret, label: 'Campus', scopes: 'groups', groups: rules, ...more },
    });
  const name = 'ana@uni.edu';
  try {
    (await configure({ groups: [{ group: 'students', role: 'member' }] })).expect(400);
    (await configure()).expect(200);
    expect((await signInAs(name)).refused).toBe('unknown');

    groups.set(name, ['students']);
    const student = await signInAs(name);
    expect(await student.me()).toMatchObject({ name, role: 'member', tenant: 'physics' });
    expect((await api.admin.get(`/users/${name}`)).body).toMatchObject({ displayName: `Dr. ${name}` });

    const password = 'known to the department';
    (await api.admin.patch(`/users/${name}`, { password })).expect(200);
    groups.set(name, ['students', 'teachers']);
    const teacher = await signInAs(name);
    expect(await teacher.me()).toMatchObject({ role: 'tenant-admin' });
    (await api.admin.post('/auth/login', { name, password })).expect(401);

    groups.delete(name);
    const overage = { _claim_names: { groups: 'src1' }, _claim_sources: { src1: { endpoint: issuer } } };
    for (const claims of [overage, { hasgroups: true }]) {
      (await configure({ newcomersTo: 'physics' })).expect(200);
      otherClaims.set(name, claims).set('newcomer', claims);
      expect((await signInAs(name)).refused).toBe('overage');
      expect((await signInAs('newcomer')).refused).toBe('overage');
      expect(await teacher.me()).toMatchObject({ role: 'tenant-admin' });
    }
    (await configure({ groups: [] })).expect(200);
    expect((await signInAs(name)).refused).toBeNull();
    otherClaims.clear();
    (await configure()).expect(200);

    groups.set(name, []);
    expect((await signInAs(name)).refused).toBe('ungrouped');
    expect(await teacher.me()).toMatchObject({ code: 'NotAuthenticated' });

    groups.set(name, ['students']);
    (await configure({ clientAuth: 'client_secret_post' })).expect(200);
    expect((await signInAs(name)).refused).toBe('failed');
  } finally {
    await stop();
  }
});

it('signs in at a provider that lists client_secret_post, but holds the client to basic', async () => {
  const { issuer, clientId, clientSecret, refusals, stop } = await startIdentityProvider(
    `${api.url}/api/v1/auth/oidc/callback`,
    undefined,
    true,
  );
  try {
    const value = { issuer, clientId, clientSecret, label: 'Campus', newcomersTo: 'physics' };
    (await api.admin.send('PUT', '/settings/signIn.provider', { value })).expect(200);
    for (const name of ['first', 'second']) expect(await (await signInAs(name)).me()).toMatchObject({ name });
    expect(refusals()).toBe(1);
  } finally {
    await stop();
  }
});

it('does not move an owner away from their DRVMs', async () => {
  const database = api.app.get(Database);
  (await api.admin.post('/tenants', { name: 'biology' })).expect(201);
  const { id: ownerId, tenantId } = await person('campus|20', 'olga', 'physics');
  const { id } = await database.unrestricted.drvm.create({
    data: { tenantId, name: 'thesis', state: 'stopped', isPrivate: true },
  });
  const own = (ownerId: string | null) =>
    database.unrestricted.drvm.update({ where: { id }, data: { ownerId } });
  const moved = { subject: 'campus|20', name: 'olga', groups: ['biologists'] };
  const admit = () =>
    database.system((tx) =>
      knownPerson(tx, moved, null, [{ group: 'biologists', role: 'member', tenant: 'biology' }]),
    );
  await own(ownerId);
  expect(await admit()).toMatchObject({ user: { tenantId }, refusal: { details: { refused: 'owner' } } });
  await own(null);
  expect(await admit()).toMatchObject({ user: { tenant: { name: 'biology' } }, refusal: undefined });
});
