import type { AdoptedDrvm } from '@drvs/contracts';
import type { Command } from 'commander';
import { bodyOf, Exit, type FailureBody, usage } from '../failure.js';
import { formatAgo } from '../quantities.js';
import type { Shell } from '../shell.js';

interface AdoptOptions {
  tenant?: string;
  name?: string;
  partial?: boolean;
}

export function registerQuarantine(program: Command, shell: Shell): void {
  const quarantine = program
    .command('quarantine')
    .description('manage DRVM copies on nodes that the database cannot account for');

  quarantine
    .command('list')
    .alias('ls')
    .description('list quarantined copies and the reasons')
    .action(async () => {
      shell.table(await shell.api.get('/quarantine'), 'nothing is quarantined', {
        DRVM: 'name',
        DEPARTMENT: 'tenant',
        NODE: 'node',
        ROLE: 'role',
        STATE: 'state',
        REASON: 'reason',
        SINCE: ({ since }) => formatAgo(since, Date.now()),
        ID: 'drvmId',
      });
    });

  quarantine
    .command('adopt')
    .description('register a quarantined DRVM as found on its nodes; its processes keep running')
    .argument('[drvm]', 'name or id')
    .option('--all', 'adopt every quarantined DRVM')
    .option('--tenant <department>', 'assign it to this department instead of its former one')
    .option('--name <name>', 'use this name instead of its former one')
    .option('--partial', 'omit its slices on disconnected nodes')
    .action(
      async (drvm: string | undefined, { all = false, ...options }: AdoptOptions & { all?: boolean }) => {
        if (all === (drvm !== undefined))
          throw usage('name one DRVM, or use --all', 'See `drvs quarantine list`.');
        if (all && (options.name ?? options.tenant) !== undefined)
          throw usage('--name and --tenant are for one DRVM');
        if (drvm === undefined) return adoptAll(shell, options);
        shell.result(
          await shell.api.post('/quarantine/{drvm}/adopt', { drvm, body: options }),
          renderAdopted,
        );
      },
    );

  quarantine
    .command('purge')
    .description('permanently erase the quarantined copies of a DRVM')
    .argument('<drvm>', 'name or id')
    .option('--node <node>', 'only the copy on this node')
    .option('-y, --yes', 'do not ask for confirmation')
    .action(async (drvm: string, { node, yes }: { node?: string; yes?: boolean }) => {
      await shell.confirm(
        `Erase the quarantined copies of ${drvm} on ${node ?? 'all nodes'}? It may be the only copy of its files.`,
        yes,
      );
      const erased = await shell.api.post('/quarantine/{drvm}/purge', { drvm, body: { node } });
      shell.result(erased, () => `${drvm} erased on ${erased.map((copy) => copy.node).join(', ')}\n`);
    });
}

/** In rounds: adopting a DRVM that has moved frees the resources that another one needs. */
async function adoptAll(shell: Shell, options: AdoptOptions): Promise<void> {
  const { api } = shell;
  const waiting = new Map((await api.get('/quarantine')).map(({ drvmId, name }) => [drvmId, name]));
  const adopted: AdoptedDrvm[] = [];
  let failed: (FailureBody & { drvmId: string; name: string | null })[] = [];
  for (let before = -1; before < adopted.length;) {
    before = adopted.length;
    failed = [];
    for (const [drvmId, name] of waiting) {
      try {
        adopted.push(await api.post('/quarantine/{drvm}/adopt', { drvm: drvmId, body: options }));
        waiting.delete(drvmId);
      } catch (error) {
        failed.push({ drvmId, name, ...bodyOf(error) });
      }
    }
  }
  const refusals = failed.map(
    ({ drvmId, name, message, hint = '' }) => `${name ?? drvmId} not adopted: ${message}\n  ${hint}\n`,
  );
  shell.result(
    { adopted, failed },
    () => [...adopted.map(renderAdopted), ...refusals].join('') || 'nothing is quarantined\n',
  );
  if (failed.length > 0) throw new Exit(1);
}

const renderAdopted = ({ name, tenant, nodes, warnings }: AdoptedDrvm): string =>
  `${name} (${tenant}) adopted on ${nodes.join(', ')}\n${warnings.map((warning) => `  warning: ${warning}\n`).join('')}`;
