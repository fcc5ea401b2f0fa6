import { createHmac, randomBytes } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { DrvsError, ROLES, type Role, type UserView } from '@drvs/contracts';
import { type Command, Option } from 'commander';
import { usage } from '../failure.js';
import { formatAgo } from '../quantities.js';
import type { Shell } from '../shell.js';
import { dataFolder } from '../stack/data-folder.js';
import { adminToken } from '../stack/parts.js';
import { defaultData, isCheckout, repositoryRoot } from '../stack/repository.js';

interface PasswordOptions {
  passwordStdin?: boolean;
  currentPasswordFile?: string;
  secretFile?: string;
  keepTokens?: boolean;
}

export function registerUser(program: Command, shell: Shell): void {
  const user = program.command('user').description('manage users');
  const passwordFromStdin = async (): Promise<string> =>
    (await shell.readStdin(4096)).toString('utf8').replace(/\r?\n$/, '');

  user
    .command('create')
    .description('create a user; prints the password if it is generated')
    .argument('<name>')
    .option('--tenant <tenant>', 'the department; omit for cluster-wide roles')
    .addOption(new Option('--role <role>', "the user's role").choices(ROLES).default('member'))
    .option('--password-stdin', 'read the password from standard input')
    .action(async (name: string, options: { tenant?: string; role: Role; passwordStdin?: boolean }) => {
      const made = await shell.api.post('/users', {
        body: {
          name,
          tenant: options.tenant ?? null,
          role: options.role,
          password: options.passwordStdin ? await passwordFromStdin() : undefined,
        },
      });
      if (made.password && !shell.isJson) shell.note('the password; it is not shown again:');
      shell.answer(made, ({ password }) => (password ? `${password}\n` : `${name} created\n`));
    });

  user
    .command('list')
    .alias('ls')
    .description('list users')
    .action(async () => {
      shell.table(
        await shell.api.list('/users'),
        {
          NAME: ({ name }) => name,
          ROLE: ({ role }) => role,
          DEPARTMENT: ({ tenant }) => tenant ?? '-',
          CREATED: ({ createdAt }) => formatAgo(createdAt, Date.now()),
        },
        'no users',
      );
    });

  user
    .command('password')
    .description("set a user's password, random unless read from standard input")
    .argument('<name>')
    .option('--password-stdin', 'read the password from standard input')
    .option('--current-password-file <file>', 'your current password, to change your own without a terminal')
    .option('--secret-file <file>', "the API's secret file, in place of a forgotten current password")
    .option('--keep-tokens', "do not revoke the user's API tokens")
    .action(async (name: string, options: PasswordOptions) => {
      const password = options.passwordStdin
        ? await passwordFromStdin()
        : randomBytes(15).toString('base64url');
      const view = await change(name, password, options);
      if (options.passwordStdin) shell.answer(view, () => `the password of ${name} is changed\n`);
      else {
        if (!shell.isJson) shell.note(`the new password of ${name}; it is not shown again:`);
        shell.answer({ ...view, password }, () => `${password}\n`);
      }
    });

  async function change(name: string, password: string, options: PasswordOptions): Promise<UserView> {
    const { api } = shell;
    const body = { password, keepTokens: options.keepTokens };
    try {
      return await api.patch('/users/{user}', { user: name, body });
    } catch (error) {
      const isOwn = error instanceof DrvsError && error.field === 'currentPassword';
      const proof = isOwn ? await accountProof(name, options) : null;
      if (proof === null) throw error;
      return api.patch('/users/{user}', { user: name, body: { ...body, ...proof } });
    }
  }

  /** Changing your own password takes the current one, or access to the API's secret file. */
  async function accountProof(name: string, options: PasswordOptions): Promise<object | null> {
    if (options.currentPasswordFile !== undefined) {
      const text = new TextDecoder().decode(await readSecret(options.currentPasswordFile));
      return { currentPassword: text.replace(/\r?\n$/, '') };
    }
    const secretFile = options.secretFile ?? (await localSecretFile(shell));
    if (secretFile !== null) {
      const { id, generation } = await shell.api.get('/users/{user}', { user: name });
      const hmac = createHmac('sha256', await readSecret(secretFile));
      return { recoveryCode: hmac.update(`password-recovery/${id}/${generation}`).digest('hex') };
    }
    return shell.stdin.isTTY
      ? { currentPassword: await shell.askSecret(`current password of ${name}: `) }
      : null;
  }

  user
    .command('remove')
    .alias('rm')
    .description('remove a user and end their sessions')
    .argument('<name>')
    .option('-y, --yes', 'do not ask for confirmation')
    .action(async (name: string, options: { yes?: boolean }) => {
      await shell.confirm(`Remove user ${name}?`, options.yes);
      await shell.api.delete('/users/{user}', { user: name });
      shell.answer({ name }, () => `${name} removed\n`);
    });
}

function readSecret(file: string): Promise<Buffer> {
  return readFile(file).catch((error: Error) => {
    throw usage(`${file} cannot be read: ${error.message}`, 'Check the path and its permissions.');
  });
}

/** The secret file of this checkout's stack, if the CLI is signed in with that stack's own token. */
async function localSecretFile(shell: Shell): Promise<string | null> {
  const { token } = shell.api.credentials;
  if (token === null || !isCheckout()) return null;
  const folder = dataFolder(defaultData(repositoryRoot()));
  return token === (await adminToken(folder)) ? folder.apiSecretFile : null;
}
