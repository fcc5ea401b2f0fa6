import { DEPARTMENT_PREFIX, SHARE_ACCESS, type ShareAccess, type SharingView } from '@drvs/contracts';
import { type Command, Option } from 'commander';
import { bodyOf, usage } from '../failure.js';
import { renderFacts, renderSection } from '../output/table.js';
import type { Shell } from '../shell.js';

const GRANTEE = 'a user of its department, group:NAME, or department:NAME';

export function registerSharing(drvm: Command, shell: Shell): void {
  drvm
    .command('owner')
    .description('give a DRVM to a user, which makes it private')
    .argument('<drvm>')
    .argument('[user]')
    .option('--none', 'open it to the whole department and remove its shares')
    .option('-y, --yes', 'do not ask for confirmation')
    .action(async (name: string, user: string | undefined, options: { none?: boolean; yes?: boolean }) => {
      if ((user === undefined) === (options.none === undefined))
        throw usage('give either a user or --none', `\`drvs drvm shares ${name}\` shows the owner.`);
      if (options.none)
        await shell.confirm(`Open ${name} and its files to the whole department?`, options.yes);
      const view = await shell.api.put('/drvms/{drvm}/owner', { drvm: name, body: { owner: user ?? null } });
      shell.result(view, renderSharing);
    });

  drvm
    .command('share')
    .description('share a DRVM with a user or a group, or open it to another department')
    .argument('<drvm>')
    .argument('<user>', GRANTEE)
    .addOption(
      new Option(
        '--access <access>',
        'view reads; use also runs and writes; manage also starts, stops and shares (default: view, and use for a department)',
      ).choices(SHARE_ACCESS),
    )
    .action(async (name: string, grantee: string, options: { access?: ShareAccess }) => {
      const { access = grantee.startsWith(DEPARTMENT_PREFIX) ? 'use' : 'view' } = options;
      const view = await shell.api.put('/drvms/{drvm}/shares/{grantee}', {
        drvm: name,
        grantee,
        body: { access },
      });
      shell.result(view, renderSharing);
    });

  drvm
    .command('unshare')
    .description('withdraw a share, and end the consoles and streams that rely on it')
    .argument('<drvm>')
    .argument('<user>', GRANTEE)
    .option('-y, --yes', 'withdraw a department although it has jobs or tasks there')
    .action(async (name: string, grantee: string, { yes }: { yes?: boolean }) => {
      shell.result(await withdraw(shell, name, grantee, yes), renderSharing);
    });

  drvm
    .command('shares')
    .description("show a DRVM's owner and shares")
    .argument('<drvm>')
    .action(async (name: string) => {
      shell.result(await shell.api.get('/drvms/{drvm}/shares', { drvm: name }), renderSharing);
    });
}

/** Tells what the withdrawal of a department stops, and asks before it does. */
export async function withdraw(
  shell: Shell,
  drvm: string,
  grantee: string,
  isSure?: boolean,
): Promise<SharingView> {
  const path = '/drvms/{drvm}/shares/{grantee}';
  try {
    return await shell.api.delete(path, { drvm, grantee });
  } catch (error) {
    const { message, details } = bodyOf(error);
    if (details?.reason !== 'needs-confirmation') throw error;
    const effect = `${message}. Its sessions end, and its jobs are stopped or held until it is admitted again.`;
    if (isSure) shell.note(effect);
    await shell.confirm(`${effect} Withdraw it?`, isSure);
    return shell.api.delete(path, { drvm, grantee, query: { confirm: 'true' } });
  }
}

function renderSharing({ drvm, owner, isPrivate, course, access, shares }: SharingView): string {
  const facts = renderFacts([
    ['DRVM', drvm],
    [
      'Owner',
      owner ??
        (isPrivate
          ? 'none; only administrators and those it is shared with reach it'
          : 'none; the whole department can use it, restricted members only with a share'),
    ],
    ['Your access', access],
  ]);
  const staff = course
    ? `The staff of the course ${course} can read its files, and the teachers can also use it.\n`
    : '';
  return facts + staff + renderSection('', shares, { 'SHARED WITH': 'grantee', ACCESS: 'access' });
}
