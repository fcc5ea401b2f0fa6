import { SHARE_ACCESS, type ShareAccess, type SharingView } from '@drvs/contracts';
import { type Command, Option } from 'commander';
import { usage } from '../failure.js';
import { renderFacts, renderSection } from '../output/table.js';
import type { Shell } from '../shell.js';

const GRANTEE = 'a user of its department, or group:NAME';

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
    .description('share a private DRVM with a user or a group')
    .argument('<drvm>')
    .argument('<user>', GRANTEE)
    .addOption(
      new Option(
        '--access <access>',
        'view reads; use also runs and writes; manage also starts, stops and shares',
      )
        .choices(SHARE_ACCESS)
        .default('view'),
    )
    .action(async (name: string, grantee: string, { access }: { access: ShareAccess }) => {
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
    .action(async (name: string, grantee: string) => {
      shell.result(
        await shell.api.delete('/drvms/{drvm}/shares/{grantee}', { drvm: name, grantee }),
        renderSharing,
      );
    });

  drvm
    .command('shares')
    .description("show a DRVM's owner and shares")
    .argument('<drvm>')
    .action(async (name: string) => {
      shell.result(await shell.api.get('/drvms/{drvm}/shares', { drvm: name }), renderSharing);
    });
}

function renderSharing({ drvm, owner, isPrivate, access, shares }: SharingView): string {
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
  return facts + renderSection('', shares, { 'SHARED WITH': 'grantee', ACCESS: 'access' });
}
