import { chownSync, statSync, writeFileSync } from 'node:fs';
import { getCACertificates, setDefaultCACertificates } from 'node:tls';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import pg from 'pg';
import { until } from '../../../../../test/support/cluster.js';
import { postgresBin, startServerWithoutRoles } from '../../../../../test/support/postgres.js';
import {
  type Authority,
  createAuthority,
  issueServerIdentity,
} from '../../platform/certificates/authority.js';
import { readConfig } from '../../platform/config/config.js';
import { migrate } from '../../platform/database/migrator.js';
import { runPostgresClient } from './postgres-client.js';

const trusted = getCACertificates();
let server: Awaited<ReturnType<typeof startServerWithoutRoles>>;
let authority: Authority;
let data: string;

async function query(url, text) {
  const client = new pg.Client(url);
  await client.connect();
  return (await client.query(text).finally(() => client.end())).rows[0];
}

beforeAll(async () => {
  server = await startServerWithoutRoles();
  authority = await createAuthority('database');
  const { cert, key } = await issueServerIdentity(authority, ['127.0.0.1'], new Date(), 3_600_000);
  data = (await query(server.url, 'SHOW data_directory')).data_directory;
  const { uid, gid } = statSync(data);
  const files = { 'server.crt': cert, 'server.key': key, 'authority.crt': authority.certificate };
  for (const [name, text] of Object.entries(files)) {
    writeFileSync(`${data}/${name}`, text, { mode: 0o600 });
    chownSync(`${data}/${name}`, uid, gid);
  }
  await query(server.url, 'ALTER SYSTEM SET ssl = on');
  await query(server.url, 'SELECT pg_reload_conf()');
  await until('TLS is on', async () => (await query(server.url, 'SHOW ssl')).ssl === 'on');
}, 120_000);
afterAll(async () => {
  setDefaultCACertificates(trusted);
  await server?.stop();
});

test.each([
  ['sslmode=verify-full', 'trusted', 'fulfilled'],
  ['sslrootcert=system', 'trusted', 'fulfilled'],
  ['sslmode=verify-full', 'unknown', 'rejected'],
  ['sslmode=require', 'unknown', 'rejected'],
  ['ssl=true', 'unknown', 'rejected'],
  ['sslmode=no-verify', 'unknown', 'fulfilled'],
  ['sslmode=require&uselibpqcompat=true', 'unknown', 'fulfilled'],
  ['sslrootcert=DATA/authority.crt', 'unknown', 'fulfilled'],
])('the API and psql agree on %s, with an authority that is %s', async (parameters, trust, outcome) => {
  setDefaultCACertificates(trust === 'trusted' ? [...trusted, authority.certificate] : trusted);
  const config = readConfig({
    DATABASE_URL: `${server.url}?${parameters.replace('DATA', data)}`,
    DRVS_POSTGRES_BIN: await postgresBin(),
  });
  const results = await Promise.allSettled([
    query(config.databaseUrl, 'SELECT 1'),
    runPostgresClient(config, 'psql', ['--command=SELECT 1'], new AbortController().signal),
  ]);
  expect(results).toMatchObject([{ status: outcome }, { status: outcome }]);
});

test('a certificate that is not trusted is refused with the remedy', async () => {
  setDefaultCACertificates(trusted);
  await expect(migrate(`${server.url}?sslmode=verify-full`)).rejects.toMatchObject({
    hint: expect.stringContaining('sslrootcert=FILE'),
  });
});
