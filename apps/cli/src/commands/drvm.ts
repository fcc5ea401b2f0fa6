import { DRVM_STATES, type DrvmState, type OperationView } from '@drvs/contracts';
import { type Command, Option } from 'commander';
import { Failure } from '../failure.js';
import { renderDrvm, renderGuests } from '../output/drvm-text.js';
import { formatCpu, formatMiB } from '../quantities.js';
import type { Shell } from '../shell.js';
import { registerWake } from './application.js';
import { registerCreate } from './create.js';
import { registerLimits } from './limits.js';
import { registerNetwork } from './network.js';
import { noWait } from './no-wait.js';
import { operateEach } from './operate-each.js';
import { parsePid } from './process.js';
import { registerResize } from './resize.js';
import { registerRules } from './rules.js';
import { registerSharing } from './sharing.js';
import { registerSnapshots } from './snapshots.js';
import { noteWarnings } from './warnings.js';

type Names = [string, ...string[]];
type Begin = (drvm: string) => Promise<OperationView>;

export function registerDrvm(program: Command, shell: Shell): void {
  const drvm = program
    .command('drvm')
    .description('manage DRVMs, virtual machines that span one or more nodes');

  registerCreate(drvm, shell);

  drvm
    .command('list')
    .alias('ls')
    .description('list the DRVMs you can see')
    .addOption(new Option('--state <state>', 'only those in this state').choices(DRVM_STATES))
    .option('--owner <user>', 'only those that this user owns')
    .option('--tenant <department>', 'only those of this department')
    .action(async ({ state, owner, tenant }: { state?: DrvmState; owner?: string; tenant?: string }) => {
      shell.table(
        await shell.api.list('/drvms', { query: { state, owner, tenant } }),
        'no DRVMs; create one with `drvs drvm create NAME --tenant DEPARTMENT --cpu 1 --memory 512Mi`',
        {
          NAME: 'name',
          DEPARTMENT: 'tenant',
          STATE: ({ state, suspended }) => (suspended ? 'suspended' : state),
          CPU: ({ nodes }) => formatCpu(sum(nodes, ({ cpu }) => cpu)),
          MEMORY: ({ nodes }) => formatMiB(sum(nodes, ({ memoryMiB }) => memoryMiB)),
          DISK: ({ nodes }) => `${sum(nodes, ({ diskGiB }) => diskGiB)} GiB`,
          NODES: ({ nodes }) => nodes.map(({ node }) => node).join(','),
          OWNER: 'owner',
        },
      );
    });

  drvm
    .command('show')
    .description('show a DRVM, its slices and why it is not in its desired state')
    .argument('<drvm>')
    .action(async (name: string) => {
      const view = await shell.api.get('/drvms/{drvm}', { drvm: name });
      const guests =
        view.guests && view.state !== 'stopped'
          ? await shell.api
              .list('/drvms/{drvm}/guests', { drvm: view.id })
              .then(renderGuests, (error: Error) => `Its guests are unknown: ${error.message}\n`)
          : '';
      shell.result(view, () => renderDrvm(view) + (guests && `\n${guests}`));
    });

  registerWake(drvm, shell);
  registerSharing(drvm, shell);
  registerResize(drvm, shell);
  registerRules(drvm, shell);
  registerNetwork(drvm, shell);
  registerLimits(drvm, shell);
  registerSnapshots(drvm, shell);

  const changeState = async (names: Names, begin: Begin, done: string, wait: boolean): Promise<void> => {
    if (names.length > 1) return operateEach(shell, names, begin, done, wait);
    const [name] = names;
    const ended = await shell.ended(await begin(name), wait);
    if (ended === null) return;
    noteWarnings(shell, ended.result);
    shell.result(await shell.api.get('/drvms/{drvm}', { drvm: name }), () => `${name} ${done}\n`);
  };

  for (const [action, done, description] of [
    ['start', 'is running', 'start stopped DRVMs; those that are suspended resume'],
    ['stop', 'is stopped', 'stop DRVMs and terminate their processes; their files are kept'],
    ['suspend', 'is suspended', 'save the programs of DRVMs, stop them, and release their CPU and memory'],
  ] as const) {
    const command = drvm
      .command(action)
      .description(description)
      .argument('<drvm...>')
      .addOption(noWait())
      .action(
        async (
          names: Names,
          options: {
            wait: boolean;
            fresh?: boolean;
            acceptStale?: boolean;
            discardPrograms?: boolean;
            force?: boolean;
          },
        ) => {
          const { api } = shell;
          const { fresh, acceptStale, discardPrograms, force } = options;
          const body =
            fresh || acceptStale || discardPrograms || force
              ? { fresh, acceptStale, discardPrograms, force }
              : undefined;
          const begin = (drvm: string) => api.post(`/drvms/{drvm}/${action}`, { drvm, body });
          await changeState(names, begin, done, options.wait);
        },
      );
    if (action === 'stop')
      command.option('--force', 'cut the power of the guests of a vm DRVM, also during a stop');
    if (action !== 'start') continue;
    command
      .option('--fresh', 'if its storage is lost, start empty; any remaining data is set aside')
      .option('--accept-stale', 'if its storage is lost, start from the newest stale copy')
      .option(
        '--discard-programs',
        'if it is suspended, give up its programs; those run with --restart start over',
      );
  }

  drvm
    .command('resume')
    .description('start suspended DRVMs; their programs continue')
    .argument('<drvm...>')
    .option(
      '--without <pids>',
      'end these tasks of a linux DRVM instead, such as one that cannot be restored',
      (text) => text.split(',').map(parsePid),
    )
    .addOption(noWait())
    .action(async (names: Names, { without, wait }: { without?: number[]; wait: boolean }) => {
      const { api } = shell;
      if (without && names.length > 1)
        throw new Failure('InvalidInput', '--without takes the pids of one DRVM');
      const begin = (drvm: string) =>
        api.post('/drvms/{drvm}/resume', { drvm, body: without && { without } });
      await changeState(names, begin, 'is running', wait);
    });

  drvm
    .command('delete')
    .alias('rm')
    .description('delete DRVMs and their files')
    .argument('<drvm...>')
    .option('-y, --yes', 'do not ask for confirmation')
    .addOption(noWait())
    .action(async (names: Names, options: { yes?: boolean; wait: boolean }) => {
      const begin = (drvm: string) => shell.api.delete('/drvms/{drvm}', { drvm });
      if (names.length > 1) {
        await shell.confirm(
          `Delete the DRVMs ${names.join(', ')} with all their files and processes?`,
          options.yes,
        );
        return operateEach(shell, names, begin, 'deleted', options.wait);
      }
      const [name] = names;
      await shell.confirm(`Delete DRVM ${name} with all its files and processes?`, options.yes);
      const ended = await shell.ended(await begin(name), options.wait);
      if (ended) shell.result(ended, () => `${name} deleted\n`);
    });
}

const sum = <T>(items: readonly T[], of: (item: T) => number): number =>
  items.reduce((all, item) => all + of(item), 0);
