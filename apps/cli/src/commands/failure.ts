import type { NodeFailureView } from '@drvs/contracts';
import { type Command, Option } from 'commander';
import { renderFacts, renderSection } from '../output/table.js';
import { formatAgo } from '../quantities.js';
import type { Shell } from '../shell.js';

const MODES = ['off', 'manual', 'automatic'] as const;

export function registerFailure(node: Command, shell: Shell): void {
  node
    .command('failures')
    .description('show unresponsive nodes and the evidence, or set the failure handling mode')
    .argument('[node]')
    .addOption(
      new Option(
        '--mode <mode>',
        'off: only mark nodes as down; manual: an operator fences and evacuates; automatic: fence and evacuate once the failure is confirmed',
      ).choices(MODES),
    )
    .action(async (name: string | undefined, options: { mode?: (typeof MODES)[number] }) => {
      const { api } = shell;
      if (options.mode !== undefined) {
        const after = await api.put('/failures/settings', { body: { mode: options.mode } });
        return shell.result(after, ({ mode }) => `failure handling mode: ${mode}\n`);
      }
      if (name !== undefined) {
        return shell.result(await api.get('/nodes/{node}/failure', { node: name }), renderFailure);
      }
      shell.table(await api.get('/failures'), 'no node failures', {
        NODE: 'node',
        STATE: 'phase',
        SINCE: ({ since }) => formatAgo(since, Date.now()),
        'CORDONED UNTIL': 'heldUntil',
        REASON: 'reason',
      });
    });

  node
    .command('fence')
    .description('power off a lost node, or confirm that it is off')
    .argument('<node>')
    .option('--confirmed', 'confirm that you checked it is off, so that its workloads may run elsewhere')
    .option('-y, --yes', 'do not ask for confirmation')
    .action(async (name: string, options: { confirmed?: boolean; yes?: boolean }) => {
      await shell.confirm(
        options.confirmed
          ? `Have you checked that ${name} is off? If it is still running, its workloads will run twice.`
          : `Power off ${name}?`,
        options.yes,
      );
      const after = await shell.api.post('/nodes/{node}/fence', {
        node: name,
        body: { confirmed: options.confirmed ?? false },
      });
      shell.result(after, renderFailure);
    });

  node
    .command('release')
    .description('readmit a node that is quarantined or cordoned for flapping')
    .argument('<node>')
    .action(async (name: string) => {
      const after = await shell.api.post('/nodes/{node}/release', { node: name });
      shell.result(after, ({ phase }) => `${name} is released (${phase})\n`);
    });
}

function renderFailure(view: NodeFailureView): string {
  return (
    renderFacts([
      ['Node', view.node],
      ['State', view.phase],
      ['Since', formatAgo(view.since, Date.now())],
      ['Reason', view.reason || null],
      ['Until', view.deadline],
      ['Cordoned until', view.heldUntil],
      ['Rejoined', view.returns.length === 0 ? null : `${view.returns.length} times recently`],
      ['Operation', view.operation],
    ]) + renderSection('Evidence', view.evidence, { AT: 'at', SOURCE: 'by', OBSERVATION: 'says' })
  );
}
