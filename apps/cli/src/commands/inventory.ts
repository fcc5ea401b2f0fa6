import type { NodeInventoryView, NodeRulesView, TopologyView } from '@drvs/contracts';
import { parseCpu, parseDiskGiB, parseMemoryMiB, parseNetworkMbps, parseNumber } from '@drvs/input';
import type { Command } from 'commander';
import { Failure, usage } from '../failure.js';
import { renderColumns, renderFacts } from '../output/table.js';
import { formatBytes } from '../quantities.js';
import type { Shell } from '../shell.js';

const CLASSES = {
  cpu: { name: 'cpuMilli', parse: parseMilli },
  memory: {
    name: 'memoryMiB',
    parse: (text: string) => parseMemoryMiB(text, { unit: 'MiB', allowsZero: true }),
  },
  disk: { name: 'diskGiB', parse: (text: string) => parseDiskGiB(text, { unit: 'GiB', allowsZero: true }) },
  network: { name: 'networkMbps', parse: (text: string) => parseNetworkMbps(text, { allowsZero: true }) },
} as const;
const CHECK_POLL_MS = 500;
const SPARED = {
  common: 'other nodes fail in the same way',
  person: 'only the jobs of one person fail',
  limit: 'health checks may cordon no further node',
  off: 'failure handling is off',
};

/** What nodes offer, by which rules, and where they stand. */
export function registerInventory(program: Command, shell: Shell): void {
  const node = program.commands.find((command) => command.name() === 'node') as Command;

  node
    .command('inventory')
    .description(
      "show a node's inventory by resource class; with `set`, change the reserved amount, overcommit ratio or step",
    )
    .argument('<node>')
    .argument('[words...]', 'set cpu.reserved=500 cpu.ratio=1.5 memory.step=64Mi')
    .action(async (name: string, [verb, ...words]: string[]) => {
      const { api } = shell;
      const before = await api.get('/nodes/{node}/inventory', { node: name });
      if (verb === undefined) return shell.result(before, renderInventory);
      if (verb !== 'set' || words.length === 0)
        throw usage(
          `"${verb}" is not a complete inventory change`,
          'Write: drvs node inventory NODE set cpu.reserved=500',
        );
      const after = await api.patch('/nodes/{node}/inventory', { node: name, body: inventoryChange(words) });
      shell.result(after, renderInventory);
    });

  const trait = node.command('trait').description('manage the manually set traits of a node');
  for (const verb of ['add', 'remove'] as const) {
    trait
      .command(verb)
      .description(verb === 'add' ? 'add traits, such as ssd, rack=r1 or site=centro' : 'remove traits')
      .argument('<node>')
      .argument('<traits...>')
      .action(async (name: string, words: string[]) => {
        const after = await shell.api.patch('/nodes/{node}/traits', { node: name, body: { [verb]: words } });
        shell.result(after, renderRules);
      });
  }

  node
    .command('taint')
    .description('taint a node to keep off new DRVMs that do not tolerate the taint')
    .argument('<node>')
    .argument('<taints...>', 'key=value:NoSchedule to add a taint, or key- to remove it')
    .action(async (name: string, words: string[]) => {
      const remove = words.filter((word) => word.endsWith('-')).map((word) => word.slice(0, -1));
      const add = words.filter((word) => !word.endsWith('-'));
      const after = await shell.api.patch('/nodes/{node}/taints', { node: name, body: { add, remove } });
      shell.result(after, renderRules);
    });

  node
    .command('cordon')
    .description('stop placing new work on a node; existing work stays')
    .argument('<node>')
    .option('--reason <text>', 'shown to its users, also by `sinfo -R`')
    .action(async (name: string, { reason }: { reason?: string }) => {
      const after = await shell.api.post('/nodes/{node}/cordon', { node: name, body: { reason } });
      shell.result(after, () => `${name} is cordoned\n`);
    });

  for (const [verb, description, done] of [
    ['uncordon', 'allow new work on a node again', 'accepts new programs and DRVMs'],
    ['accept', 'allow DRVMs on a node that failed its burn-in check', 'accepts new programs and DRVMs'],
  ] as const) {
    node
      .command(verb)
      .description(description)
      .argument('<node>')
      .action(async (name: string) => {
        const after = await shell.api.post(`/nodes/{node}/${verb}`, { node: name });
        shell.result(after, () => `${name} ${done}\n`);
      });
  }

  node
    .command('check')
    .description(
      'run the burn-in check and the health check of a node, and show the results; exits with 1 if the health check fails',
    )
    .argument('<node>')
    .option('--no-wait', 'do not wait for the result')
    .option('--last', 'show the last result without rerunning the check')
    .action(async (name: string, options: { wait: boolean; last?: boolean }) => {
      const { api } = shell;
      let view = options.last
        ? await api.get('/nodes/{node}/rules', { node: name })
        : await api.post('/nodes/{node}/check', { node: name });
      const progress = shell.progress();
      while (options.wait && !options.last && view.probation === 'pending') {
        progress.show(`${name} is being checked`);
        await new Promise((resolve) => setTimeout(resolve, CHECK_POLL_MS));
        view = await api.get('/nodes/{node}/rules', { node: name });
      }
      progress.clear();
      shell.result(view, renderRules);
      const fault = view.health?.items.find(({ passed }) => !passed);
      if (fault && options.wait && !options.last)
        throw new Failure('OperationFailed', `${name} has failed its health check: ${fault.detail}`, {
          hint: `Repair it, and run \`drvs node check ${name}\` again.`,
        });
    });

  program
    .command('topology')
    .description('show sites, racks and nodes')
    .action(async () => {
      shell.result(await shell.api.get('/topology'), renderTopology);
    });

  registerDevices(program, shell);
}

