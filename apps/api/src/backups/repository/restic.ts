import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { mkdir, readdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Readable, Writable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { DrvsError, msg, valueOr } from '@drvs/contracts';
import { z } from 'zod';
import type { RepositorySetting } from '../../platform/settings/backup-settings.js';
import { runProgram } from './child-program.js';

const PASSWORD_FILE = 'drvs-password';
/** What a folder may hold before it is a repository: it is a mount point, or `init` was interrupted. */
const EXPECTED_NAMES = new Set([PASSWORD_FILE, 'lost+found', 'data', 'index', 'keys', 'locks', 'snapshots']);
/** restic retries an unreachable server for up to 15 minutes. */
const PROBE_MS = 30_000;
/** Snapshots named in one command line. */
const FORGET_AT_ONCE = 500;
const PROXIES = ['HTTPS_PROXY', 'HTTP_PROXY', 'NO_PROXY'].flatMap((name) => [name, name.toLowerCase()]);
const INHERITED = ['PATH', 'TMPDIR', 'SSL_CERT_FILE', 'SSL_CERT_DIR', 'DRVS_STACK', ...PROXIES];
const HOST = 'drvs';

const Snapshot = z.object({
  id: z.string(),
  time: z.coerce.date(),
  hostname: z.string().optional(),
  tags: z.array(z.string()).default([]),
});
export type ResticSnapshot = z.infer<typeof Snapshot>;
const Summary = z.object({ snapshot_id: z.string(), total_bytes_processed: z.number() });
/** How restic 0.18 reports an error under `--json`. */
const JsonError = z.union([
  z.object({ message: z.string() }),
  z.object({ error: z.object({ message: z.string() }) }).transform(({ error }) => error),
]);

export interface Listing {
  snapshots: ResticSnapshot[];
  /** The ids of the snapshots that exist, but are damaged or may not be read. */
  unreadable: string[];
}

/** One restic repository, by restic 0.14 or newer. Errors are BackupFailed, or Timeout while another restic holds its lock. */
export class Restic {
  readonly location: string;
  /** Null when the password is in the setting. */
  readonly passwordFile: string | null;
  readonly #isFolder: boolean;

  constructor(
    private readonly command: string,
    private readonly setting: RepositorySetting,
    private readonly signal: AbortSignal,
  ) {
    this.location = setting.location;
    this.#isFolder = setting.location.startsWith('/');
    this.passwordFile = setting.password === undefined ? join(setting.location, PASSWORD_FILE) : null;
  }

  async exists(): Promise<boolean> {
    if (this.#isFolder) return existsSync(join(this.location, 'config'));
    try {
      await this.probe();
      return true;
    } catch (error) {
      if (/(key|bucket|repository) does not exist/.test((error as Error).message)) return false;
      throw error;
    }
  }

  /** @throws DrvsError unless the repository can be reached and opened */
  async probe(): Promise<void> {
    const timeout = AbortSignal.timeout(PROBE_MS);
    try {
      await this.#run(['cat', 'config', '--no-lock'], text, AbortSignal.any([this.signal, timeout]));
    } catch (error) {
      throw timeout.aborted ? this.#errorOf(`no response within ${PROBE_MS / 1_000} s`) : error;
    }
  }

  async init(): Promise<void> {
    if (this.#isFolder) {
      await this.#makeFolder().catch((error: Error) => {
        throw this.#errorOf(error.message);
      });
    }
    await this.#run(['init'], text);
  }

  /** Stores a stream as the only file of a new snapshot. @returns its id, possibly abbreviated */
  async store(
    name: string,
    tags: readonly string[],
    data: AsyncIterable<Uint8Array> | Uint8Array[],
  ): Promise<string> {
    const args = [
      'backup',
      '--json',
      '--quiet',
      '--force',
      `--host=${HOST}`,
      '--stdin',
      `--stdin-filename=${name}`,
    ];
    const [output, bytes] = await this.#run(
      [...args, ...tags.map((tag) => `--tag=${tag}`)],
      (stdout, stdin) => Promise.all([text(stdout), feed(data, stdin)]),
    );
    const summary = Summary.parse(JSON.parse(output.trim().split('\n').at(-1)!));
    if (summary.total_bytes_processed === bytes) return summary.snapshot_id;
    throw this.#errorOf(`${summary.total_bytes_processed} of ${bytes} bytes were stored`);
  }

  /** Resolves only when restic has checked the hash of all that `use` has read. */
  read<T>(snapshot: string, name: string, use: (data: Readable) => Promise<T>): Promise<T> {
    // Without a lock, so that a read-only or full repository can be restored from.
    return this.#run(['dump', '--no-lock', snapshot, `/${name}`], use);
  }

  /** restic leaves out a snapshot that it cannot read, and exits 0 with a warning whose words depend on its version. */
  async list(): Promise<Listing> {
    const first = await this.#load();
    if (!first.hasWarned) return { snapshots: own(first.all), unreadable: [] };
    // Loaded again afterwards, so that a snapshot that was added or removed meanwhile does not count as unreadable.
    const ids = await this.snapshotIds();
    const { all, hasWarned } = await this.#load();
    const loaded = new Set(all.map(({ id }) => id));
    return { snapshots: own(all), unreadable: hasWarned ? ids.filter((id) => !loaded.has(id)).sort() : [] };
  }

  /** Includes the snapshots that cannot be read. */
  async snapshotIds(): Promise<string[]> {
    const names = this.#isFolder
      ? await readdir(join(this.location, 'snapshots'))
      : (await this.#run(['list', 'snapshots', '--no-lock'], text)).split('\n');
    return names.filter((name) => /^[0-9a-f]{64}$/.test(name));
  }

  /** @throws DrvsError BackupFailed when one cannot be read */
  async snapshots(): Promise<ResticSnapshot[]> {
    const { snapshots, unreadable } = await this.list();
    if (unreadable.length > 0) throw unreadableSnapshots(this.location, unreadable);
    return snapshots;
  }

  /** Before 0.19, restic exits 0 when a removal has failed, so the result is checked. */
  async forget(snapshots: readonly string[]): Promise<void> {
    if (snapshots.length === 0) return;
    for (let at = 0; at < snapshots.length; at += FORGET_AT_ONCE)
      await this.#run(['forget', '--quiet', ...snapshots.slice(at, at + FORGET_AT_ONCE)], text);
    const kept = (await this.snapshots()).find(({ id }) => snapshots.includes(id));
    if (kept === undefined) return;
    throw new DrvsError(
      'BackupFailed',
      msg`the snapshot ${kept.id} could not be removed from ${this.location}`,
      {
        hint: 'Check that the API may delete files in the repository, and try again.',
      },
    );
  }

  /** Frees the data that no snapshot needs. */
  async prune(): Promise<void> {
    await this.#run(['prune', '--quiet'], text);
  }

  async #load(): Promise<{ all: ResticSnapshot[]; hasWarned: boolean }> {
    let hasWarned = false;
    const output = await this.#run(['snapshots', '--json', '--no-lock'], text, this.signal, () => {
      hasWarned = true;
    });
    return { all: z.array(Snapshot).parse(JSON.parse(output) ?? []), hasWarned };
  }

  async #makeFolder(): Promise<void> {
    await mkdir(this.location, { recursive: true, mode: 0o700 });
    const names = await readdir(this.location);
    const other = names.find((name) => !EXPECTED_NAMES.has(name));
    if (other !== undefined)
      throw new Error(`the folder is neither empty nor a repository (it holds ${other})`);
    if (this.passwordFile === null || names.includes(PASSWORD_FILE)) return;
    await writeFile(this.passwordFile, `${randomBytes(32).toString('base64url')}\n`, {
      mode: 0o600,
      flag: 'wx',
      flush: true,
    });
  }

  async #run<T>(
    args: readonly string[],
    use: (stdout: Readable, stdin: Writable) => Promise<T>,
    signal = this.signal,
    onWarning?: () => void,
  ): Promise<T> {
    const { location, password, accessKeyId, secretAccessKey, region } = this.setting;
    if (this.passwordFile !== null && !existsSync(this.passwordFile))
      throw this.#errorOf(`no password was given, and ${this.passwordFile} does not exist`);
    const env = {
      ...Object.fromEntries(INHERITED.map((name) => [name, process.env[name]])),
      RESTIC_REPOSITORY: location,
      RESTIC_PASSWORD: password,
      RESTIC_PASSWORD_FILE: this.passwordFile ?? undefined,
      AWS_ACCESS_KEY_ID: accessKeyId,
      AWS_SECRET_ACCESS_KEY: secretAccessKey,
      AWS_DEFAULT_REGION: region,
    };
    const program = {
      command: this.command,
      // A cache would hide damage of the repository from verification.
      args: ['--no-cache', ...args],
      env,
      signal,
      installHint: 'Install restic on the API host (apt install restic), or set DRVS_RESTIC to its path.',
      errorOf: (stderr: string) => this.#errorOf(stderr),
      onWarning,
    };
    try {
      return await runProgram(program, use);
    } catch (error) {
      // `unlock` removes only the locks of processes that have died.
      if (!signal.aborted && (error as DrvsError).details?.isLocked) await this.#run(['unlock'], text);
      throw error;
    }
  }

  #errorOf(stderr: string): DrvsError {
    if (stderr.includes('repository is already locked'))
      return new DrvsError('Timeout', 'the backup repository is locked by another job', {
        details: { isLocked: true },
      });
    const lines = stderr.split('\n').flatMap((line) => plainText(line).split('\n'));
    const cause = (lines.find((line) => line.startsWith('Fatal: ')) ?? lines[0]!).replace(/^(Fatal: )+/, '');
    return new DrvsError('BackupFailed', msg`backup repository ${this.location}: ${cause}`, {
      hint: 'Check its location, password, credentials and free space: `drvs backup repository show`.',
    });
  }
}

export const unreadableSnapshots = (location: string, ids: readonly string[]): DrvsError =>
  new DrvsError(
    'BackupFailed',
    msg`restic cannot read ${ids.length} of the snapshots in the backup repository ${location}: ${ids.slice(0, 5).join(', ')}`,
    {
      hint: 'Fix the permissions of these files in its folder snapshots/, or put back good copies. If there are none, move them out of the repository. Then run `drvs backup repository scan`.',
    },
  );

const own = (all: ResticSnapshot[]): ResticSnapshot[] => all.filter(({ hostname }) => hostname === HOST);

function plainText(line: string): string {
  return valueOr(() => JsonError.parse(JSON.parse(line)).message, line);
}

/** Unlike `pipeline`, leaves the input open when the data fails. @returns the bytes written */
async function feed(data: AsyncIterable<Uint8Array> | Uint8Array[], stdin: Writable): Promise<number> {
  let bytes = 0;
  for await (const chunk of data) {
    bytes += chunk.length;
    await new Promise<void>((resolve, reject) =>
      stdin.write(chunk, (error) => (error ? reject(error) : resolve())),
    );
  }
  stdin.end();
  return bytes;
}
