/** `drvs up --restore`: fills the stack's empty database and its secret from a backup, before the API first starts. */

import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { resolve } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { promisify } from 'node:util';
import { Failure, type FailureBody } from '../failure.js';
import { spawnLogged } from './log-file.js';
import { type Part, partsOf, type StackSettings, setAdminToken } from './parts.js';
import { programs } from './repository.js';

const READY_POLL_MS = 100;
const CREDENTIALS = [
  'RESTIC_PASSWORD',
  'RESTIC_PASSWORD_FILE',
  'AWS_ACCESS_KEY_ID',
  'AWS_SECRET_ACCESS_KEY',
  'AWS_DEFAULT_REGION',
];

interface Restored {
  backup: string;
  createdAt: string;
  nodes: string[];
  token: string;
}

export async function restoreControlPlane(
  settings: StackSettings,
  repository: string,
  backup: string | undefined,
): Promise<Restored> {
  const parts = new Map(partsOf(settings).map((part) => [part.name, part]));
  await using _ = await runFor(parts.get('postgres'), settings.folder.logOf('postgres'));
  const { env } = await parts.get('api')!.launch();
  for (const name of CREDENTIALS) env[name] = settings.env[name];
  const location = repository.startsWith('s3:') ? repository : resolve(repository);
  const args = [
    programs(settings.root).restore,
    location,
    ...(backup === undefined ? [] : [`--backup=${backup}`]),
  ];
  const { stdout } = await promisify(execFile)(process.execPath, args, { env }).catch(
    (error: Error & { stderr?: string }) => {
      const line = error.stderr?.split('\n').findLast((each) => each.startsWith('{"code"'));
      const { code, message, hint }: FailureBody = line
        ? JSON.parse(line)
        : { code: 'BackupFailed', message: error.message };
      throw new Failure(code, message, { hint });
    },
  );
  const restored = JSON.parse(stdout) as Restored;
  await setAdminToken(settings.folder, restored.token);
  return restored;
}

/** Runs a part until the result is disposed of, unless it runs already. */
async function runFor(part: Part | undefined, logPath: string): Promise<AsyncDisposable | null> {
  if (part === undefined || part.find?.()) return null;
  const child = spawnLogged(logPath, await part.launch());
  const ended = once(child, 'close');
  while (!(await part.health()).isHealthy) {
    if (await Promise.race([ended, delay(READY_POLL_MS)]))
      throw new Failure('StartFailed', `${part.name} did not start`, { hint: `See ${logPath}.` });
  }
  return {
    async [Symbol.asyncDispose]() {
      child.kill(part.stopSignal);
      await ended;
    },
  };
}
