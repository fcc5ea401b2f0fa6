/**
 * The programs of PostgreSQL, from those who build them for this machine. A cluster is run by the version that made it;
 * a new one by, in this order,
 *
 *  1. what the machine has, when it is not older than the version that DRVS is tested with;
 *  2. conda-forge's build of that version, where there is a micromamba, mamba or conda to install it;
 *  3. what the machine has, when it is not too old;
 *  4. the packages of its Debian or Ubuntu, unpacked into a folder of ours, when they are not too old.
 *
 * None of them needs root or changes the system.
 */
import { execFile } from 'node:child_process';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { readdir, rm } from 'node:fs/promises';
import { delimiter, join } from 'node:path';
import { promisify } from 'node:util';
import { valueOr } from '@drvs/contracts';
import {
  fromCondaForge,
  fromDebian,
  isComplete,
  programsFolder,
  reasonOf,
  searched,
} from '@drvs/drvmm-core/host';
import { Failure } from '../failure.js';

const execute = promisify(execFile);
const TESTED_MAJOR = 18;
const OLDEST_MAJOR = 15;

export interface PostgresPrograms {
  /** The folder of `postgres` and `initdb`. */
  bin: string;
  /** As `18.6`. */
  version: string;
  /** What they need in their environment. */
  env: Readonly<Record<string, string>>;
}

/**
 * @param cluster where a cluster is or will be
 * @param report receives progress messages
 * @throws Failure NoPostgres, also for a cluster of a version that the API refuses
 */
export async function findPostgres(
  cluster: string | null = null,
  report: (text: string) => void = () => undefined,
): Promise<PostgresPrograms> {
  const folder = programsFolder();
  const made = cluster === null ? null : majorOf(cluster);
  if (made !== null && made < OLDEST_MAJOR) {
    throw new Failure(
      'NoPostgres',
      `the database in ${cluster} was created by PostgreSQL ${made}, and DRVS needs ${OLDEST_MAJOR} or newer`,
      {
        hint: 'If this stack has never started, discard its data folder with `drvs down --purge`, or use another --data. Otherwise convert the database with pg_upgrade.',
      },
    );
  }
  const major = made ?? TESTED_MAJOR;
  const tried: string[] = [];
  const attempt = async (what: string, install: () => Promise<string | null>) => {
    try {
      const target = await install();
      return target === null ? null : await usableProgramsBelow(target);
    } catch (error) {
      tried.push(`${what}: ${reasonOf(error)}`);
      return null;
    }
  };

  const debian = made === null ? 'postgresql' : `postgresql-${made}`;
  const own = await installedPostgres(folder);
  const found =
    own.find((programs) => (made === null ? majorIn(programs) >= major : majorIn(programs) === major)) ??
    (await attempt('conda-forge', () =>
      fromCondaForge(
        join(folder, `postgresql-${major}`),
        `postgresql=${major}`,
        `PostgreSQL ${major}`,
        report,
      ),
    )) ??
    (made === null ? own.find((programs) => majorIn(programs) >= OLDEST_MAJOR) : undefined) ??
    (await attempt('Debian', () =>
      fromDebian(join(folder, `${debian}-debian`), debian, 'PostgreSQL', report),
    ));
  if (found) return found;
  const failures = tried.join('; ');
  const present = own[0]
    ? `the PostgreSQL on this machine is ${own[0].version}, and DRVS needs ${OLDEST_MAJOR} or newer`
    : 'there is no PostgreSQL on this machine';
  throw new Failure(
    'NoPostgres',
    made === null
      ? `${present}${failures && `; none could be fetched (${failures})`}`
      : `the database in ${cluster} was created by PostgreSQL ${made}, which is not on this machine${failures && ` and could not be fetched (${failures})`}`,
    {
      hint:
        `Install micromamba, which is then used to fetch it, or install ${made === null ? `PostgreSQL ${OLDEST_MAJOR} or newer` : `it (apt install postgresql-${made})`}, ` +
        'or set DATABASE_URL to a PostgreSQL (15 or newer) of your own.',
    },
  );
}

/** Removes a download that is too old, so that it is fetched again once the system's packages are newer. */
export async function usableProgramsBelow(target: string): Promise<PostgresPrograms> {
  const programs = await programsBelow(target);
  if (majorIn(programs) >= OLDEST_MAJOR) return programs;
  await rm(target, { recursive: true });
  throw new Error(`its PostgreSQL ${programs.version} is too old`);
}

/** The version of the cluster in a folder; null when there is none yet. */
function majorOf(cluster: string): number | null {
  return valueOr(() => Number.parseInt(readFileSync(join(cluster, 'PG_VERSION'), 'utf8'), 10) || null, null);
}

const majorIn = ({ version }: PostgresPrograms): number => Number.parseInt(version, 10);

/** Runs it, which shows also that it has all its libraries. */
async function programsIn(
  bin: string,
  env: Readonly<Record<string, string>> = {},
): Promise<PostgresPrograms> {
  const { stdout } = await execute(join(bin, 'postgres'), ['--version'], { env: { ...process.env, ...env } });
  const version = /(\d+(\.\d+)?)/.exec(stdout)?.[1];
  if (version === undefined) throw new Error(`${join(bin, 'postgres')} does not report its version`);
  return { bin, version, env };
}

/** What the machine has and what was fetched before, the newest first. */
export async function installedPostgres(folder: string): Promise<PostgresPrograms[]> {
  const namesIn = (path: string): string[] => (existsSync(path) ? readdirSync(path) : []);
  const fetched = namesIn(folder)
    .map((name) => join(folder, name))
    .filter(isComplete);
  // Distributions keep the server's programs out of PATH.
  const folders = [
    ...namesIn('/usr/lib/postgresql').map((name) => join('/usr/lib/postgresql', name, 'bin')),
    ...namesIn('/usr')
      .filter((name) => name.startsWith('pgsql-'))
      .map((name) => join('/usr', name, 'bin')),
    ...searched(),
  ];
  const found = await Promise.all([
    ...fetched.map((target) => programsBelow(target).catch(() => null)),
    ...folders
      .filter((bin) => existsSync(join(bin, 'postgres')) && existsSync(join(bin, 'initdb')))
      .map((bin) => programsIn(bin).catch(() => null)),
  ]);
  return found
    .filter((programs) => programs !== null)
    .sort((a, b) => b.version.localeCompare(a.version, 'en', { numeric: true }));
}

/** What was installed into a folder of ours: an environment of conda, or the unpacked packages of Debian. */
async function programsBelow(target: string): Promise<PostgresPrograms> {
  if (existsSync(join(target, 'bin/postgres'))) return programsIn(join(target, 'bin'));
  const versions = join(target, 'usr/lib/postgresql');
  const [version] = await readdir(versions);
  const libraries = (await readdir(join(target, 'usr/lib')))
    .filter((name) => name.includes('-linux-'))
    .map((name) => join(target, 'usr/lib', name));
  return programsIn(join(versions, version!, 'bin'), { LD_LIBRARY_PATH: libraries.join(delimiter) });
}
