/**
 * The PostgreSQL of a stack on one machine: an ordinary process of its own, which outlives a supervisor that is killed
 * and is found again by its postmaster.pid.
 *
 * PostgreSQL refuses to run as root. Then it runs as the user `postgres`, or as `drvs-postgres`, made for it; and where
 * that user cannot reach the data (below a 0700 home, say), it is kept below /var/lib/drvs.
 */
import { execFile } from 'node:child_process';
import { createHash, randomBytes } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { chown, mkdir, readFile, rename, rm, stat, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { valueOr } from '@drvs/contracts';
import { Failure } from '../failure.js';
import { findPostgres, type PostgresPrograms } from './postgres-programs.js';
import { identify, type ProcessIdentity } from './process-identity.js';

const run = promisify(execFile);
const SHARED_ROOT = '/var/lib/drvs';
const USERS = ['postgres', 'drvs-postgres'] as const;
/** The API's role and database; it owns the database and is no superuser, so that row-level security binds it. */
const ROLE = 'drvs';

export interface PostgresUser {
  name: string;
  uid: number;
  gid: number;
}

export interface PostgresProgram extends PostgresPrograms {
  /** null: as who we are. */
  user: PostgresUser | null;
}

function userNamed(name: string): PostgresUser | null {
  for (const line of readFileSync('/etc/passwd', 'utf8').split('\n')) {
    const [user, , uid, gid] = line.split(':');
    if (user === name) return { name, uid: Number(uid), gid: Number(gid) };
  }
  return null;
}

async function unprivilegedUser(): Promise<PostgresUser> {
  for (const name of USERS) {
    const user = userNamed(name);
    if (user) return user;
  }
  const name = USERS[1];
  try {
    await run('useradd', [
      '--system',
      '--user-group',
      '--no-create-home',
      '--shell',
      '/usr/sbin/nologin',
      name,
    ]);
  } catch (error) {
    throw new Failure(
      'NoPostgresUser',
      `PostgreSQL does not run as root, and the user ${name} cannot be created`,
      {
        hint: `Create it manually (useradd --system ${name}), or run as an ordinary user, or set DATABASE_URL.`,
        cause: error,
      },
    );
  }
  const user = userNamed(name);
  if (!user) throw new Failure('NoPostgresUser', `the user ${name} was created but is not in /etc/passwd`);
  return user;
}

/** Whether a user with none of our rights can come to this folder. */
async function isReachable(path: string, user: PostgresUser): Promise<boolean> {
  for (let folder = path; ; folder = dirname(folder)) {
    const info = await stat(folder).catch(() => null);
    if (info !== null) {
      const bit = info.uid === user.uid ? 0o100 : info.gid === user.gid ? 0o010 : 0o001;
      if ((info.mode & bit) === 0) return false;
    }
    if (folder === dirname(folder)) return true;
  }
}

/**
 * Finds the server's programs, and who is to run them.
 * @param cluster which they are for; it may not be there yet
 * @throws Failure NoPostgres, NoPostgresUser
 */
export async function preparePostgres(
  cluster: string | null = null,
  report?: (text: string) => void,
): Promise<PostgresProgram> {
  const programs = await findPostgres(cluster, report);
  return { ...programs, user: process.getuid?.() === 0 ? await unprivilegedUser() : null };
}

/** Where the cluster goes: into the data folder, or where its user can get when that is closed to it. */
export async function clusterFolder(wanted: string, user: PostgresUser | null): Promise<string> {
  if (user === null || (await isReachable(dirname(wanted), user))) return wanted;
  const name = createHash('sha256').update(wanted).digest('hex').slice(0, 16);
  return join(SHARED_ROOT, 'clusters', name);
}

export const isInitialised = (folder: string): boolean => existsSync(join(folder, 'PG_VERSION'));

/**
 * Makes the cluster with its role and database. Done beside and renamed, so that an `up` stopped in the middle leaves
 * no half cluster.
 */
export async function initialise(
  program: PostgresProgram,
  folder: string,
  passwordFile: string,
): Promise<void> {
  const password = randomBytes(24).toString('base64url');
  const part = `${folder}.part`;
  await rm(part, { recursive: true, force: true });
  await mkdir(dirname(folder), { recursive: true });
  await mkdir(part, { mode: 0o700 });
  const as = asUser(program);
  if (program.user) await chown(part, program.user.uid, program.user.gid);
  const env = { ...postgresEnvironment(program), LC_ALL: 'C' };
  const superPassword = join(dirname(folder), `.${randomBytes(6).toString('hex')}.pw`);
  try {
    await writeFile(superPassword, `${randomBytes(24).toString('base64url')}\n`, { mode: 0o600 });
    if (program.user) await chown(superPassword, program.user.uid, program.user.gid);
    await run(
      join(program.bin, 'initdb'),
      [
        `--pgdata=${part}`,
        '--username=postgres',
        `--pwfile=${superPassword}`,
        '--auth=scram-sha-256',
        '--encoding=UTF8',
        // The same order of names everywhere. Before version 17 it is the system that knows this locale.
        ...(Number.parseInt(program.version, 10) >= 17 ? ['--locale-provider=builtin'] : []),
        '--locale=C.UTF-8',
        '--data-checksums',
        '--no-instructions',
      ],
      { ...as, env, cwd: '/', maxBuffer: 4 << 20 },
    );
    await single(program, part, env, [
      `CREATE ROLE ${ROLE} LOGIN PASSWORD '${password}'`,
      // The role whose rights the API takes on for its requests, so that row-level security holds for them.
      `CREATE ROLE ${ROLE}_app NOLOGIN`,
      `GRANT ${ROLE}_app TO ${ROLE}`,
      `CREATE DATABASE ${ROLE} OWNER ${ROLE}`,
    ]);
    await writeFile(passwordFile, password, { mode: 0o600, flush: true });
    await rename(part, folder);
  } catch (error) {
    await rm(part, { recursive: true, force: true });
    const stderr = (error as { stderr?: string }).stderr?.trim();
    throw new Failure(
      'PostgresFailed',
      `the PostgreSQL cluster could not be created: ${stderr || (error as Error).message}`,
      {
        hint: 'Check that the disk has free space and /dev/shm exists. DATABASE_URL uses a PostgreSQL of your own instead.',
        cause: error,
      },
    );
  } finally {
    await rm(superPassword, { force: true });
  }
}

/** Statements in single-user mode: before the server listens anywhere. One statement a line. */
async function single(
  program: PostgresProgram,
  folder: string,
  env: NodeJS.ProcessEnv,
  statements: string[],
): Promise<void> {
  const as = asUser(program);
  const child = run(join(program.bin, 'postgres'), ['--single', '-D', folder, 'postgres'], {
    ...as,
    env,
    cwd: '/',
    maxBuffer: 4 << 20,
  });
  child.child.stdin?.end(statements.map((statement) => `${statement};\n`).join(''));
  const { stderr } = await child;
  // Single-user mode goes on after an error and ends with 0.
  if (/\b(ERROR|FATAL|PANIC):/.test(stderr)) throw new Error(stderr.trim());
}

/** For who starts its programs. */
export const asUser = ({ user }: PostgresProgram): { uid?: number; gid?: number } =>
  user ? { uid: user.uid, gid: user.gid } : {};

/** Nothing of the caller's PG* settings reaches the server. */
export function postgresEnvironment({ env }: PostgresPrograms): NodeJS.ProcessEnv {
  const ours = Object.entries(process.env).filter(([name]) => !name.startsWith('PG'));
  return { ...Object.fromEntries(ours), ...env };
}

export function serverArguments(folder: string, port: number): string[] {
  return [
    '-D',
    folder,
    '-p',
    String(port),
    '-c',
    'listen_addresses=127.0.0.1',
    // No socket file: nothing but the password opens it.
    '-c',
    'unix_socket_directories=',
    '-c',
    'max_connections=200',
    '-c',
    'logging_collector=off',
    '-c',
    'log_min_messages=warning',
  ];
}

export async function databaseUrl(passwordFile: string, port: number): Promise<string> {
  const password = (await readFile(passwordFile, 'utf8')).trim();
  return `postgresql://${ROLE}:${encodeURIComponent(password)}@127.0.0.1:${port}/${ROLE}`;
}

export interface Postmaster {
  process: ProcessIdentity;
  port: number;
  isReady: boolean;
}

/** The server that runs on this cluster, whoever started it, from its postmaster.pid (pid, folder, start, port, …, status). */
export function findPostmaster(folder: string): Postmaster | null {
  const lines = valueOr(() => readFileSync(join(folder, 'postmaster.pid'), 'utf8').split('\n'), null);
  if (lines === null) return null;
  const pid = Number(lines[0]);
  if (!Number.isSafeInteger(pid) || pid < 1) return null;
  const process = identify(pid);
  if (process === null || !isPostgres(pid)) return null;
  return { process, port: Number(lines[3]), isReady: lines[7]?.trim() === 'ready' };
}

/** After a crash of the machine the file may name a pid that is somebody else's now. */
function isPostgres(pid: number): boolean {
  return valueOr(
    () => readFileSync(`/proc/${pid}/cmdline`, 'utf8').split('\0')[0]!.endsWith('postgres'),
    false,
  );
}