function registerDevices(program: Command, shell: Shell): void {
  const device = program
    .command('device')
    .description('manage node devices; each is attached to at most one DRVM');
  device
    .command('list')
    .alias('ls')
    .description('list devices and the DRVMs they are attached to')
    .option('--node <node>', 'only devices of this node')
    .option('--drvm <drvm>', 'only devices attached to this DRVM')
    .option('--type <type>', 'gpu, usb, block, pci, character or folder')
    .action(async (query: { node?: string; drvm?: string; type?: string }) => {
      const { items } = await shell.api.get('/devices', { query });
      shell.table(items, 'no devices', {
        DEVICE: ({ node, key }) => `${node}/${key}`,
        TYPE: 'type',
        NAME: 'name',
        SIZE: ({ sizeBytes }) => (sizeBytes === null ? '-' : formatBytes(sizeBytes)),
        STATE: ({ present, reserved, total, drvm }) =>
          drvm !== null ? 'attached' : !present ? 'missing' : reserved >= total ? 'out of service' : 'free',
        DRVM: ({ tenant, drvm }) => (drvm === null ? '-' : `${tenant}/${drvm}`),
        TRAITS: ({ traits }) => traits.join(','),
      });
    });
  for (const [verb, reserved, done] of [
    ['enable', 0, 'is in service'],
    ['disable', 1, 'is out of service'],
  ] as const) {
    device
      .command(verb)
      .description(verb === 'enable' ? 'put a device into service' : 'take a device out of service')
      .argument('<device>', 'its id, or NODE/KEY')
      .action(async (reference: string) => {
        const view = await shell.api.patch('/devices/{device}', { device: reference, body: { reserved } });
        shell.result(view, () => `${view.node}/${view.key} ${done}\n`);
      });
  }
}

/** CPU in thousandths of a vCPU, as the ledger counts it: 500, 500m, or 0.5. */
function parseMilli(text: string): number {
  const unit = /^\d+$/.test(text) ? 'm' : undefined;
  return Math.round(parseCpu(text, { unit, allowsZero: true }) * 1000);
}

export function inventoryChange(words: readonly string[]): Record<string, Record<string, number>> {
  const change: Record<string, Record<string, number>> = {};
  for (const word of words) {
    const match = /^(cpu|memory|disk|network)\.(reserved|ratio|step)=(.+)$/.exec(word);
    if (!match) {
      throw usage(
        `"${word}" is not an inventory setting`,
        'Write cpu.reserved=500, memory.ratio=1.2 or disk.step=4.',
      );
    }
    const [, key, field, value] = match as unknown as [string, keyof typeof CLASSES, string, string];
    const { name, parse } = CLASSES[key];
    change[name] = { ...change[name], [field]: field === 'ratio' ? parseNumber(value) : parse(value) };
  }
  return change;
}

function renderInventory({ classes }: NodeInventoryView): string {
  return renderColumns(classes, {
    CLASS: 'class',
    TOTAL: 'total',
    RESERVED: 'reserved',
    RATIO: 'ratio',
    STEP: 'step',
    CAPACITY: 'capacity',
    ALLOCATED: 'given',
    FREE: 'free',
    GENERATION: 'generation',
  });
}

function renderRules(view: NodeRulesView): string {
  const facts = renderFacts([
    ['Node', view.node],
    ['Detected traits', view.found.join(', ')],
    ['Manual traits', view.set.join(', ')],
    ['Taints', view.taints.join(', ')],
    ['Site', view.site],
    ['Rack', view.rack],
    ['Burn-in', view.probation],
    ['Checked', view.check?.at],
    ['Health checked', view.health?.at],
  ]);
  if (view.check === null) return facts + renderHealth(view);
  const burnIn = renderColumns(view.check.items, {
    PART: 'name',
    PASSED: ({ passed }) => (passed ? 'yes' : 'NO'),
    FIGURES: ({ figures }) =>
      Object.entries(figures)
        .map(([key, value]) => `${key}=${value}`)
        .join(' ') || '-',
    DETAIL: 'detail',
  });
  return `${facts}\n${burnIn}${renderHealth(view)}`;
}

function renderHealth({ health }: NodeRulesView): string {
  if (!health?.items.length) return '';
  const parts = renderColumns(health.items, {
    HEALTH: 'name',
    PASSED: ({ passed }) => (passed ? 'yes' : 'NO'),
    DETAIL: ({ detail }) => detail || '-',
  });
  const spared = health.sparedBecause
    ? `\nThe node stays in service, because ${SPARED[health.sparedBecause]}.\n`
    : '';
  return `\n${parts}${spared}`;
}

function renderTopology({ sites }: TopologyView): string {
  const lines: string[] = [];
  for (const { site, racks } of sites) {
    lines.push(site ?? '(no site)');
    for (const { rack, nodes } of racks) {
      lines.push(`  ${rack ?? '(no rack)'}`);
      for (const { name, state, taints } of nodes)
        lines.push(`    ${name} ${state}${taints.length > 0 ? ` ${taints.join(' ')}` : ''}`);
    }
  }
  return lines.length === 0 ? 'no nodes\n' : `${lines.join('\n')}\n`;
}
