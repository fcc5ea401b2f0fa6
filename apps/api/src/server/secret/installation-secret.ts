import { existsSync } from 'node:fs';
import { rename, stat, writeFile } from 'node:fs/promises';
import { DrvsError } from '@drvs/contracts';
import { PrismaClient } from '../../gen/client.js';
import { GONE_AFTER_MS } from '../../platform/api-processes/api-processes.js';
import type { Config } from '../../platform/config/config.js';
import { SecretBox } from '../../platform/config/secret-box.js';
import type { Transaction } from '../../platform/database/database.js';
import { openPool } from '../../platform/database/pool.js';
import { SerialPrismaPg } from '../../platform/database/prisma-adapter.js';
import { opens, sealedValues } from './sealed-values.js';

type SecretConfig = Pick<Config, 'databaseUrl' | 'secretFile'>;

const CHECK_CONTEXT = 'secret-check';
/** Re-keying generates one key pair per DRVM. */
const TRANSACTION_MS = 600_000;

/**
 * The secret that this database was sealed with. A new one is generated only for a database that has never had one.
 * @throws DrvsError StateConflict when the file is missing, damaged, or another installation's
 */
export function openSecret(
  { databaseUrl, secretFile }: SecretConfig,
  warn: (text: string) => void,
): Promise<SecretBox> {
  return exclusively(databaseUrl, async (tx) => {
    const { found, fits, values, hasCheck } = await examine(tx, secretFile);
    if (!fits && (hasCheck || values.length > 0)) {
      const fault = found
        ? 'is not the one that this database was encrypted with'
        : existsSync(secretFile)
          ? 'is damaged'
          : 'is missing';
      throw new DrvsError('StateConflict', `the secret file ${secretFile} ${fault}`, {
        field: 'DRVS_SECRET_FILE',
        hint: 'Restore it from a backup, or copy it from another API host. If it is lost for good, run `drvs secret rekey`: DRVMs and their files are kept.',
      });
    }
    const secrets = found ?? (await SecretBox.fromFile(secretFile));
    if (!hasCheck) await writeCheck(tx, secrets);
    const unreadable = values.filter((value) => !opens(secrets, value)).length;
    if (unreadable > 0)
      warn(`${unreadable} values were encrypted with another secret; \`drvs secret rekey\` replaces them`);
    return secrets;
  });
}

interface Rekeyed {
  secretFile: string;
  isNewSecret: boolean;
  replaced: number;
  /** What the operator has to enter again. */
  actions: string[];
}

/**
 * Replaces whatever the secret file does not open, and the file itself unless it is this database's. The former file and
 * values are kept beside it, in case the lost secret turns up.
 * @throws DrvsError StateConflict while an API process runs: it would go on sealing with the former secret
 */
export function rekey({ databaseUrl, secretFile }: SecretConfig): Promise<Rekeyed> {
  return exclusively(databaseUrl, async (tx) => {
    const running = await tx.$queryRaw<unknown[]>`SELECT 1 FROM api_process
      WHERE ended_at IS NULL AND seen_at > now() - make_interval(secs => ${GONE_AFTER_MS / 1_000}::float8)`;
    if (running.length > 0) {
      throw new DrvsError('StateConflict', 'an API process is running on this database', {
        hint: `Stop all of them first. One that was killed counts as running for ${GONE_AFTER_MS / 1_000} s.`,
      });
    }
    const { fits, values } = await examine(tx, secretFile);
    const aside = `${secretFile}.replaced-${Date.now()}`;
    if (!fits && existsSync(secretFile)) await rename(secretFile, aside);
    const secrets = await SecretBox.fromFile(secretFile);
    const lost = values.filter((value) => !opens(secrets, value));
    const result = {
      secretFile,
      isNewSecret: !fits,
      replaced: lost.length,
      actions: lost.flatMap(({ action }) => action ?? []),
    };
    if (fits && lost.length === 0) return result;
    const former = Object.fromEntries(
      lost.map(({ context, sealed }) => [context, Buffer.from(sealed).toString('base64')]),
    );
    await writeFile(`${aside}.json`, JSON.stringify(former), { mode: 0o600, flush: true });
    for (const value of lost) await value.replace(secrets);
    await tx.idempotencyKey.deleteMany();
    await writeCheck(tx, secrets);
    await tx.$executeRaw`SELECT audit_append('system', 'secret.rekey', 'secret', NULL::uuid, ${JSON.stringify({ replaced: lost.length })}::jsonb)`;
    return result;
  });
}

/** A database of the first release has no check value: there, any sealed value that opens identifies the secret. */
async function examine(tx: Transaction, secretFile: string) {
  const found = await readSecret(secretFile);
  const values = await sealedValues(tx);
  const check = await tx.secretCheck.findFirst();
  const proofs = check ? [{ sealed: check.sealed, context: CHECK_CONTEXT }] : values;
  return { found, values, hasCheck: check !== null, fits: proofs.some((value) => opens(found, value)) };
}

/** Null when the file is missing or damaged. One that this user may not read is not lost: that is an error. */
async function readSecret(path: string): Promise<SecretBox | null> {
  try {
    await stat(path);
    return await SecretBox.fromFile(path);
  } catch (cause) {
    if (cause instanceof DrvsError || (cause as NodeJS.ErrnoException).code === 'ENOENT') return null;
    throw new DrvsError(
      'StateConflict',
      `the secret file ${path} cannot be read: ${(cause as Error).message}`,
      {
        hint: 'DRVS_SECRET_FILE must name a file that the API’s user can read.',
        cause,
      },
    );
  }
}

async function writeCheck(tx: Transaction, secrets: SecretBox): Promise<void> {
  const sealed = secrets.seal(new Uint8Array(0), CHECK_CONTEXT);
  await tx.secretCheck.upsert({ where: { id: 1 }, create: { sealed }, update: { sealed } });
}

async function exclusively<T>(connectionString: string, work: (tx: Transaction) => Promise<T>): Promise<T> {
  const pool = openPool({ connectionString, max: 1, application_name: 'drvs-secret' });
  const client = new PrismaClient({ adapter: new SerialPrismaPg(pool) });
  try {
    return await client.$transaction(
      async (tx) => {
        await tx.$executeRaw`LOCK TABLE secret_check IN EXCLUSIVE MODE`;
        return work(tx);
      },
      { maxWait: TRANSACTION_MS, timeout: TRANSACTION_MS },
    );
  } finally {
    await client.$disconnect();
    await pool.end();
  }
}
