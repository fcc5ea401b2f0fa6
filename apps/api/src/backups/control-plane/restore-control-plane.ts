import { appendFile, cp, mkdir, open, readFile, rename, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { DrvsError } from '@drvs/contracts';
import pg from 'pg';
import { DISCONNECT_NODES } from '../../cluster/nodes/node.repository.js';
import { newApiToken } from '../../platform/access/secrets.js';
import type { Config } from '../../platform/config/config.js';
import { SecretBox } from '../../platform/config/secret-box.js';
import type { RepositorySetting } from '../../platform/settings/backup-settings.js';
import { Restic, unreadableSnapshots } from '../repository/restic.js';
import { type Manifest, manifestsIn, mayHideNewer, readBackup } from '../repository/stored-backup.js';
import { piecesOfBatch } from '../repository/tar.js';
import { AUDIT_FOLDER, DUMP_NAME, SECRET_NAME, withScratchFolder } from './control-plane.js';
import { runPostgresClient } from './postgres-client.js';

/** A dump has no roles, and its policies name this one. */
const MAKE_ROLE = `DO $$ BEGIN
  IF NOT EXISTS (SELECT FROM pg_roles WHERE rolname = 'drvs_app') THEN
    CREATE ROLE drvs_app NOLOGIN;
    GRANT drvs_app TO CURRENT_USER;
  END IF;
END $$`;
/** pg_dump 17 writes this line near the top, and older servers refuse it. */
const NEWER_SETTING = 'SET transaction_timeout';

export interface RestoredControlPlane {
  backup: string;
  createdAt: string;
  nodes: string[];
  /** A new token of a supra-administrator; those in the backup are valid as well. */
  token: string;
}

/** Fills an empty database and writes the secret file, while no API runs. The database gets everything or nothing. */
export async function restoreControlPlane(
  config: Config,
  repository: RepositorySetting,
  backupId: string | undefined,
  signal: AbortSignal,
): Promise<RestoredControlPlane> {
  if (
    (await namesFrom(config, `SELECT tablename AS name FROM pg_tables WHERE tablename = 'drvm'`)).length > 0
  ) {
    throw new DrvsError('StateConflict', 'the database already holds a DRVS; nothing was changed', {
      hint: 'Restore into a new, empty database or data folder.',
    });
  }
  const restic = new Restic(config.restic, repository, signal);
  if (!(await restic.exists()))
    throw new DrvsError('NotFound', `there is no backup repository at ${restic.location}`);
  const manifest = await findBackup(restic, backupId);
  const { token, ...tokenRow } = newApiToken();
  await withScratchFolder(config, async (folder) => {
    await mkdir(join(folder, AUDIT_FOLDER), { mode: 0o700 });
    await unpack(restic, manifest, folder);
    await cp(join(folder, AUDIT_FOLDER), join(config.dataFolder, AUDIT_FOLDER), {
      recursive: true,
      force: false,
    });
    const secret = await readFile(join(folder, SECRET_NAME));
    const dump = join(folder, DUMP_NAME);
    await commentOut(dump, NEWER_SETTING);
    await appendFile(dump, adjustments(new SecretBox(secret), repository, tokenRow));
    await installSecret(config.secretFile, secret);
    const strictly = ['--no-psqlrc', '--quiet', '--single-transaction', '--set=ON_ERROR_STOP=1'];
    await runPostgresClient(
      config,
      'psql',
      [...strictly, `--command=${MAKE_ROLE}`, `--file=${dump}`],
      signal,
    );
  });
  const nodes = await namesFrom(config, 'SELECT name FROM node ORDER BY name');
  return { backup: manifest.id, createdAt: manifest.createdAt, nodes, token };
}

/** An older backup is never taken in place of one that cannot be read, unless it is named. */
async function findBackup(restic: Restic, id: string | undefined): Promise<Manifest> {
  const listing = await restic.list();
  const all = manifestsIn(listing.snapshots);
  if (listing.unreadable.length === 0) return choose(all, id);
  const hasCandidate = all.some((each) => each.drvm === null && each.id === (id ?? each.id));
  const chosen = hasCandidate ? choose(all, id) : undefined;
  if (chosen && (id !== undefined || !mayHideNewer(listing, all, chosen))) return chosen;
  const { code, message } = unreadableSnapshots(restic.location, listing.unreadable);
  const older = chosen ? ` To accept the backup of ${chosen.createdAt}, add --backup ${chosen.id}.` : '';
  throw new DrvsError(
    code,
    `${message}; they may hold the ${id ? 'chosen' : 'newest'} backup of the control plane`,
    {
      hint: `Fix the permissions of these files in its folder snapshots/, or put back good copies.${older}`,
    },
  );
}

/** The newest backup of a shared repository may be that of the empty cluster that was set up after the loss. */
function choose(all: readonly Manifest[], id: string | undefined): Manifest {
  const backups = all.filter(({ drvm }) => drvm === null);
  const clusters = [...Map.groupBy(backups, ({ clusterId }) => clusterId).values()];
  const chosen = backups.find((backup) => (id === undefined ? clusters.length === 1 : backup.id === id));
  if (chosen !== undefined) return chosen;
  if (backups.length === 0) {
    throw new DrvsError('NotFound', 'the repository holds no backup of a control plane', {
      hint: 'Its DRVMs can still be restored on a new cluster: `drvs backup repository set`, then `drvs backup restore`.',
    });
  }
  const choices = clusters.flatMap((series, index) =>
    series.slice(0, 5).map((backup) => `${backup.id} (cluster ${index + 1}, ${backup.createdAt})`),
  );
  throw new DrvsError(
    'InvalidInput',
    id === undefined
      ? `the repository holds backups of ${clusters.length} clusters`
      : `there is no control-plane backup ${id}`,
    { hint: `Choose one with --backup: ${choices.join(', ')}.` },
  );
}

function unpack(restic: Restic, manifest: Manifest, folder: string): Promise<void> {
  return readBackup(restic, manifest, async (batch) => {
    for (const { entry, bytes } of piecesOfBatch(batch)) {
      if (entry.path === DUMP_NAME || entry.path === SECRET_NAME || dirname(entry.path) === AUDIT_FOLDER)
        await appendFile(join(folder, entry.path), bytes);
    }
  });
}

async function commentOut(path: string, line: string): Promise<void> {
  await using file = await open(path, 'r+');
  const at = (await file.read()).buffer.indexOf(`\n${line}`);
  if (at >= 0) await file.write('--', at + 1);
}

/** Another secret that is in the way is kept: it may open another database. */
async function installSecret(path: string, secret: Buffer): Promise<void> {
  const present = await readFile(path).catch(() => null);
  if (present?.equals(secret)) return;
  if (present !== null) await rename(path, `${path}.before-restore-${Date.now()}`);
  await mkdir(dirname(path), { recursive: true, mode: 0o700 });
  await writeFile(path, secret, { mode: 0o600, flag: 'wx', flush: true });
}

/** The restored cluster uses the repository where it is now, and scans it. The API's first start does the rest (`adjustAfterRestore`). */
function adjustments(
  secrets: SecretBox,
  repository: RepositorySetting,
  token: { id: string; hash: string },
): string {
  const sealed = secrets.seal(Buffer.from(JSON.stringify(repository)), 'setting/backup.repository');
  const setting = pg.escapeLiteral(JSON.stringify({ sealed: Buffer.from(sealed).toString('base64') }));
  return `
    RESET search_path;
    INSERT INTO setting (key, value) VALUES ('backup.repository', ${setting})
      ON CONFLICT (key) DO UPDATE SET value = excluded.value;
    ${DISCONNECT_NODES};
    UPDATE backup_state SET location = NULL, schedule = NULL, next_run_at = NULL, run_started_at = NULL;
    INSERT INTO api_token (id, hash, name, role)
      VALUES (${pg.escapeLiteral(token.id)}, ${pg.escapeLiteral(token.hash)}, 'restore', 'supra-admin');
  `;
}

async function namesFrom({ databaseUrl }: Config, query: string): Promise<string[]> {
  const client = new pg.Client({ connectionString: databaseUrl });
  await client.connect();
  const { rows } = await client.query<{ name: string }>(query).finally(() => client.end());
  return rows.map(({ name }) => name);
}
