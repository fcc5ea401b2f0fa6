import type { RouteBody } from '@drvs/client';
import { parseCpu, parseDiskGiB, parseMemoryMiB, parseNetworkMbps } from '@drvs/input';
import type { Command } from 'commander';
import { usage } from '../failure.js';
import { renderDrvm, renderDrvmPlan } from '../output/drvm-text.js';
import type { Shell } from '../shell.js';
import { noWait } from './no-wait.js';
import { noteWarnings } from './warnings.js';

type ResizeBody = RouteBody<'patch', '/drvms/{drvm}'>;

const AMOUNTS = {
  cpu: { field: 'cpu', parse: parseCpu },
  memory: { field: 'memoryMiB', parse: parseMemoryMiB },
  disk: { field: 'diskGiB', parse: (text: string): number => parseDiskGiB(text, { allowsZero: true }) },
  network: {
    field: 'networkMbps',
    parse: (text: string): number => parseNetworkMbps(text, { allowsZero: true }),
  },
} as const;
type AmountName = keyof typeof AMOUNTS;
const isAmount = (name: string): name is AmountName => Object.hasOwn(AMOUNTS, name);

export function registerResize(drvm: Command, shell: Shell): void {
  drvm
    .command('resize')
    .description('resize a running DRVM or change its nodes')
    .argument('<drvm>')
    .argument(
      '<changes...>',
      'new totals: cpu=2 memory=1Gi disk=8Gi network=100; borrowing ceiling: max-cpu=4; nodes=3 or nodes=+node4,-node2',
    )
    .option('--dry-run', 'show the plan and its reasons without applying it')
    .addOption(noWait())
    .action(async (name: string, words: string[], options: { dryRun?: boolean; wait: boolean }) => {
      const body = { ...parseResize(words), dryRun: options.dryRun };
      const { api } = shell;
      const response = await api.patch('/drvms/{drvm}', { drvm: name, body });
      if ('rejected' in response) return shell.result(response, renderDrvmPlan);
      const ended = await shell.ended(response, options.wait);
      if (ended === null) return;
      noteWarnings(shell, ended.result);
      shell.result(await api.get('/drvms/{drvm}', { drvm: name }), renderDrvm);
    });
}

/** `cpu=2 memory=1Gi max-cpu=4 nodes=+node4,-node2`, each at most once. */
export function parseResize(words: readonly string[]): ResizeBody {
  const body: ResizeBody = {};
  const seen = new Set<string>();
  for (const word of words) {
    const at = word.indexOf('=');
    const name = word.slice(0, Math.max(at, 0));
    const value = word.slice(at + 1);
    if (seen.has(name)) throw usage(`${name} is given twice`);
    seen.add(name);
    const ceiling = name.startsWith('max-') ? name.slice('max-'.length) : '';
    if (name === 'nodes') body.nodes = parseNodeChanges(value);
    else if (isAmount(name)) body[AMOUNTS[name].field] = AMOUNTS[name].parse(value);
    else if (isAmount(ceiling)) {
      const { field, parse } = AMOUNTS[ceiling];
      body.ceiling = { ...body.ceiling, [field]: parse(value) };
    } else {
      throw usage(
        `"${word}" is not a valid resize argument`,
        'Write cpu=2, memory=1Gi, disk=8Gi, network=100, max-cpu=4, nodes=3 or nodes=+node4,-node2.',
      );
    }
  }
  return body;
}

function parseNodeChanges(text: string): number | { add: string[]; remove: string[] } {
  if (/^\d+$/.test(text)) {
    const count = Number(text);
    if (count < 1) throw usage('a DRVM needs at least one node');
    return count;
  }
  const changes = { add: [] as string[], remove: [] as string[] };
  for (const part of text.split(',')) {
    const node = part.slice(1).trim();
    if (node === '' || !/^[+-]/.test(part)) {
      throw usage(
        `"${text}" is not a valid node change`,
        'Give the total count (nodes=3), or the nodes to add and remove: nodes=+node4,-node2.',
      );
    }
    (part.startsWith('+') ? changes.add : changes.remove).push(node);
  }
  return changes;
}
