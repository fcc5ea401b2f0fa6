/** A user without privileges, with an empty home and the machine's own Node.js and npm, who knows nothing of the checkout. */
import { type ChildProcessWithoutNullStreams, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmod, mkdir, mkdtemp, realpath, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { text } from 'node:stream/consumers';
import { promisify } from 'node:util';
import type { CommandResult } from './stack.js';

const execute = promisify(execFile);
/** PostgreSQL needs a user that /etc/passwd names. */
const NOBODY = 65_534;
const NPM_SETTINGS = ['registry', 'cafile', 'proxy', 'https-proxy', 'noproxy'];
const NETWORK_VARIABLES = /^(SSL_CERT_|NODE_EXTRA_CA_CERTS$|CURL_CA_BUNDLE$)|_proxy$/i;

interface RunOptions {
  cwd?: string;
  env?: Record<string, string>;
  input?: string;
}

export class OrdinaryUser {
  /** With a space, as every path below it then has. */
  readonly home: string;
  readonly path = (process.env.PATH ?? '')
    .split(delimiter)
    .filter((folder) => !folder.includes('/node_modules/'))
    .join(delimiter);
  readonly #identity = process.getuid?.() === 0 ? { uid: NOBODY, gid: NOBODY } : {};

  private constructor(
    /** Everybody can read it. */
    readonly folder: string,
    private readonly env: NodeJS.ProcessEnv,
  ) {
    this.home = join(folder, 'my home');
  }

  static async create(): Promise<OrdinaryUser> {
    const settings = JSON.parse((await execute('npm', ['config', 'list', '--json'])).stdout);
    const user = new OrdinaryUser(await realpath(await mkdtemp(join(tmpdir(), 'drvs-user-'))), {
      ...Object.fromEntries(Object.entries(process.env).filter(([name]) => NETWORK_VARIABLES.test(name))),
      ...Object.fromEntries(
        NPM_SETTINGS.filter((name) => String(settings[name] ?? '')).map((name) => [
          `npm_config_${name.replace('-', '_')}`,
          String(settings[name]),
        ]),
      ),
      npm_config_audit: 'false',
      npm_config_fund: 'false',
      npm_config_update_notifier: 'false',
    });
    await chmod(user.folder, 0o755);
    await mkdir(user.home);
    await user.own(user.home);
    return user;
  }

  async own(path: string): Promise<void> {
    if (this.#identity.uid) await execute('chown', ['-R', `${NOBODY}:${NOBODY}`, path]);
  }

  spawn([command, ...args]: string[], { cwd, env }: RunOptions = {}): ChildProcessWithoutNullStreams {
    return spawn(command!, args, {
      ...this.#identity,
      cwd: cwd ?? this.home,
      env: { ...this.env, HOME: this.home, PATH: this.path, ...env },
    });
  }

  async attempt(words: string[], options: RunOptions = {}): Promise<CommandResult> {
    const child = this.spawn(words, options);
    child.stdin.end(options.input);
    const [stdout, stderr, [code]] = await Promise.all([
      text(child.stdout),
      text(child.stderr),
      once(child, 'close'),
    ]);
    return { code, stdout, stderr };
  }

  /** @returns its standard output @throws unless it exits 0 */
  async run(words: string[], options: RunOptions = {}): Promise<string> {
    const { code, stdout, stderr } = await this.attempt(words, options);
    if (code !== 0) throw new Error(`${words.join(' ')} exited with ${code}\n${stdout}\n${stderr}`);
    return stdout;
  }

  /** @returns the disk space that a folder takes */
  async megabytesIn(path: string): Promise<number> {
    return (Number.parseInt(await this.run(['du', '-sk', path]), 10) * 1024) / 1e6;
  }

  async remove(): Promise<void> {
    if (!this.#identity.uid) await execute('chmod', ['-R', 'u+w', this.folder]);
    await rm(this.folder, { recursive: true, force: true });
  }
}
