import type { Command } from 'commander';
import { ApiClient } from '../api/client.js';
import { usage } from '../failure.js';
import type { Shell } from '../shell.js';
import { askCredentials, clusterOf, type SignInOptions } from './login.js';

export function registerTotp(program: Command, shell: Shell): void {
  const totp = program.command('totp').description('manage two-factor authentication');

  async function codeOf({ code }: { code?: string }): Promise<string> {
    if (code === undefined && !shell.stdin.isTTY)
      throw usage('a one-time code is required', 'Give it with --code.');
    return code ?? shell.ask('code: ');
  }

  function showRecoveryCodes(view: { recoveryCodes: string[] }): void {
    if (!shell.isJson) shell.note('recovery codes; each works once, and they are not shown again:');
    shell.result(view, ({ recoveryCodes }) => `${recoveryCodes.join('\n')}\n`);
  }

  totp
    .command('enable')
    .description('set up an authenticator app; needs your password, not a session')
    .argument('[url]', 'URL of the cluster')
    .option('--user <name>', 'user name (prompted for if omitted)')
    .option('--password-stdin', 'read the password from standard input')
    .option('--code <code>', 'confirm the secret that an earlier run without a terminal printed')
    .option('--fingerprint <sha256>', 'as for `drvs login`')
    .option('--ca <file>', 'as for `drvs login`')
    .action(async (address: string | undefined, options: SignInOptions) => {
      using api = new ApiClient({
        ...(await clusterOf(shell, address, options)),
        token: null,
        session: null,
      });
      const credentials = await askCredentials(shell, options);
      if (options.code === undefined) {
        const setup = await api.post('/auth/totp/setup', { body: credentials });
        if (!shell.stdin.isTTY) {
          if (!shell.isJson)
            shell.note('add this secret to your authenticator app, then run this again with --code:');
          return shell.result(setup, ({ secret }) => `${secret}\n`);
        }
        shell.note(`add this secret to your authenticator app: ${setup.secret}`);
      }
      showRecoveryCodes(
        await api.post('/auth/totp/enable', { body: { ...credentials, code: await codeOf(options) } }),
      );
    });

  totp
    .command('disable')
    .description('turn your two-factor authentication off')
    .option('--code <code>', 'a one-time code or a recovery code (prompted for if omitted)')
    .action(async (options: { code?: string }) => {
      await shell.api.post('/auth/totp/disable', { body: { code: await codeOf(options) } });
      shell.result({ hasTotp: false }, () => 'two-factor authentication is off\n');
    });

  totp
    .command('recovery-codes')
    .description('replace your recovery codes')
    .option('--code <code>', 'a one-time code or a recovery code (prompted for if omitted)')
    .action(async (options: { code?: string }) => {
      showRecoveryCodes(
        await shell.api.post('/auth/totp/recovery-codes', { body: { code: await codeOf(options) } }),
      );
    });

  totp
    .command('reset')
    .description("turn another user's two-factor authentication off, and end their sessions")
    .argument('<user>')
    .action(async (user: string) => {
      await shell.api.delete('/users/{user}/totp', { user });
      shell.result({ name: user, hasTotp: false }, () => `two-factor authentication of ${user} is off\n`);
    });
}
