import { readFile } from 'node:fs/promises';
import type { CandidatesView, CandidateView, ExplanationView, ImportRowView } from '@drvs/contracts';
import type { Command } from 'commander';
import { Failure, usage } from '../failure.js';
import { renderFacts, renderTable } from '../output/table.js';
import {
  formatAgo,
  formatBytes,
  formatCpu,
  formatMiB,
  parseAmounts,
  parseDurationSeconds,
} from '../quantities.js';
import type { Shell } from '../shell.js';
import { type LeaseOptions, leaseBody, renderLease } from './create.js';
import {
  addPlacementOptions,
  defaultDisk,
  type Placement,
  type PlacementOptions,
  parseNodes,
  placementBody,
} from './placement-options.js';

/** What can be asked before a DRVM is made, and what it is given beside its slices. */
export function registerAllocation(program: Command, shell: Shell): void {
  const drvm = program.commands.find((command) => command.name() === 'drvm') as Command;

  addPlacementOptions(
    drvm
      .command('candidates')
      .description('list possible placements of a DRVM, best first, without changing anything'),
  )
    .option('--seed <number>', 'random seed for breaking ties', Number)
    .option('--limit <count>', 'maximum number of candidates', Number)
    .action(async (options: PlacementOptions & { seed?: number; limit?: number }) => {
      const body = { ...hypothetical(options), seed: options.seed, limit: options.limit };
      const list = await shell.api.post('/allocation-candidates', { body });
      shell.answer(list, renderCandidates);
    });

  addPlacementOptions(
    drvm
      .command('explain')
      .description('check whether a DRVM would fit; if not, show why and what to change'),
  ).action(async (options: PlacementOptions) => {
    shell.answer(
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
      shell.answer(view, () => `${view.node}/${view.key} is attached to ${name}\n`);
    });

  drvm
    .command('detach')
    .description('detach a device from a DRVM')
    .argument('<drvm>')
    .argument('<device>', 'its id, or NODE/KEY')
    .action(async (name: string, device: string) => {
      const view = await shell.api.delete('/drvms/{drvm}/devices/{device}', { drvm: name, device });
      shell.answer(view, () => `${view.node}/${view.key} is free\n`);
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
          return shell.answer(view, () => `${name} now uses ${to}; ${device} is free\n`);
        }
        progress.show(`${formatBytes(view.copiedBytes)} of ${formatBytes(view.sizeBytes)} copied`);
      }
    });

  drvm
    .command('lease')
    .description('show, set, extend or remove the lease of a DRVM')
    .argument('<drvm>')
    .option('--for <duration>', 'lease duration from now, such as 30d', parseDurationSeconds)
    .option('--until <time>', 'end time of the lease')
    .option('--keep <duration>', 'how long to keep its files after the lease ends', parseDurationSeconds)
    .option('--idle <action>', 'action when idle: stop:2h, shrink:30m or notify:1d')
    .option('--extend <duration>', 'extend the lease by this duration', parseDurationSeconds)
    .option('--none', 'remove the lease, so that the DRVM never expires')
    .action(
      async (
        name: string,
        options: { for?: number; until?: string; extend?: number; none?: boolean } & LeaseOptions,
      ) => {
        const { api } = shell;
        if (options.none) {
          await api.delete('/drvms/{drvm}/lease', { drvm: name });
          return shell.answer({ drvm: name, lease: null }, () => `${name} no longer has a lease\n`);
        }
        const terms = leaseBody({ ...options, lease: options.for, leaseEnd: options.until });
        const lease =
          options.extend !== undefined
            ? await api.post('/drvms/{drvm}/lease/extend', {
                drvm: name,
                body: { bySeconds: options.extend },
              })
            : terms === undefined
              ? await api.get('/drvms/{drvm}/lease', { drvm: name })
              : await api.put('/drvms/{drvm}/lease', { drvm: name, body: terms });
        shell.answer(lease, () => renderFacts(renderLease(lease)));
      },
    );

  drvm
    .command('import')
    .description('create DRVMs from a template, one per row of a CSV file')
    .argument('<file>', 'CSV file with a header row: name,cpu,memory,…')
    .requiredOption('--template <template>', 'the template with their common settings')
    .option(
      '--dry-run',
      'show the outcome without creating anything; each row is planned after the rows before it',
    )
    .action(async (file: string, options: { template: string; dryRun?: boolean }) => {
      const { parseCsv } = await import('./csv.js');
      const rows = rowsOf(parseCsv(await readFile(file, 'utf8')), file);
      const answer = await shell.api.post('/templates/{template}/import', {
        template: options.template,
        body: { rows, dryRun: options.dryRun },
      });
      shell.answer(answer.rows, renderImport);
      const refused = answer.rows.filter(({ outcome }) => outcome === 'refused').length;
      if (refused > 0)
        throw new Failure('OperationFailed', `${refused} of ${answer.rows.length} rows were rejected`, {
          hint: 'The other rows are unaffected. Fix the rejected rows and import only those.',
        });
    });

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
      shell.table(
        items,
        {
          '#': ({ position }) => String(position ?? '-'),
          ID: ({ id }) => id,
          NAME: ({ name }) => name,
          DEPARTMENT: ({ tenant }) => tenant,
          STATE: ({ state }) => state,
          SINCE: ({ createdAt }) => formatAgo(createdAt, Date.now()),
          REASON: ({ reason }) => reason,
        },
        'the queue is empty',
      );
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
      shell.answer(view, () => `${view.name} was removed from the queue\n`);
    });
}

