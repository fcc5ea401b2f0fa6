import type { CandidatesView, CandidateView, ExplanationView } from '@drvs/contracts';
import { parseWholeNumber } from '@drvs/input';
import type { Command } from 'commander';
import { usage } from '../failure.js';
import { renderFacts, renderSection, renderTable } from '../output/table.js';
import { formatAgo, formatBytes, formatCpu, formatMiB } from '../quantities.js';
import type { Shell } from '../shell.js';
import { registerImport } from './drvm-import.js';
import { registerLease } from './lease.js';
import {
  addPlacementOptions,
  defaultDisk,
  type Placement,
  type PlacementOptions,
  placementBody,
} from './placement-options.js';

/** What can be asked before a DRVM is made, and what it is given beside its slices. */
export function registerAllocation(program: Command, shell: Shell): void {
  const drvm = program.commands.find((command) => command.name() === 'drvm') as Command;

  addPlacementOptions(
    drvm
      .command('candidates')
      .description('list possible placements of a DRVM, best first, without changing anything'),
    shell,
  )
    .option('--seed <number>', 'random seed for breaking ties', parseWholeNumber)
    .option('--limit <count>', 'maximum number of candidates', parseWholeNumber)
    .action(async (options: PlacementOptions & { seed?: number; limit?: number }) => {
      const body = { ...hypothetical(options), seed: options.seed, limit: options.limit };
      const list = await shell.api.post('/allocation-candidates', { body });
      shell.result(list, renderCandidates);
    });

  addPlacementOptions(
    drvm
      .command('explain')
      .description('check whether a DRVM would fit; if not, show why and what to change'),
    shell,
  ).action(async (options: PlacementOptions) => {
    shell.result(
      await shell.api.post('/allocation-explanations', { body: hypothetical(options) }),
      renderExplanation,
    );
  });

  drvm
    .command('attach')
    .description("attach a device to a DRVM that has a slice on the device's node")
    .argument('<drvm>')
    .argument('<device>', 'its id, or NODE/KEY')
    .action(async (name: string, device: string) => {
      const view = await shell.api.post('/drvms/{drvm}/devices', { drvm: name, body: { device } });
      shell.result(view, () => `${view.node}/${view.key} is attached to ${name}\n`);
    });

  drvm
    .command('detach')
    .description('detach a device from a DRVM')
    .argument('<drvm>')
    .argument('<device>', 'its id, or NODE/KEY')
    .action(async (name: string, device: string) => {
      const view = await shell.api.delete('/drvms/{drvm}/devices/{device}', { drvm: name, device });
      shell.result(view, () => `${view.node}/${view.key} is free\n`);
    });

  drvm
    .command('move-device')
    .description("move a DRVM's disk or character device to a device on another node while it is in use")
    .argument('<drvm>')
    .argument('<device>', 'its id, or NODE/KEY')
    .argument('<to>', 'the target device: free, of the same type and at least as large')
    .action(async (name: string, device: string, to: string) => {
      const { api } = shell;
      const progress = shell.progress();
      for (;;) {
        const view = await api.post('/drvms/{drvm}/devices/{device}/move', {
          drvm: name,
          device,
          body: { to },
        });
        if (view.isDone) {
          progress.clear();
          return shell.result(view, () => `${name} now uses ${to}; ${device} is free\n`);
        }
        progress.show(`${formatBytes(view.copiedBytes)} of ${formatBytes(view.sizeBytes)} copied`);
      }
    });

  registerLease(drvm, shell);
  registerImport(drvm, shell);
  registerQueue(program, shell);
}

function registerQueue(program: Command, shell: Shell): void {
  const queue = program.command('queue').description('manage DRVM creation requests that wait for capacity');
  queue
    .command('list')
    .alias('ls')
    .description('list queued requests in admission order')
    .action(async () => {
      const { items } = await shell.api.get('/queue');
      shell.table(items, 'the queue is empty', {
        '#': 'position',
        ID: 'id',
        NAME: 'name',
        DEPARTMENT: 'tenant',
        STATE: 'state',
        SINCE: ({ createdAt }) => formatAgo(createdAt, Date.now()),
        REASON: 'reason',
      });
    });
  queue
    .command('show')
    .description('show a queued request')
    .argument('<id>')
    .action(async (id: string) => {
      const view = await shell.api.get('/queue/{request}', { request: id });
      shell.facts(view, [
        ['Id', view.id],
        ['Name', view.name],
        ['Department', view.tenant],
        ['State', view.state],
        ['Position', view.position === null ? null : String(view.position)],
        ['Reason', view.reason],
        ['Not before', view.notBefore],
        ['Attempts', String(view.attempts)],
        ['Requested by', view.requestedBy],
        ['Operation', view.operation],
      ]);
    });
  queue
    .command('cancel')
    .description('cancel a queued request')
    .argument('<id>')
    .action(async (id: string) => {
      const view = await shell.api.delete('/queue/{request}', { request: id });
      shell.result(view, () => `${view.name} was removed from the queue\n`);
    });
}

function hypothetical(options: PlacementOptions): Placement & { cpu: number; memoryMiB: number } {
  const { cpu, memory } = options;
  if (cpu === undefined || memory === undefined) throw usage('--cpu and --memory are required');
  return { ...placementBody(options), cpu, memoryMiB: memory, diskGiB: defaultDisk(options) };
}

const sliceWords = ({ slices }: Pick<CandidateView, 'slices'>): string =>
  slices
    .map(
      ({ node, cpu, memoryMiB, devices }) =>
        `${node} (${formatCpu(cpu)} CPU, ${formatMiB(memoryMiB)}${devices.map(({ type, key }) => `, ${type} ${key}`).join('')})`,
    )
    .join(', ');

function renderCandidates({ seed, expiresAt, candidates, rules }: CandidatesView): string {
  const table = renderTable(
    ['ID', 'SCORE', 'FIT', 'DOMAINS', 'NETWORK', 'FRAGMENTS', 'ENERGY', 'SLICES'],
    candidates.map((candidate) => {
      const { total, fit, domains, network, fragmentation, energy } = candidate.scores;
      const scores = [total, fit, domains, network, fragmentation, energy].map((score) => score.toFixed(2));
      return [candidate.id, ...scores, sliceWords(candidate)];
    }),
  );
  const left = rules.map(({ rule, nodes }) => `${nodes} ${rule}`).join(', ');
  return `${table}\nseed ${seed}; valid until ${expiresAt}${left === '' ? '' : `; excluded: ${left}`}\n`;
}

function renderExplanation(view: ExplanationView): string {
  const { verdict, message, hint, rules, best } = view;
  const facts = renderFacts([
    ['Fits', verdict],
    ['Reason', message],
    ['Hint', hint],
    ['Best', best && sliceWords(best)],
  ]);
  return facts + renderSection('', rules, { NODES: 'nodes', REASON: 'words', REMEDY: 'change' });
}
