/** The programs that the API runs for backups. restic is found or fetched as PostgreSQL is. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import {
  commandOf,
  fromCondaForge,
  fromDebian,
  isComplete,
  programsFolder,
  reasonOf,
} from '@drvs/drvmm-core/host';
import { installedPostgres, type PostgresPrograms } from './postgres-programs.js';

type Environment = Readonly<Record<string, string | undefined>>;

const SOURCES = [
  { folder: 'restic', program: 'bin/restic', install: fromCondaForge },
  { folder: 'restic-debian', program: 'usr/bin/restic', install: fromDebian },
];
/** How restic reaches an S3 server. */
const FOR_RESTIC = /^((https?|no)_proxy|SSL_CERT_(FILE|DIR))$/i;

function findRestic(env: Environment): string | undefined {
  const fetched = SOURCES.filter(({ folder }) => isComplete(join(programsFolder(), folder)))
    .map(({ folder, program }) => join(programsFolder(), folder, program))
    .find(existsSync);
  return env.DRVS_RESTIC || commandOf('restic') || fetched;
}

/** A stack runs without restic, so a failure is only a warning. */
export async function ensureRestic(env: Environment, report: (text: string) => void): Promise<void> {
  const reasons: string[] = [];
  for (const { folder, install } of SOURCES) {
    if (findRestic(env)) return;
    await install(join(programsFolder(), folder), 'restic', 'restic', report).catch((error) =>
      reasons.push(reasonOf(error)),
    );
  }
  if (findRestic(env)) return;
  report(
    `warning: backups need restic, which could not be fetched (${reasons.join('; ') || 'no package manager'}); install it and restart`,
  );
}

/** The part of the API's environment that names them. @param own the stack's PostgreSQL; null when it is external */
export async function backupPrograms(env: Environment, own: PostgresPrograms | null): Promise<Environment> {
  const postgres = own ?? (await installedPostgres(programsFolder()))[0];
  return {
    ...Object.fromEntries(Object.entries(env).filter(([name]) => FOR_RESTIC.test(name))),
    ...postgres?.env,
    DRVS_POSTGRES_BIN: env.DRVS_POSTGRES_BIN || postgres?.bin,
    DRVS_RESTIC: findRestic(env),
  };
}
