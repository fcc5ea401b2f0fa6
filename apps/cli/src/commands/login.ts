import type { Schema } from '@drvs/client';
import { DrvsError, isPlainBeyondLoopback, valueOr } from '@drvs/contracts';
import type { Command } from 'commander';
import { ApiClient } from '../api/client.js';
import { type TrustOptions, trustOf } from '../api/trust.js';
import { type ConfigFile, readConfig, removeConfig, trustFor, writeConfig } from '../config-file.js';
import { Failure, usage } from '../failure.js';
import type { Shell } from '../shell.js';
import { siteDefaults } from '../site-defaults.js';

type Me = Schema<'Viewer'>;

export function registerLogin(program: Command, shell: Shell): void {
  program
    .command('login')
    .description('sign in to a cluster and save the credentials for later commands')
    .argument('[url]', 'URL of the cluster, such as https://drvs.example.org')
    .option('--user <name>', 'user name (prompted for if omitted)')
    .option('--password-stdin', 'read the password from standard input')
    .option('--code <code>', 'a one-time code or a recovery code (prompted for if needed)')
    .option('--token <token>', 'sign in with an API token instead')
    .option('--fingerprint <sha256>', "trust the cluster's own authority, as `drvs authority` prints it")
    .option('--ca <file>', 'trust the authorities in this file')
    .action(async (address: string | undefined, options: LoginOptions) => {
      const cluster = await clusterOf(shell, address, options);
      const { url } = cluster;
      const me = options.token
        ? await withToken(cluster, options.token)
        : await withPassword(cluster, options);
      shell.result({ url, ...me }, () => `signed in to ${url} as ${me.name} (${me.role})\n`);
    });

  async function withToken(cluster: Cluster, token: string): Promise<Me> {
    using api = new ApiClient({ ...cluster, token, session: null });
    const me = await api.get('/auth/me');
    await writeConfig(shell.env, { ...cluster, token });
    return me;
  }

  async function withPassword(cluster: Cluster, options: LoginOptions): Promise<Me> {
    const credentials = await askCredentials(shell, options);
    using api = new ApiClient({ ...cluster, token: null, session: null });
    const signIn = (code?: string) => api.send('post', '/auth/login', { body: { ...credentials, code } });
    const { value, headers } = await signIn(options.code).catch(async (error: unknown) => {
      if (!(error instanceof DrvsError && error.code === 'CodeRequired' && shell.stdin.isTTY)) throw error;
      return signIn(await shell.ask('code: '));
    });
    const cookies = [headers['set-cookie'] ?? []].flat().map((cookie) => cookie.split(';')[0]!);
    if (cookies.length === 0) throw new Failure('NotDrvs', `${api.url} returned no session cookie`);
    await writeConfig(shell.env, {
      ...cluster,
      session: { cookie: cookies.join('; '), csrfToken: value.csrfToken },
    });
    return value.user;
  }

  program
    .command('logout')
    .description('sign out and remove the saved credentials')
    .action(async () => {
      const config = readConfig(shell.env);
      if (config?.session) {
        await shell.api
          .post('/auth/logout')
          .catch((error: unknown) => shell.note(`could not end the session on the server: ${String(error)}`));
      }
      await removeConfig(shell.env);
      shell.result({ url: config?.url ?? null }, () =>
        config ? `signed out of ${config.url}\n` : 'was not signed in\n',
      );
    });

  program
    .command('whoami')
    .description('show the current user and cluster URL')
    .action(async () => {
      const me = await shell.api.get('/auth/me');
      const { url } = shell.api;
      shell.facts({ url, id: me.id, name: me.name, role: me.role, tenant: me.tenant }, [
        ['Address', url],
        ['Name', me.name],
        ['Role', me.role],
        ['Department', me.tenant],
      ]);
    });
}

type Cluster = Pick<ConfigFile, 'url' | 'trust'>;

export interface SignInOptions extends TrustOptions {
  user?: string;
  passwordStdin?: boolean;
  code?: string;
}

interface LoginOptions extends SignInOptions {
  token?: string;
}

/** Where a password or a token is about to be sent. */
export async function clusterOf(
  shell: Shell,
  address: string | undefined,
  options: TrustOptions,
): Promise<Cluster> {
  const site = await siteDefaults(shell.env.DRVS_CLI_CONFIG);
  const url = clusterUrl(shell, address, site.url);
  const isSite = site.url !== undefined && new URL(site.url).origin === new URL(url).origin;
  const trust =
    trustOf(options) ?? trustFor(shell.env, url, savedConfig(shell)) ?? (isSite ? trustOf(site) : undefined);
  if (trust === undefined && isPlainBeyondLoopback(url))
    shell.note(`warning: ${url} is plain HTTP: your password or token crosses the network unencrypted`);
  return { url, trust };
}

/** Signing in is how a damaged file is replaced. */
function savedConfig(shell: Shell): ConfigFile | null {
  return valueOr(() => readConfig(shell.env), null);
}

function clusterUrl(shell: Shell, address: string | undefined, fallback: string | undefined): string {
  const url = (address ?? shell.env.DRVS_URL ?? readConfig(shell.env)?.url ?? fallback)?.replace(/\/+$/, '');
  if (!url) throw usage('a URL to sign in to is required', 'drvs login http://127.0.0.1:3000');
  if (!URL.canParse(url) || !/^https?:/.test(url)) {
    throw usage(
      `${url} is not a valid URL`,
      'It looks like https://drvs.example.org or http://127.0.0.1:3000.',
    );
  }
  return url;
}

export async function askCredentials(
  shell: Shell,
  options: SignInOptions,
): Promise<{ name: string; password: string }> {
  if (!options.user && !shell.stdin.isTTY)
    throw usage('credentials are required: --user NAME --password-stdin', '`drvs login` also takes --token.');
  const name = options.user ?? (await shell.ask('user: '));
  const password = options.passwordStdin
    ? (await shell.readStdin(4096)).toString('utf8').replace(/\r?\n$/, '')
    : await shell.askSecret(`password of ${name}: `);
  return { name, password };
}
