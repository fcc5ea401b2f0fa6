// A recording is the data folder of a stopped stack, with its backup repository, in an archive that opens on any host.
// It has a SQL dump in place of PostgreSQL's files, and no logs.
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { glob, readFile, rm, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { constants, zstdCompressSync, zstdDecompressSync } from 'node:zlib';
import { expect } from '@jest/globals';
import { type DataFolder, dataFolder, readStack, writeStack } from '../../apps/cli/src/stack/data-folder.js';
import {
  asUser,
  clusterFolder,
  databaseUrl,
  findPostmaster,
  initialise,
  postgresEnvironment,
  preparePostgres,
  serverArguments,
} from '../../apps/cli/src/stack/postgres.js';
import { freePort } from '../support/ports.js';
import { eventually, ROOT, words } from '../support/stack.js';
import { recordedFile } from './release.js';

const [DUMP, VALUES] = ['database.sql', 'values.json'];
/** Replaces the path of the folder that holds the data folder. */
const PARENT = '/recorded-stack';
const TAR_OPTIONS = words('--numeric-owner --acls --xattrs --sparse');
/** `work` has the programs that a guest's next start writes again. */
const EXCLUDED = ['data/log', 'data/postgres', 'container.log*', 'data/pool/drvms/*/work'];
const MAX_BYTES = 2 * 2 ** 20;
/** Lines of a dump that only some versions of PostgreSQL accept. */
const VERSION_SPECIFIC = /^(\\(un)?restrict |SET transaction_timeout).*\n/gm;
/** Without this, the API would treat the database as one that was restored from a backup. 0.1.0 has no marker. */
const KEEP_IDENTITY = `RESET search_path; DO $$ BEGIN
  IF to_regclass('restore_marker') IS NOT NULL THEN UPDATE restore_marker SET table_oid = DEFAULT, written_by = DEFAULT; END IF;
END $$`;

const archiveOf = (name: string) => recordedFile(`${name}.tar.zst`);
const run = (program: string, args: string[], options = {}) =>
  promisify(execFile)(program, args, { encoding: 'buffer', maxBuffer: 2 ** 30, ...options });

/** Starts the folder's PostgreSQL for one run of a client. @returns the client's output */
async function runClient(folder: DataFolder, cluster: string, client: string, args: string[]) {
  const [postgres, port] = [await preparePostgres(cluster), await freePort()];
  const env = postgresEnvironment(postgres);
  const server = spawn(join(postgres.bin, 'postgres'), serverArguments(cluster, port), {
    ...asUser(postgres),
    env,
    cwd: '/',
    stdio: 'ignore',
  });
  const ended = once(server, 'close');
  try {
    await eventually('PostgreSQL is ready', async () => findPostmaster(cluster)?.isReady);
    const url = await databaseUrl(folder.databasePasswordFile, port);
    return String((await run(join(postgres.bin, client), [...args, url], { env })).stdout);
  } finally {
    server.kill('SIGINT');
    await ended;
  }
}

/** Native programs, CRIU's images and the paths of this host must stay out of the repository. */
async function expectPortable(tar: Buffer, parent: string) {
  const found = ['\x7fELF', ROOT, parent, 'drvs-tests/releases'].filter((text) => tar.includes(text));
  expect([...found, ...(await Array.fromAsync(glob('data/**/pages-*.img', { cwd: parent })))]).toEqual([]);
}

/** @param values what the tests expect to find in the data */
export async function writeRecording(name: string, data: string, values: object): Promise<void> {
  const [folder, parent] = [dataFolder(data), dirname(data)];
  const stack = await readFile(folder.stackFile, 'utf8');
  const { database, ...rest } = JSON.parse(stack);
  const dump = await runClient(folder, database.folder, 'pg_dump', ['--no-owner']);
  await writeFile(join(parent, DUMP), dump.replace(VERSION_SPECIFIC, '').replaceAll(parent, PARENT));
  await writeFile(join(parent, VALUES), JSON.stringify(values, null, 2).replaceAll(parent, PARENT));
  await writeFile(folder.stackFile, JSON.stringify({ ...rest, database: { ...database, folder: PARENT } }));
  const names = await Array.fromAsync(glob(['data', 'data-backups', DUMP, VALUES], { cwd: parent }));
  const create = words(
    '--create --format=posix --pax-option=delete=atime,delete=ctime --sort=name --no-wildcards-match-slash',
  );
  const { stdout: tar } = await run(
    'tar',
    [...create, ...TAR_OPTIONS, ...EXCLUDED.map((pattern) => `--exclude=${pattern}`), ...names.sort()],
    { cwd: parent },
  ).finally(() => writeFile(folder.stackFile, stack));
  const archive = zstdCompressSync(tar, {
    params: {
      [constants.ZSTD_c_compressionLevel]: 15,
      [constants.ZSTD_c_windowLog]: 27,
      [constants.ZSTD_c_enableLongDistanceMatching]: 1,
    },
  });
  await writeFile(archiveOf(name), archive);
  await expectPortable(tar, parent);
  expect(archive.length).toBeLessThan(MAX_BYTES);
}

/** Creates the data folder as the release left it. @returns the values of `writeRecording` */
export async function openRecording(name: string, data: string) {
  const [folder, parent] = [dataFolder(data), dirname(data)];
  const extraction = run('tar', ['--extract', ...TAR_OPTIONS], { cwd: parent });
  extraction.child.stdin.end(zstdDecompressSync(await readFile(archiveOf(name))));
  await extraction;
  const relocated = async (name: string) =>
    (await readFile(join(parent, name), 'utf8')).replaceAll(PARENT, parent);

  const postgres = await preparePostgres();
  const cluster = await clusterFolder(folder.postgres, postgres.user);
  const stack = await readStack(folder);
  await writeStack(folder, { ...stack, wantsDemo: false, database: { ...stack.database, folder: cluster } });
  await initialise(postgres, cluster, folder.databasePasswordFile);
  await writeFile(join(parent, DUMP), await relocated(DUMP));
  await runClient(folder, cluster, 'psql', [
    ...words('--no-psqlrc --quiet --single-transaction --set=ON_ERROR_STOP=1'),
    `--file=${join(parent, DUMP)}`,
    `--command=${KEEP_IDENTITY}`,
  ]);
  await rm(join(parent, DUMP));
  return JSON.parse(await relocated(VALUES));
}
