import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { knownPerson } from '../../apps/api/src/identity/single-sign-on/known-person.js';
import { Database } from '../../apps/api/src/platform/database/database.js';
import { startApi, type TestApi } from '../support/api.js';
import { startPostgres, type TestPostgres } from '../support/postgres.js';

let postgres: TestPostgres;
let api: TestApi;
beforeAll(async () => {
  postgres = await startPostgres();
  api = await startApi(await postgres.createDatabase());
  (await api.admin.post('/tenants', { name: 'physics' })).expect(201);
  (await api.admin.post('/users', { name: 'ines', role: 'member', tenant: 'physics' })).expect(201);
  (await api.admin.post('/users', { name: 'root', role: 'supra-admin' })).expect(201);
}, 120_000);
afterAll(async () => {
  await api?.stop();
  await postgres?.stop();
});

/** Who it is that the provider calls so, by `sub` and by name. */
const person = (subject: string, name: string, newcomersTo: string | null = null) =>
  api.app.get(Database).system((tx) => knownPerson(tx, { subject, name }, newcomersTo));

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
