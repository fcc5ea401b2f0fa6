/** node apps/api/dist/restore.js REPOSITORY [--backup ID], in the API's environment. Prints its result or its error as JSON. */
import { readFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { DrvsError } from '@drvs/contracts';
import { readConfig } from '../../platform/config/config.js';
import { RepositorySetting } from '../../platform/settings/backup-settings.js';
import { restoreControlPlane } from './restore-control-plane.js';

try {
  const { env } = process;
  const { values, positionals } = parseArgs({
    options: { backup: { type: 'string' } },
    allowPositionals: true,
  });
  const config = readConfig(env);
  const location = positionals[0] ?? config.backupFolder;
  const repository = RepositorySetting.safeParse({
    location,
    password: env.RESTIC_PASSWORD_FILE
      ? readFileSync(env.RESTIC_PASSWORD_FILE, 'utf8').trim()
      : env.RESTIC_PASSWORD || undefined,
    ...(location.startsWith('s3:') && {
      accessKeyId: env.AWS_ACCESS_KEY_ID,
      secretAccessKey: env.AWS_SECRET_ACCESS_KEY,
      region: env.AWS_DEFAULT_REGION || undefined,
    }),
  });
  if (!repository.success) {
    throw new DrvsError(
      'InvalidInput',
      `the repository is not usable: ${repository.error.issues[0]?.message}`,
      {
        hint: 'Credentials are read from RESTIC_PASSWORD (or RESTIC_PASSWORD_FILE), AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.',
      },
    );
  }
  const interrupted = new AbortController();
  for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => interrupted.abort());
  const restored = await restoreControlPlane(config, repository.data, values.backup, interrupted.signal);
  process.stdout.write(`${JSON.stringify(restored)}\n`);
} catch (error) {
  console.error(JSON.stringify(DrvsError.from(error).toBody()));
  process.exitCode = 1;
}
