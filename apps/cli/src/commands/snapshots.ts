import { MAX_SNAPSHOT_MS, type SnapshotView } from '@drvs/contracts';
import type { Command } from 'commander';
import { Failure } from '../failure.js';
import type { Shell } from '../shell.js';
import { noteWarnings } from './warnings.js';

/** The API's own error should arrive first. */
const silenceMs = MAX_SNAPSHOT_MS + 60_000;

/** All files of a DRVM as they were at one moment. */
export function registerSnapshots(drvm: Command, shell: Shell): void {
  drvm
    .command('snapshot')
    .description('take a snapshot of all files of a DRVM')
    .argument('<drvm>')
    .option('--name <name>', 'snapshot name (default: the current time)')
    .action(async (name: string, options: { name?: string }) => {
      const made = await shell.api.post('/drvms/{drvm}/snapshots', { drvm: name, body: options, silenceMs });
      noteWarnings(shell, made);
      shell.result(made, () => `${made.name}\n`);
    });

  drvm
    .command('snapshots')
    .description('list the snapshots of a DRVM')
    .argument('<drvm>')
    .action(async (name: string) => {
      const found = await list(shell, name);
      shell.table(found, `no snapshots; create one with \`drvs drvm snapshot ${name}\``, { NAME: 'name' });
    });

  drvm
    .command('restore')
    .description('restore all files from a snapshot; programs keep running, but guests restart')
    .argument('<drvm>')
    .argument('<snapshot>')
    .option('-y, --yes', 'do not ask for confirmation')
    .action(async (name: string, snapshot: string, options: { yes?: boolean }) => {
      const before = (await list(shell, name)).map((each) => each.name);
      if (!before.includes(snapshot))
        throw new Failure('NotFound', `${name} has no snapshot ${snapshot}`, {
          hint: `See \`drvs drvm snapshots ${name}\`.`,
        });
      await shell.confirm(
        `Restore all files of ${name} from ${snapshot}? Later changes are lost, except that guests keep theirs in a new snapshot.`,
        options.yes,
      );
      await shell.api.post('/drvms/{drvm}/snapshots/{name}/restore', {
        drvm: name,
        name: snapshot,
        silenceMs,
      });
      const undo = (await list(shell, name)).find((each) => !before.includes(each.name));
      const howToUndo = undo ? `  To undo this: drvs drvm restore ${name} ${undo.name}\n` : '';
      shell.result<SnapshotView>(
        { name: snapshot },
        () => `the files of ${name} are restored from ${snapshot}\n${howToUndo}`,
      );
    });

  drvm
    .command('delete-snapshot')
    .description('delete a snapshot and free its space')
    .argument('<drvm>')
    .argument('<snapshot>')
    .option('-y, --yes', 'do not ask for confirmation')
    .action(async (name: string, snapshot: string, options: { yes?: boolean }) => {
      await shell.confirm(`Delete the snapshot ${snapshot} of ${name}?`, options.yes);
      await shell.api.delete('/drvms/{drvm}/snapshots/{name}', { drvm: name, name: snapshot, silenceMs });
      shell.result<SnapshotView>({ name: snapshot }, () => `${snapshot} is deleted\n`);
    });
}

async function list(shell: Shell, drvm: string): Promise<SnapshotView[]> {
  return shell.api.list('/drvms/{drvm}/snapshots', { drvm });
}
