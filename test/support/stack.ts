import { type ChildProcess, spawn } from 'node:child_process';
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { dataFolder } from '../../apps/cli/src/stack/data-folder.js';
import { statusOf } from '../../apps/cli/src/stack/status.js';
import { canRunInProcess, runInProcess } from './in-process-command.js';
import { pollPause } from './poll-pause.js';
import { freePort } from './ports.js';

/** The whole of DRVS as `./drvs up` starts it, on a port and in a data folder of its own, driven as a user would. */
export const ROOT = join(dirname(fileURLToPath(import.meta.url)), '../..');
/** Longer than `up` itself waits, so that it can say which part is not healthy. */
const UP_TIMEOUT_MS = 360_000;

export interface CommandResult {
  code: number | null;
  stdout: string;
  stderr: string;
}

export interface StatusPart {
  name: string;
  state: string;
  pid: number | null;
  detail: string;
}

export interface Stack {
  readonly url: string;
  readonly token: string;
  readonly data: string;
  /** Runs `./drvs …` to its end; in this process, where that makes no difference. */
  drvs(...args: string[]): Promise<CommandResult>;
  /** As `drvs`, for the holder of that token. */
  drvsAs(token: string, ...args: string[]): Promise<CommandResult>;
  /** As `drvs`, but always the built program in a process of its own. */
  drvsProcess(...args: string[]): Promise<CommandResult>;
  /** Runs `./drvs … --json`, fails the test unless it exits 0, and gives its value. */
  json<T>(...args: string[]): Promise<T>;
  /** Starts `./drvs …` and leaves it running. */
  spawn(args: string[], env?: Record<string, string>): ChildProcess;
  rest<T = unknown>(
    method: string,
    path: string,
    body?: unknown,
    token?: string,
  ): Promise<{ status: number; body: T }>;
  /** All items of a list, asked of the API: for looks that are repeated, where starting a command each time would take a processor. */
  list<T>(path: string): Promise<T[]>;
  /** What a process has printed so far. */
  printed(drvm: string, pid: number): Promise<string>;
  graphql<T = Record<string, unknown>>(
    query: string,
    variables?: Record<string, unknown>,
    token?: string,
  ): Promise<{ data: T | null; errors?: { message: string; extensions?: { code?: string } }[] }>;
  /** As `drvs status` lists them, without starting a command. */
  parts(): Promise<StatusPart[]>;
  /** Later commands are those of another checkout, as after an upgrade. */
  switchTo(checkout: string): void;
  stop(): Promise<void>;
}

function collect(child: ChildProcess, input?: string): Promise<CommandResult> {
  return new Promise((resolve, reject) => {
    let stdout = '';
    let stderr = '';
    child.stdout?.setEncoding('utf8').on('data', (text: string) => {
      stdout += text;
    });
    child.stderr?.setEncoding('utf8').on('data', (text: string) => {
      stderr += text;
    });
    child.stdin?.end(input);
    child.on('error', reject);
    child.on('close', (code) => resolve({ code, stdout, stderr }));
  });
}

/** @param args more for `./drvs up`, for instance `--no-demo` */
export const startStack = (...args: string[]): Promise<Stack> => startStackFrom(ROOT, args);

/**
 * A stack of the version of DRVS that is in `checkout`.
 * @param prepare fills the data folder before the first start
 */
