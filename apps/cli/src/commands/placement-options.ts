import type { RouteBody } from '@drvs/client';
import { parseCpu, parseDiskGiB, parseMemoryMiB, parseNetworkMbps, parseWholeNumber } from '@drvs/input';
import { type Command, Option } from 'commander';
import { usage } from '../failure.js';
import { parseAmounts } from '../quantities.js';
import { type Shell } from '../shell.js';
import { addGuestOptions, type GuestOptions, guestSettings } from './guest-options.js';

export type Placement = Partial<RouteBody<'post', '/allocation-explanations'>>;

/** What a DRVM is to be and where, as it is said on the command line. */
export interface PlacementOptions extends GuestOptions {
  tenant?: string;
  dvos?: Placement['dvos'];
  cpu?: number;
  memory?: number;
  disk?: number;
  network?: number;
  nodes?: number | string[];
  exclusive?: boolean;
  onDemand?: boolean;
  replicas?: number;
  guests?: number;
  replicate?: boolean;
  policy?: Placement['policy'];
  maxCpu?: number;
  ceiling?: string;
  require?: string[];
  forbid?: string[];
  tolerate?: string[];
  spread?: Placement['spreadOver'];
  affinity?: string[];
  antiAffinity?: string[];
  device?: { type: string; count: number; traits: string[] }[];
}

const words = (text: string, before: string[] = []): string[] => [
  ...before,
  ...text
    .split(',')
    .map((word) => word.trim())
    .filter((word) => word !== ''),
];

export function addPlacementOptions(command: Command, shell: Shell): Command {
  command
    .option('--tenant <department>', 'the department (default: your own, if you have one)')
    .option('--dvos <kind>', 'the operating system: linux, vm, mol or batch (default: as in `drvs site`)')
    .option('--cpu <cpus>', 'total vCPUs, such as 2, 0.5 or 500m', (text) => parseCpu(text))
    .option('--memory <size>', 'total memory, such as 512Mi or 4Gi', (text) => parseMemoryMiB(text))
    .option('--disk <size>', 'total disk, such as 4Gi (default: 1Gi per node)', (text) => parseDiskGiB(text))
    .option('--network <bandwidth>', 'total bandwidth in Mbit/s, such as 100 or 1G', (text) =>
      parseNetworkMbps(text),
    )
    .option('--nodes <nodes>', 'number of nodes (2), or their names (node1,node2)', parseNodes)
    .option('--exclusive', 'do not share its nodes with other DRVMs')
    .option(
      '--on-demand',
      'create it stopped; it starts when used, and holds CPU and memory only while it runs',
    )
    .option(
      '--replicas <nodes>',
      'replicate the primary on this many nodes to survive the loss of any one (needs 3 nodes)',
      parseReplicas,
    )
    .option(
      '--guests <count>',
      'with --dvos vm: how many guests share its slices (default: 1)',
      parseWholeNumber,
    );
  return addGuestOptions(command, shell)
    .option('--replicate', 'replicate the programs that are run in it by default (needs --replicas)')
    .addOption(new Option('--policy <policy>', 'placement policy').choices(['spread', 'pack']))
    .option('--max-cpu <cpus>', 'total vCPUs it may reach by borrowing', (text) => parseCpu(text))
    .option('--ceiling <amounts>', 'totals it may reach by borrowing, such as cpu=4,memory=8Gi')
    .option('--require <traits>', 'traits that its nodes must have: ssd,arch=x64', words)
    .option('--forbid <traits>', 'traits that its nodes must not have', words)
    .option('--tolerate <taints>', 'taints to tolerate: key, key=value or *', words)
    .addOption(
      new Option('--spread <domain>', 'place at most one slice in each failure domain of this type').choices([
        'node',
        'rack',
        'site',
      ]),
    )
    .option('--affinity <drvm>', 'place it only on nodes that host this DRVM', words)
    .option('--anti-affinity <drvm>', 'never place it on a node that hosts this DRVM', words)
    .option('--device <need>', 'devices to attach, such as type=gpu,count=1,trait=large', parseDevice);
}

/** The body of a request; what was not said is left out. */
export function placementBody(options: PlacementOptions): Placement {
  return {
    tenant: options.tenant,
    dvos: options.dvos,
    cpu: options.cpu,
    memoryMiB: options.memory,
    diskGiB: options.disk,
    networkMbps: options.network,
    nodes: options.nodes,
    exclusive: options.exclusive,
    onDemand: options.onDemand,
    replicas: options.replicas,
    guests: options.guests,
    ...guestSettings(options),
    replicate: options.replicate,
    policy: options.policy,
    ceiling: ceilingOf(options),
    require: options.require,
    forbid: options.forbid,
    tolerate: options.tolerate,
    spreadOver: options.spread,
    affinity: options.affinity,
    antiAffinity: options.antiAffinity,
    devices: options.device,
  };
}

function ceilingOf({ ceiling, maxCpu }: PlacementOptions): Placement['ceiling'] {
  if (ceiling === undefined) return maxCpu === undefined ? undefined : { cpu: maxCpu };
  const amounts = parseAmounts(ceiling.split(/,(?!\d)/));
  return maxCpu === undefined ? amounts : { ...amounts, cpu: maxCpu };
}

/** Disk that was not said: a little on each node. */
export function defaultDisk({ disk, nodes, replicas = 1, guests }: Omit<PlacementOptions, 'dvos'>): number {
  if (guests !== undefined) return disk ?? guests;
  return (
    disk ?? (Array.isArray(nodes) ? nodes.length : (nodes ?? (replicas > 1 ? Math.max(replicas, 3) : 1)))
  );
}

export function parseNodes(text: string): number | string[] {
  if (/^\d+$/.test(text)) {
    const count = Number(text);
    if (count < 1) throw usage('a DRVM needs at least one node');
    return count;
  }
  const names = text.split(',').map((name) => name.trim());
  if (names.some((name) => name === '') || new Set(names).size !== names.length) {
    throw usage(
      `"${text}" is not a valid node list`,
      'Give a count (2) or distinct node names (node1,node2).',
    );
  }
  return names;
}

function parseReplicas(text: string): number {
  if (/^[1-5]$/.test(text)) return Number(text);
  throw usage(`"${text}" is not a valid replica count`, 'Write 1 to 5.');
}

type DeviceNeed = { type: string; count: number; traits: string[] };

export function parseDevice(text: string, before: DeviceNeed[] = []): DeviceNeed[] {
  const need: DeviceNeed = { type: '', count: 1, traits: [] };
  for (const word of text.split(',')) {
    const at = word.indexOf('=');
    const [key, value] = [word.slice(0, Math.max(at, 0)), word.slice(at + 1)];
    if (key === 'type') need.type = value;
    else if (key === 'count' && /^\d+$/.test(value)) need.count = Number(value);
    else if (key === 'trait') need.traits.push(value);
    else throw usage(`"${word}" is not a device property`, 'Write type=gpu,count=1,trait=large.');
  }
  if (need.type === '') throw usage(`"${text}" has no device type`, 'Write type=gpu,count=1.');
  return [...before, need];
}
