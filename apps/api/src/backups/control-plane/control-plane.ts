/** The archive of the control plane: a dump of the database, the secret that opens what is sealed in it, and the archived audit log. */
import { createReadStream, existsSync } from 'node:fs';
import { mkdir, readdir, readFile, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { ARCHIVE_BATCH_BYTES, type ArchiveBatch, type ArchiveEntry, DrvsError, msg } from '@drvs/contracts';
import type { Config } from '../../platform/config/config.js';
import { SecretBox } from '../../platform/config/secret-box.js';
import type { ArchiveSource } from '../repository/stored-backup.js';
import { runPostgresClient } from './postgres-client.js';

export const DUMP_NAME = 'database.sql';
export const SECRET_NAME = 'secret';
/** In the data folder and in the archive. */
export const AUDIT_FOLDER = 'audit-archive';
/** Jobs and frames belong to the processes that ran then; the API makes the queue's schema again. */
const DUMP_OPTIONS = [
  '--no-owner',
  '--no-tablespaces',
  '--exclude-schema=bullmq',
  '--exclude-table-data=api_frame',
];

/** Gives `use` an empty private folder. Its name is fixed, so what a killed process left is removed by the next. */
export async function withScratchFolder<T>(
  { dataFolder }: Config,
  use: (folder: string) => Promise<T>,
): Promise<T> {
  const folder = join(dataFolder, 'control-plane.tmp');
  await rm(folder, { recursive: true, force: true });
  await mkdir(folder, { recursive: true, mode: 0o700 });
  return use(folder).finally(() => rm(folder, { recursive: true, force: true }));
}

export function exportControlPlane<T>(
  config: Config,
  secrets: SecretBox,
  signal: AbortSignal,
  use: (source: ArchiveSource) => Promise<T>,
): Promise<T> {
  return withScratchFolder(config, async (folder) => {
    const secret = await readSecretInUse(config.secretFile, secrets);
    const dump = join(folder, DUMP_NAME);
    await runPostgresClient(config, 'pg_dump', [...DUMP_OPTIONS, `--file=${dump}`], signal);
    const files = [{ name: DUMP_NAME, path: dump, size: (await stat(dump)).size }];
    const audit = join(config.dataFolder, AUDIT_FOLDER);
    for (const name of existsSync(audit) ? await readdir(audit) : []) {
      const path = join(audit, name);
      const found = await stat(path);
      if (found.isFile() && found.size > 0)
        files.push({ name: `${AUDIT_FOLDER}/${name}`, path, size: found.size });
    }
    async function* batches(): AsyncGenerator<ArchiveBatch> {
      yield* batchesOf(SECRET_NAME, secret.length, [secret]);
      for (const { name, path, size } of files)
        yield* batchesOf(
          name,
          size,
          createReadStream(path, { end: size - 1, highWaterMark: ARCHIVE_BATCH_BYTES }),
        );
    }
    const bytes = files.reduce((sum, { size }) => sum + size, secret.length);
    return use({ totals: { files: files.length + 1, bytes }, batches: batches() });
  });
}

/** A file that was replaced since the API started would make a backup that cannot be used. */
async function readSecretInUse(path: string, secrets: SecretBox): Promise<Buffer> {
  try {
    const secret = await readFile(path);
    new SecretBox(secret).open(secrets.seal(new Uint8Array(0), 'backup'), 'backup');
    return secret;
  } catch (cause) {
    throw new DrvsError(
      'BackupFailed',
      msg`${path} is missing, or is not the secret that the API runs with`,
      {
        hint: 'Put the secret file back before the API restarts; an earlier backup of the control plane has it.',
        cause,
      },
    );
  }
}

async function* batchesOf(
  path: string,
  size: number,
  chunks: AsyncIterable<Buffer> | Buffer[],
): AsyncGenerator<ArchiveBatch> {
  const attributes = { mode: 0o600, uid: 0, gid: 0, modifiedMs: Date.now(), modifiedNanos: 0 };
  const entry: ArchiveEntry = { path, kind: 'file', target: '', size, ...attributes };
  let offset = 0;
  for await (const body of chunks) {
    yield { pieces: [{ entry, offset, length: body.length }], body };
    offset += body.length;
  }
}
