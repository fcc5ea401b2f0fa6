import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { DrvsError } from '@drvs/contracts';
import type { Config } from '../../platform/config/config.js';
import { runProgram } from '../repository/child-program.js';

/** Of the parameters in DATABASE_URL, those that libpq needs; it refuses the ones that only Prisma or node-postgres know. */
const LIBPQ_PARAMETER = /^(host|port|user|dbname|sslmode|sslcert|sslkey|sslrootcert|connect_timeout)$/;
const HINT =
  'The API host needs the PostgreSQL client programs, not older than the server: install postgresql-client, or set DRVS_POSTGRES_BIN to their folder.';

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
  if (url.searchParams.get('sslmode') === 'no-verify') url.searchParams.set('sslmode', 'require');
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
