import { existsSync } from 'node:fs';
import { mkdtempDisposable, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { type ConnectionOptions, getCACertificates } from 'node:tls';
import { DrvsError } from '@drvs/contracts';
import pg from 'pg';
import type { Config } from '../../platform/config/config.js';
import { runProgram } from '../repository/child-program.js';

/** Of the parameters in DATABASE_URL, those that libpq needs; it refuses the ones that only Prisma or node-postgres know. */
const LIBPQ_PARAMETER = /^(host|port|user|dbname|sslmode|sslcert|sslkey|sslrootcert|connect_timeout)$/;
const HINT =
  'The API host needs the PostgreSQL client programs, not older than the server: install postgresql-client, or set DRVS_POSTGRES_BIN to their folder.';

/** The two libraries read `sslmode` differently. @returns libpq's mode for what node-postgres checks; null without TLS */
function sslModeOf(databaseUrl: string): string | null {
  const ssl = new pg.Client({ connectionString: databaseUrl }).ssl as boolean | ConnectionOptions;
  if (!ssl) return null;
  const { rejectUnauthorized, checkServerIdentity }: ConnectionOptions = ssl === true ? {} : ssl;
  if (rejectUnauthorized === false) return 'require';
  return checkServerIdentity ? 'verify-ca' : 'verify-full';
}

/** Runs a client program of PostgreSQL on the API's database. The password stays off the command line. */
export async function runPostgresClient(
  { databaseUrl, postgresBin }: Config,
  name: 'pg_dump' | 'psql',
  args: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  const url = new URL(databaseUrl);
  const password = url.searchParams.get('password') ?? decodeURIComponent(url.password);
  url.password = '';
  for (const key of [...url.searchParams.keys()])
    if (!LIBPQ_PARAMETER.test(key)) url.searchParams.delete(key);
  const sslMode = sslModeOf(databaseUrl);
  if (sslMode !== null) url.searchParams.set('sslmode', sslMode);
  if (sslMode === 'require') url.searchParams.delete('sslrootcert');
  // libpq would look for ~/.postgresql/root.crt, and knows the system's authorities only from version 16 on.
  const needsAuthorities = sslMode === 'verify-full' && !url.searchParams.has('sslrootcert');
  await using folder = needsAuthorities ? await mkdtempDisposable(join(tmpdir(), 'drvs-authorities-')) : null;
  if (folder) {
    const bundle = join(folder.path, 'root.crt');
    await writeFile(bundle, getCACertificates().join('\n'));
    url.searchParams.set('sslrootcert', bundle);
  }
  const program = {
    command: postgresBin !== null && existsSync(join(postgresBin, name)) ? join(postgresBin, name) : name,
    args: ['--no-password', `--dbname=${url.href}`, ...args],
    env: { ...process.env, ...(password === '' ? {} : { PGPASSWORD: password }) },
    signal,
    installHint: HINT,
    errorOf: (stderr: string) =>
      new DrvsError('BackupFailed', stderr.split('\n').slice(0, 3).join(' '), {
        hint: stderr.includes('version mismatch')
          ? HINT
          : 'Check the database, and the free space of the API’s data folder.',
      }),
  };
  await runProgram(program, text);
}
