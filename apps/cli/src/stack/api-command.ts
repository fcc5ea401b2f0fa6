import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { takeLock } from '@drvs/drvmm-core/host';
import { Failure, type FailureBody } from '../failure.js';
import type { Shell } from '../shell.js';
import { type DataFolder, readStack } from './data-folder.js';
import { type Part, partsOf } from './parts.js';
import { preparePostgres } from './postgres.js';
import { programs } from './repository.js';
import { isSupervised, readRunFile } from './run-file.js';

const POLL_MS = 100;

export interface ApiCommand {
  args: string[];
  /** Whether a stack that is running is refused. */
  needsStop: boolean;
}

/** Runs a maintenance command of the API's program in the API's environment. @returns the JSON that it prints */
export async function runWith<T>(root: string, env: NodeJS.ProcessEnv, { args }: ApiCommand): Promise<T> {
  const child = spawn(process.execPath, [programs(root).api, ...args], {
    env,
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  const [stdout, stderr, [code]] = await Promise.all([
    text(child.stdout),
    text(child.stderr),
    once(child, 'close'),
  ]);
  if (code === 0) return JSON.parse(stdout) as T;
  const line = stderr.split('\n').find((each) => each.startsWith('{"'));
  const error: FailureBody = line ? JSON.parse(line) : { code: 'Internal', message: stderr.trim() };
  throw new Failure(error.code, error.message, error);
}

/** The same for a stack of `drvs up`. If that is stopped, its own PostgreSQL runs meanwhile. */
export async function runInStack<T>(
  shell: Shell,
  root: string,
  folder: DataFolder,
  command: ApiCommand,
): Promise<T> {
  const stack = await readStack(folder);
  if (stack === null) {
    throw new Failure('NotFound', `there is no stack in ${folder.root}`, {
      hint: 'Name its folder with --data, or set DATABASE_URL and DRVS_SECRET_FILE as for the API.',
    });
  }
  const lock = await takeLock('up', folder.root);
  try {
    const isRunning = !lock || isSupervised(readRunFile(folder));
    if (isRunning && command.needsStop)
      throw new Failure('StateConflict', `the stack in ${folder.root} is running`, {
        hint: 'Stop it first: `drvs down`.',
      });
    const { database } = stack;
    const postgres =
      database.kind === 'embedded'
        ? await preparePostgres(database.folder, (note) => shell.note(note))
        : null;
    const parts = partsOf({ root, folder, stack, postgres, hasPortal: false, env: shell.env });
    const [server, api] = ['postgres', 'api'].map((name) => parts.find((part) => part.name === name));
    const work = async (): Promise<T> => runWith(root, (await api!.launch()).env, command);
    return await (!isRunning && server && !server.find?.() ? whileRunning(server, work) : work());
  } finally {
    await lock?.release();
  }
}

async function whileRunning<T>(part: Part, work: () => Promise<T>): Promise<T> {
  const { command, args, ...options } = await part.launch();
  const child = spawn(command, args, { ...options, cwd: '/', stdio: ['ignore', 'ignore', 'pipe'] });
  const log = text(child.stderr);
  await once(child, 'spawn');
  const ended = once(child, 'exit');
  try {
    while (!(await part.health()).isHealthy) {
      if (child.exitCode !== null || child.signalCode !== null)
        throw new Failure('StartFailed', `${part.name} does not start: ${await log}`);
      await sleep(POLL_MS);
    }
    return await work();
  } finally {
    child.kill(part.stopSignal);
    await ended;
  }
}
