import type { RouteBody } from '@drvs/client';
import type { SupposedClusterView, WhatIfView } from '@drvs/contracts';
import { parseCpu, parseMemoryMiB, parsePercent } from '@drvs/input';
import { type Command, Option } from 'commander';
import { usage } from '../failure.js';
import { renderTable } from '../output/table.js';
import { formatCpu, formatMiB } from '../quantities.js';
import type { Shell } from '../shell.js';

interface WhatIfOptions {
  load: number;
  moreNodes?: number;
  like?: string;
  withoutNodes: string[];
  moreDrvms?: number;
  tenant?: string;
  cpu?: number;
  memory?: number;
  withoutDrvms: string[];
  planner: RouteBody<'post', '/what-if'>['planner'];
}

const count = (text: string): number => {
  if (!/^[1-9]\d{0,2}$/.test(text)) throw usage(`"${text}" is not a number from 1 to 999`);
  return Number(text);
};
const percent = (text: string): number => parsePercent(text) / 100;

/** `drvs plan what-if`: the cluster as it would be. */
export function registerWhatIf(plan: Command, shell: Shell): void {
  plan
    .command('what-if')
    .description('preview the cluster with different nodes, DRVMs or load, without changing anything')
    .option('--load <percent>', 'CPU demand relative to now, such as 150%', percent, 1)
    .option('--more-nodes <number>', 'number of nodes to add', count)
    .option('--like <node>', 'existing node that the added nodes copy')
    .option('--without-nodes <nodes...>', 'nodes to remove', [])
    .option(
      '--more-drvms <number>',
      'number of DRVMs to add, described by --tenant, --cpu and --memory',
      count,
    )
    .option('--tenant <department>', 'department of the added DRVMs')
    .option('--cpu <amount>', 'vCPUs of each added DRVM', (text) => parseCpu(text))
    .option('--memory <size>', 'memory of each added DRVM', (text) => parseMemoryMiB(text))
    .option('--without-drvms <drvms...>', 'DRVMs to remove', [])
    .addOption(
      new Option('--planner <planner>', 'planner to run afterwards')
        .choices(['none', 'balance', 'consolidate'])
        .default('none'),
    )
    .action(async (options: WhatIfOptions) => {
      const { moreNodes, like, moreDrvms, tenant, cpu, memory } = options;
      if (moreNodes !== undefined && like === undefined)
        throw usage('--more-nodes needs an existing node to copy', 'Name it with --like.');
      if (moreDrvms !== undefined && (tenant === undefined || cpu === undefined || memory === undefined))
        throw usage('--more-drvms needs a department and a size', 'Give --tenant, --cpu and --memory.');
      const view = await shell.api.post('/what-if', {
        body: {
          load: options.load,
          addNodes: moreNodes === undefined ? [] : [{ like: like!, count: moreNodes }],
          removeNodes: options.withoutNodes,
          addDrvms:
            moreDrvms === undefined
              ? []
              : [{ tenant: tenant!, cpu: cpu!, memoryMiB: memory!, count: moreDrvms }],
          removeDrvms: options.withoutDrvms,
          planner: options.planner,
        },
      });
      shell.result(view, render);
    });
}

function render({ before, after, steps, violations, plans }: WhatIfView): string {
  const sum = ({ nodes }: SupposedClusterView, kind: 'capacity' | 'allocated' | 'used') => {
    const up = nodes.filter(({ state }) => state === 'up');
    const cpu = up.reduce((total, node) => total + node[kind].cpu, 0);
    const memoryMiB = up.reduce((total, node) => total + node[kind].memoryMiB, 0);
    return `${formatCpu(cpu)} vCPU, ${formatMiB(memoryMiB)}`;
  };
  const rows: [string, (cluster: SupposedClusterView) => string][] = [
    ['nodes on', ({ nodesOn }) => String(nodesOn)],
    ['offered', (cluster) => sum(cluster, 'capacity')],
    ['allocated', (cluster) => sum(cluster, 'allocated')],
    ['used', (cluster) => sum(cluster, 'used')],
    ['programs waiting', ({ strain }) => strain.toFixed(1)],
    ['watts', ({ watts }) => watts.toFixed(0)],
  ];
  const lines = renderTable(
    ['', 'NOW', 'THEN'],
    rows.map(([name, words]) => [name, words(before), words(after)]),
  );
  const wrong = violations.map(({ reason }) => `  ${reason}\n`).join('');
  const next = plans
    .map(({ kind, node }) => `  drvs plan ${kind}${node === null ? '' : ` ${node}`}\n`)
    .join('');
  return [
    lines,
    wrong === '' ? '\nEverything would fit.\n' : `\nViolations:\n${wrong}`,
    `\n${steps.length} step${steps.length === 1 ? '' : 's'} would be needed.\n`,
    next === '' ? '' : `To apply:\n${next}`,
  ].join('');
}