export async function startStackFrom(
  checkout: string,
  args: string[],
  variables = {},
  prepare?: (data: string) => Promise<void>,
): Promise<Stack> {
  let command = join(checkout, 'drvs');
  const folder = await mkdtemp(join(tmpdir(), 'drvs-stack-'));
  const data = join(folder, 'data');
  const port = await freePort();
  // The user's own settings are neither read nor written.
  const environment: NodeJS.ProcessEnv = {
    ...process.env,
    ...variables,
    HOME: folder,
    XDG_CONFIG_HOME: join(folder, 'config'),
  };
  for (const name of ['NODE_OPTIONS', 'DRVS_CONFIG', 'DRVS_URL', 'DRVS_TOKEN', 'DATABASE_URL', 'REDIS_URL']) {
    if (!process.env[`TEST_STACK_${name}`]) delete environment[name];
  }
  const start = (words: string[], env: Record<string, string> = {}): ChildProcess =>
    spawn(command, words, { cwd: folder, env: { ...environment, ...env }, stdio: ['pipe', 'pipe', 'pipe'] });
  const drvsProcess = (...words: string[]) => collect(start(words));
  const run = (words: string[], env = {}) =>
    command === join(ROOT, 'drvs') && canRunInProcess(words, folder)
      ? runInProcess(words, folder, { ...environment, ...env })
      : collect(start(words, env));
  const drvs = async (...words: string[]) => {
    const result = await run(words);
    // A restore issues a new token, and puts the former one on hold.
    if (words.includes('--restore') && result.code === 0) config.token = (await readConfig()).token;
    return result;
  };
  const down = async () => {
    await collect(start(['down', '--data', data, '--purge', '--yes']));
    await rm(folder, { recursive: true, force: true });
  };

  await prepare?.(data).catch(async (error) => {
    await down();
    throw error;
  });
  const up = start(['up', '--detach', '--port', String(port), '--data', data, ...args]);
  const timer = setTimeout(() => up.kill('SIGKILL'), UP_TIMEOUT_MS);
  const result = await collect(up);
  clearTimeout(timer);
  if (result.code !== 0) {
    const log = await readFile(dataFolder(data).logOf('api'), 'utf8').catch(() => '');
    await down();
    throw new Error(
      `drvs up exited with ${result.code}\n${result.stdout}\n${result.stderr}\n${log.slice(-2_000)}`,
    );
  }
  const readConfig = async (): Promise<{ url: string; token: string }> =>
    JSON.parse(await readFile(join(folder, '.config/drvs/config.json'), 'utf8'));
  const config = await readConfig();

  const rest: Stack['rest'] = async (method, path, body, token = config.token) => {
    const response = await fetch(`${config.url}/api/v1/${path}`, {
      method,
      headers: {
        authorization: `Bearer ${token}`,
        ...(body === undefined ? {} : { 'content-type': 'application/json' }),
      },
      body: body === undefined ? undefined : JSON.stringify(body),
    });
    const text = await response.text();
    let parsed: unknown = text;
    try {
      parsed = JSON.parse(text);
    } catch {
      // Not every answer is JSON; the test sees the text.
    }
    return { status: response.status, body: parsed as never };
  };

  // Without the demo, a DRVM that names no kind is `mol` with or without root. A release before this setting refuses it.
  if (args.includes('--no-demo')) await rest('PUT', 'settings/site.defaultDvos', { value: 'mol' });

  const look = async <T>(path: string): Promise<T> => {
    const { status, body } = await rest<T>('GET', path);
    if (status !== 200) throw new Error(`GET ${path} answered ${status}: ${JSON.stringify(body)}`);
    return body;
  };

  return {
    url: config.url,
    get token() {
      return config.token;
    },
    data,
    drvs,
    drvsAs: (token, ...words) => run(words, { DRVS_URL: config.url, DRVS_TOKEN: token }),
    drvsProcess,
    async json(...words) {
      // What follows the program of `run` is the program's own.
      const answer = await (words[0] === 'run'
        ? drvs('run', '--json', ...words.slice(1))
        : drvs(...words, '--json'));
      if (answer.code !== 0)
        throw new Error(`drvs ${words.join(' ')} exited with ${answer.code}\n${answer.stderr}`);
      return JSON.parse(answer.stdout);
    },
    spawn: start,
    rest,
    list: async <T>(path: string) => (await look<{ items: T[] }>(path)).items,
    async printed(drvm, pid) {
      const body = await look<string | object>(`drvms/${drvm}/processes/${pid}/output`);
      // A response of one line has been parsed as JSON already.
      const lines = (typeof body === 'string' ? body : JSON.stringify(body)).trim().split('\n');
      return lines.map((line) => Buffer.from(JSON.parse(line).base64 ?? '', 'base64').toString()).join('');
    },
    async graphql(query, variables = {}, token = config.token) {
      const response = await fetch(`${config.url}/graphql`, {
        method: 'POST',
        headers: { authorization: `Bearer ${token}`, 'content-type': 'application/json' },
        body: JSON.stringify({ query, variables }),
      });
      return (await response.json()) as never;
    },
    parts: async () => statusOf(dataFolder(data)).parts,
    switchTo(other) {
      command = join(other, 'drvs');
    },
    stop: down,
  };
}

/** Waits until every node has reported anew. Call it once the process that was killed is gone. */
export async function untilNodesReport(stack: Stack): Promise<void> {
  const since = Date.now();
  await eventually('every node reports', async () =>
    (await stack.list<{ lastSeenAt: string }>('nodes')).every(
      ({ lastSeenAt }) => Date.parse(lastSeenAt) > since,
    ),
  );
}

/** Waits until these DRVMs run by reports that are newer than this call, as after a restart. */
export async function untilRunning(stack: Stack, ...drvms: string[]): Promise<void> {
  // A heartbeat is recorded before its report is written, so wait for the next one too.
  await untilNodesReport(stack);
  await untilNodesReport(stack);
  for (const drvm of drvms) {
    await eventually(`${drvm} runs`, async () => {
      const { body } = await stack.rest<{ state: string; detail: string }>('GET', `drvms/${drvm}`);
      if (body.state !== 'running') throw new Error(`${body.state}: ${body.detail}`);
      return true;
    });
  }
}

/** Waits for state that follows a change later, such as what heartbeats bring. `assertion` must only read. */
export const untilHolds = (what: string, assertion: () => Promise<unknown>): Promise<boolean> =>
  eventually(what, () => assertion().then(() => true));

/** The words of a command line, parted by blanks. */
export const words = (line: string): string[] => line.split(' ');

/** Asks again until `condition` gives something, or fails with what was last thrown. */
export async function eventually<T>(
  what: string,
  condition: () => Promise<T | null | undefined | false>,
  timeoutMs = 90_000,
  pauseMs = 200,
): Promise<T> {
  const beganMs = Date.now();
  const deadline = beganMs + timeoutMs;
  let last: unknown = null;
  for (;;) {
    try {
      const value = await condition();
      if (value) return value;
    } catch (error) {
      last = error;
    }
    // Jest prints no cause.
    if (Date.now() > deadline)
      throw new Error(`${what}: not within ${timeoutMs} ms${last ? `: ${last}` : ''}`, { cause: last });
    await pollPause(beganMs, pauseMs);
  }
}
