import { createHmac, randomBytes } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { DrvsError, ROLES, type Role, type UserView } from '@drvs/contracts';
import { type Command, Option } from 'commander';
import { usage } from '../failure.js';
import { formatAgo, formatInstant, parseExpiry } from '../quantities.js';
import type { Shell } from '../shell.js';
import { dataFolder } from '../stack/data-folder.js';
import { adminToken } from '../stack/parts.js';
import { defaultData, hasServer, repositoryRoot } from '../stack/repository.js';
import { registerUserAccess } from './user-access.js';
import { registerUserImport } from './user-import.js';
import { registerUserRestriction } from './user-restriction.js';

interface ProofOptions {
  currentPasswordFile?: string;
  secretFile?: string;
}

interface ProfileOptions {
  displayName?: string;
  email?: string;
  expires?: string;
}

interface CreateOptions extends ProfileOptions {
  tenant?: string;
  role: Role;
  withoutPassword?: boolean;
  restricted?: boolean;
  passwordStdin?: boolean;
}

interface PasswordOptions extends ProofOptions {
  passwordStdin?: boolean;
  keepTokens?: boolean;
  removeSshKeys?: boolean;
}

export function registerUser(program: Command, shell: Shell): void {
  const user = program.command('user').description('manage users');
  const passwordFromStdin = async (): Promise<string> =>
    (await shell.readStdin(4096)).toString('utf8').replace(/\r?\n$/, '');

  user
    .command('create')
    .description('create a user; prints the password if it is generated')
    .argument('<name>')
    .option('--tenant <department>', 'the department; omit for cluster-wide roles')
    .addOption(new Option('--role <role>', "the user's role").choices(ROLES).default('member'))
    .option('--password-stdin', 'read the password from standard input')
    .addOption(
      new Option('--without-password', 'set none, for `user invite` or single sign-on').conflicts(
        'passwordStdin',
      ),
    )
    .option('--restricted', 'the member reaches only what they own or are given')
    .option('--display-name <text>', 'the full name')
    .option('--email <address>', 'the e-mail address')
    .option('--expires <when>', 'when the account expires, such as 180d or a date')
    .action(async (name: string, options: CreateOptions) => {
      const made = await shell.api.post('/users', {
        body: {
          name,
          tenant: options.tenant ?? null,
          role: options.role,
          password: options.passwordStdin ? await passwordFromStdin() : undefined,
          withoutPassword: options.withoutPassword,
          restricted: options.restricted,
          ...profileOf(options),
        },
      });
      if (made.expiresAt && !shell.isJson) shell.note(`the account expires ${formatInstant(made.expiresAt)}`);
      if (made.password && !shell.isJson) shell.note('the password; it is not shown again:');
      shell.result(made, ({ password }) => (password ? `${password}\n` : `${name} created\n`));
    });

  registerUserImport(user, shell);

  user
    .command('list')
    .alias('ls')
    .description('list users')
    .action(async () => {
      shell.table(await shell.api.list('/users'), 'no users', {
        NAME: 'name',
        ROLE: 'role',
        DEPARTMENT: 'tenant',
        CREATED: ({ createdAt }) => formatAgo(createdAt, Date.now()),
        STATE: 'state',
        'DISPLAY NAME': 'displayName',
        EMAIL: 'email',
        RESTRICTED: ({ restricted }) => (restricted ? 'yes' : 'no'),
      });
    });

  const show = (view: UserView): void =>
    shell.facts(view, [
      ['Name', view.name],
      ['Display name', view.displayName],
      ['E-mail', view.email],
      ['Role', view.role],
      ['Restricted', view.restricted ? 'yes' : 'no'],
      ['Department', view.tenant],
      ['State', view.state],
      ['Expires', view.expiresAt ? formatInstant(view.expiresAt) : 'never'],
      ['Two-factor', view.hasTotp ? 'on' : 'off'],
      ['Single sign-on', view.oidcSubject ?? (view.linksByName ? 'linked at the next sign-in' : null)],
      ['Site account', view.siteAccount],
    ]);

  user
    .command('show')
    .description('show a user')
    .argument('<name>')
    .action(async (name: string) => show(await shell.api.get('/users/{user}', { user: name })));

  user
    .command('set')
    .description("change a user's profile or expiry; what is not mentioned stays")
    .argument('<name>')
    .option('--display-name <text>', 'the full name; empty to remove it')
    .option('--email <address>', 'the e-mail address; empty to remove it')
    .option('--expires <when>', 'when the account expires, such as 180d, a date or never')
    .option(
      '--oidc-subject <issuer|sub>',
      'link the user to this identity at the identity provider; empty to unlink',
    )
    .option('--keep-tokens', "with --oidc-subject: keep the user's API tokens and SSH keys")
    .option(
      '--site-account <login>',
      "the user's login name in DRVMs with the site's accounts; empty to remove it",
    )
    .option(
      '--current-password-file <file>',
      'your current password, to change your own address without a terminal',
    )
    .action(
      async (
        name: string,
        options: ProfileOptions &
          ProofOptions & { oidcSubject?: string; siteAccount?: string; keepTokens?: boolean },
      ) => {
        const body = {
          ...profileOf(options),
          oidcSubject: options.oidcSubject === '' ? null : options.oidcSubject,
          siteAccount: options.siteAccount === '' ? null : options.siteAccount,
        };
        if (Object.values(body).every((value) => value === undefined))
          throw usage('nothing to change', 'See `drvs user set --help`.');
        show(await change(name, { ...body, keepTokens: options.keepTokens }, options));
      },
    );

  user
    .command('allow-link')
    .description(
      "link each member to whoever next signs in under the member's name by LDAP or single sign-on",
    )
    .argument('<name...>')
    .option('--cancel', 'withdraw that permission')
    .option(
      '--current-password-file <file>',
      'your current password, for your own account without a terminal',
    )
    .action(async (names: string[], options: ProofOptions & { cancel?: boolean }) => {
      const outcome = options.cancel
        ? 'will not be linked by name'
        : 'will be linked at the next campus sign-in';
      const users: string[] = [];
      try {
        for (const name of names)
          users.push((await change(name, { linksByName: !options.cancel }, options)).name);
      } finally {
        if (users.length > 0)
          shell.result({ users }, () => users.map((name) => `${name} ${outcome}\n`).join(''));
      }
    });

  for (const [verb, description] of [
    ['disable', "refuse a user's sign-ins and end their sessions and tokens; nothing is deleted"],
    ['enable', 'let a disabled user sign in again'],
  ] as const) {
    user
      .command(verb)
      .description(description)
      .argument('<name>')
      .action(async (name: string) => {
        const view = await change(name, { disabled: verb === 'disable' }, {});
        shell.result(view, ({ state }) => `${name} is ${state}\n`);
      });
  }

  user
    .command('password')
    .description("set a user's password, random unless read from standard input")
    .argument('<name>')
    .option('--password-stdin', 'read the password from standard input')
    .option('--current-password-file <file>', 'your current password, to change your own without a terminal')
    .option('--secret-file <file>', "the API's secret file, in place of a forgotten current password")
    .option('--keep-tokens', "do not revoke the user's API tokens")
    .option('--remove-ssh-keys', 'remove the SSH keys too when you change your own password')
    .action(async (name: string, options: PasswordOptions) => {
      const password = options.passwordStdin
        ? await passwordFromStdin()
        : randomBytes(15).toString('base64url');
      const { keepTokens, removeSshKeys } = options;
      const view = await change(name, { password, keepTokens, removeSshKeys }, options);
      if (options.passwordStdin) shell.result(view, () => `the password of ${name} is changed\n`);
      else {
        if (!shell.isJson) shell.note(`the new password of ${name}; it is not shown again:`);
        shell.result({ ...view, password }, () => `${password}\n`);
      }
    });

  async function change(name: string, body: object, options: ProofOptions): Promise<UserView> {
    const { api } = shell;
    try {
      return await api.patch('/users/{user}', { user: name, body });
    } catch (error) {
      const isOwn = error instanceof DrvsError && error.field === 'currentPassword';
      const proof = isOwn ? await accountProof(name, options) : null;
      if (proof === null) throw error;
      return api.patch('/users/{user}', { user: name, body: { ...body, ...proof } });
    }
  }

  /** Changing your own password or address takes the current password, or access to the API's secret file. */
  async function accountProof(name: string, options: ProofOptions): Promise<object | null> {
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

  registerUserAccess(user, shell);
  registerUserRestriction(user, shell);

  user
    .command('remove')
    .alias('rm')
    .description('remove a user and end their sessions')
    .argument('<name>')
    .option('-y, --yes', 'do not ask for confirmation')
    .action(async (name: string, options: { yes?: boolean }) => {
      await shell.confirm(`Remove user ${name}?`, options.yes);
      await shell.api.delete('/users/{user}', { user: name });
      shell.result({ name }, () => `${name} removed\n`);
    });
}

function profileOf({ displayName, email, expires }: ProfileOptions) {
  return {
    displayName: displayName === '' ? null : displayName,
    email: email === '' ? null : email,
    expiresAt: expires === undefined ? undefined : expiryOf(expires),
  };
}

function expiryOf(text: string): string | null {
  return text === 'never' ? null : parseExpiry(text).toISOString();
}

function readSecret(file: string): Promise<Buffer> {
  return readFile(file).catch((error: Error) => {
    throw usage(`${file} cannot be read: ${error.message}`, 'Check the path and its permissions.');
  });
}

/** The secret file of the local stack, if the CLI is signed in with that stack's own token. */
async function localSecretFile(shell: Shell): Promise<string | null> {
  const { token } = shell.api.credentials;
  if (token === null || !hasServer()) return null;
  const folder = dataFolder(defaultData(repositoryRoot()));
  return token === (await adminToken(folder)) ? folder.apiSecretFile : null;
}
