import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { startApi, type TestApi } from '../../../../../test/support/api.js';
import { startPostgres, type TestPostgres } from '../../../../../test/support/postgres.js';

let postgres: TestPostgres;
let api: TestApi;
beforeAll(async () => {
  postgres = await startPostgres();
  api = await startApi(await postgres.createDatabase());
});
afterAll(async () => {
  await api?.stop();
  await postgres?.stop();
});

describe('health', () => {
  it('says that the process lives and that the database responds', async () => {
    expect(await (await fetch(`${api.url}/healthz`)).json()).toMatchObject({ status: 'ok' });
    expect(await (await fetch(`${api.url}/readyz`)).json()).toEqual({ status: 'ready', database: 'ok' });
  });

  it('responds to an unknown path of the API with a problem', async () => {
    const response = await fetch(`${api.url}/api/v1/nothing`);
    expect(response.status).toBe(404);
    expect(response.headers.get('content-type')).toContain('application/problem+json');
    expect(await response.json()).toMatchObject({ code: 'NotFound', status: 404 });
  });
});
