import type { Schema } from '@drvs/client';
import { DrvsError } from '@drvs/contracts';
import type { Command } from 'commander';
import { ApiClient } from '../api/client.js';
import { readConfig, removeConfig, writeConfig } from '../config-file.js';
import { Failure, usage } from '../failure.js';
import type { Shell } from '../shell.js';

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
    .action(async (address: string | undefined, options: LoginOptions) => {
      const url = clusterUrl(shell, address);
      const me = options.token ? await withToken(url, options.token) : await withPassword(url, options);
      shell.answer({ url, ...me }, () => `signed in to ${url} as ${me.name} (${me.role})\n`);
    });

  async function withToken(url: string, token: string): Promise<Me> {
    using api = new ApiClient({ url, token, session: null });
    const me = await api.get('/auth/me');
    await writeConfig(shell.env, { url, token });
    return me;
  }

  async function withPassword(url: string, options: LoginOptions): Promise<Me> {
    const credentials = await askCredentials(shell, options);
    using api = new ApiClient({ url, token: null, session: null });
    const signIn = (code?: string) => api.send('post', '/auth/login', { body: { ...credentials, code } });
    const { value, headers } = await signIn(options.code).catch(async (error: unknown) => {
      if (!(error instanceof DrvsError && error.code === 'CodeRequired' && shell.stdin.isTTY)) throw error;
      return signIn(await shell.ask('code: '));
    });
    const cookies = [headers['set-cookie'] ?? []].flat().map((cookie) => cookie.split(';')[0]!);
    if (cookies.length === 0) throw new Failure('NotDrvs', `${url} returned no session cookie`);
    await writeConfig(shell.env, {
      url,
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
      shell.answer({ url: config?.url ?? null }, () =>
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

export interface SignInOptions {
  user?: string;
  passwordStdin?: boolean;
  code?: string;
}

interface LoginOptions extends SignInOptions {
  token?: string;
}

export function clusterUrl(shell: Shell, address: string | undefined): string {
  const url = (address ?? shell.env.DRVS_URL ?? readConfig(shell.env)?.url)?.replace(/\/+$/, '');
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