function hypothetical(options: PlacementOptions): Placement & { cpu: number; memoryMiB: number } {
  const { cpu, memory } = options;
  if (cpu === undefined || memory === undefined) throw usage('--cpu and --memory are required');
  return { ...placementBody(options), cpu, memoryMiB: memory, diskGiB: defaultDisk(options) };
}

/** A line of the file as the API takes it; columns are named as the options of `drvm create` are. */
function rowsOf([head, ...lines]: string[][], file: string): Record<string, unknown>[] {
  if (!head?.includes('name'))
    throw usage(
      `${file} has no header row with a name column`,
      'Start it with a row such as name,cpu,memory.',
    );
  return lines.map((cells) => {
    const row: Record<string, unknown> = {};
    for (const [place, column] of head.entries()) {
      const cell = cells[place]?.trim() ?? '';
      if (cell !== '') Object.assign(row, columnOf(column, cell));
    }
    return row;
  });
}

function columnOf(column: string, cell: string): Record<string, unknown> {
  const list = cell.split(/[;\s]+/).filter((word) => word !== '');
  switch (column) {
    case 'name':
    case 'tenant':
      return { [column]: cell };
    case 'cpu':
    case 'memory':
    case 'disk':
    case 'network':
      return parseAmounts([`${column}=${cell}`]);
    case 'nodes':
      return { nodes: parseNodes(list.join(',')) };
    case 'lease':
      return { lease: { forSeconds: parseDurationSeconds(cell) } };
    case 'require':
    case 'forbid':
    case 'tolerate':
      return { [column]: list };
    default:
      throw usage(
        `unknown column "${column}"`,
        'Valid columns are name, tenant, cpu, memory, disk, network, nodes, lease, require, forbid and tolerate.',
      );
  }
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
  if (rules.length === 0) return facts;
  return `${facts}\n${renderTable(
    ['NODES', 'REASON', 'REMEDY'],
    rules.map(({ nodes, words, change }) => [String(nodes), words, change]),
  )}`;
}

function renderImport(rows: ImportRowView[]): string {
  return renderTable(
    ['LINE', 'NAME', 'OUTCOME', 'NODES', 'REASON'],
    rows.map(({ row, name, outcome, nodes, error }) => [
      String(row),
      name,
      outcome,
      nodes.join(',') || '-',
      error?.message ?? '-',
    ]),
  );
}
