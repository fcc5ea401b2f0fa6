import type { SnapshotView } from '@drvs/contracts';
import type { Command } from 'commander';
import { Failure } from '../failure.js';
import type { Shell } from '../shell.js';

/** All files of a DRVM as they were at one moment. */
export function registerSnapshots(drvm: Command, shell: Shell): void {
  drvm
    .command('snapshot')
    .description('keep all files as they are now')
    .argument('<drvm>')
    .option('--name <name>', 'what to call it; the time when left out')
    .action(async (name: string, options: { name?: string }) => {
      shell.answer(
        await shell.api.post('/drvms/{drvm}/snapshots', { drvm: name, body: options }),
        (made) => `${made.name}\n`,
      );
    });

  drvm
    .command('snapshots')
    .description('the snapshots that there are')
    .argument('<drvm>')
    .action(async (name: string) => {
      const found = await list(shell, name);
      shell.table(
        found,
        { NAME: (snapshot) => snapshot.name },
        `no snapshots; make one with \`drvs drvm snapshot ${name}\``,
      );
    });

  drvm
    .command('restore')
    .description('make all files what they were in a snapshot; programs go on')
    .argument('<drvm>')
    .argument('<snapshot>')
    .option('-y, --yes', 'do not ask')
    .action(async (name: string, snapshot: string, options: { yes?: boolean }) => {
      if (!(await list(shell, name)).some((each) => each.name === snapshot))
        throw new Failure('NotFound', `${name} has no snapshot ${snapshot}`, {
          hint: `See \`drvs drvm snapshots ${name}\`.`,
        });
      await shell.confirm(
        `Make all files of ${name} what they were in ${snapshot}? What was written since is lost.`,
        options.yes,
      );
      await shell.api.post('/drvms/{drvm}/snapshots/{name}/restore', { drvm: name, name: snapshot });
      shell.answer<SnapshotView>({ name: snapshot }, () => `the files of ${name} are those of ${snapshot}\n`);
    });

  drvm
    .command('delete-snapshot')
    .description('delete a snapshot and free its space')
    .argument('<drvm>')
    .argument('<snapshot>')
    .option('-y, --yes', 'do not ask')
    .action(async (name: string, snapshot: string, options: { yes?: boolean }) => {
      await shell.confirm(`Delete the snapshot ${snapshot} of ${name}?`, options.yes);
      await shell.api.delete('/drvms/{drvm}/snapshots/{name}', { drvm: name, name: snapshot });
      shell.answer<SnapshotView>({ name: snapshot }, () => `${snapshot} is deleted\n`);
    });
}

async function list(shell: Shell, drvm: string): Promise<SnapshotView[]> {
  return shell.api.list('/drvms/{drvm}/snapshots', { drvm });
}
