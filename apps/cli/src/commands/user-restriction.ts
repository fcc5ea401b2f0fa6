import type { Command } from 'commander';
import { usage } from '../failure.js';
import type { Shell } from '../shell.js';

interface RestrictOptions {
  courseAccounts?: boolean;
  tenant?: string;
  dryRun?: boolean;
  yes?: boolean;
}

export function registerUserRestriction(user: Command, shell: Shell): void {
  user
    .command('restrict')
    .description('let members reach only what they own or are given')
    .argument('[name...]')
    .option('--course-accounts', 'restrict every account that a course created unrestricted')
    .option('--tenant <department>', 'with --course-accounts: only in this department')
    .option('--dry-run', 'with --course-accounts: only list them')
    .option('-y, --yes', 'do not ask for confirmation')
    .action(async (names: string[], options: RestrictOptions) => {
      const hint = 'See `drvs user restrict --help`.';
      if (options.courseAccounts && names.length === 0) return restrictCourseAccounts(shell, options);
      if (options.courseAccounts || names.length === 0)
        throw usage('give either names or --course-accounts', hint);
      if (options.tenant !== undefined || options.dryRun)
        throw usage('--tenant and --dry-run need --course-accounts', hint);
      await setRestricted(shell, names, true);
    });

  user
    .command('unrestrict')
    .description('let members use every DRVM of their department that has no owner')
    .argument('<name...>')
    .action((names: string[]) => setRestricted(shell, names, false));
}

const report = (shell: Shell, users: string[], outcome: string): void =>
  shell.result({ users }, () => users.map((name) => `${name} ${outcome}\n`).join(''));

async function setRestricted(shell: Shell, names: string[], restricted: boolean): Promise<void> {
  const changed: string[] = [];
  try {
    for (const user of names)
      changed.push((await shell.api.patch('/users/{user}', { user, body: { restricted } })).name);
  } finally {
    if (changed.length > 0) report(shell, changed, restricted ? 'is restricted' : 'is not restricted');
  }
}

async function restrictCourseAccounts(shell: Shell, { tenant, dryRun, yes }: RestrictOptions): Promise<void> {
  const send = async (isDryRun: boolean): Promise<string[]> =>
    (await shell.api.post('/users/restrict-course-accounts', { body: { tenant, dryRun: isDryRun } })).users;
  const users = await send(true);
  if (users.length === 0) return shell.result({ users }, () => 'no course account is left to restrict\n');
  if (dryRun) return report(shell, users, 'would be restricted');
  await shell.confirm(`Restrict ${users.join(', ')}?`, yes);
  report(shell, await send(false), 'is restricted');
}
