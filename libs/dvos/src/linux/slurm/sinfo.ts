/** The nodes are the DRVM's slices, in one partition. */
import { jobSlices } from '../jobs/capacity.js';
import { PARTITION } from '../jobs/job-environment.js';
import { formatHosts, parseHosts } from '../jobs/ranges.js';
import { columnsOf, comparing, type Field, linesOf } from './columns.js';
import type { SlurmCommand, SlurmDeps } from './invocation.js';
import { OptionReader, parsed } from './options.js';

const READER = new OptionReader(
  'sinfo [OPTION...]',
  'format|o= Format|O= noheader|h Node|N long|l summarize|s nodes|n= states|t= sort|S= partition|p= all|a exact|e local noconvert clusters|cluster|M=',
  { refused: 'iterate|i= json yaml list-reasons|R reservation|T dead|d responding|r' },
);
const SHORT_STATES = {
  idle: 'idle',
  mixed: 'mix',
  allocated: 'alloc',
  draining: 'drng',
  drained: 'drain',
  down: 'down',
};

export interface NodeInfo {
  name: string;
  state: keyof typeof SHORT_STATES;
  cpus: number;
  takenCpus: number;
  memoryMiB: number;
  takenMiB: number;
  gpus: number;
}

export function nodeInfos(deps: SlurmDeps): NodeInfo[] {
  const slices = jobSlices(deps);
  return deps.peers
    .all()
    .map(({ index, nodeName: name }): NodeInfo => {
      const slice = slices.find((each) => each.index === index);
      const { cpus = 0, memoryMiB = 0, gpus = 0 } = slice?.size ?? {};
      const held = deps.table
        .alive()
        .flatMap((task) => (task.index === index && task.state !== 'lost' && task.record.reservation) || []);
      const [takenCpus = 0, takenMiB = 0] = (['cpus', 'memoryMiB'] as const).map((key) =>
        held.reduce((sum, each) => sum + each[key], 0),
      );
      const open = takenCpus === 0 ? 'idle' : takenCpus < cpus ? 'mixed' : 'allocated';
      const state = !slice ? 'down' : slice.isOpen ? open : takenCpus > 0 ? 'draining' : 'drained';
      return { name, state, cpus, takenCpus: Math.min(cpus, takenCpus), memoryMiB, takenMiB, gpus };
    })
    .sort((a, b) => a.name.localeCompare(b.name, 'en', { numeric: true }));
}

export const gresOf = ({ gpus }: NodeInfo): string => (gpus > 0 ? `gpu:${gpus}` : '(null)');

/** Allocated, idle, other, total. */
function countsOf(nodes: NodeInfo[], size: (node: NodeInfo) => number): number[] {
  const sum = (of: (node: NodeInfo) => number): number => nodes.reduce((all, node) => all + of(node), 0);
  const taken = (node: NodeInfo): number => Math.min(size(node), node.takenCpus);
  const idle = sum((node) => (['idle', 'mixed'].includes(node.state) ? size(node) - taken(node) : 0));
  return [sum(taken), idle, sum(size) - sum(taken) - idle, sum(size)];
}

const SUMMARIES: readonly Field<NodeInfo[]>[] = [
  ['D', 'Nodes', 'NODES', (nodes) => nodes.length],
  ['N', 'NodeList', 'NODELIST', (nodes) => formatHosts(nodes.map(({ name }) => name))],
  ['C', 'CPUsState', 'CPUS(A/I/O/T)', (nodes) => countsOf(nodes, ({ cpus }) => cpus).join('/')],
  ['F', 'NodeAIOT', 'NODES(A/I/O/T)', (nodes) => countsOf(nodes, () => 1).join('/')],
  [
    'A',
    'NodeAI',
    'NODES(A/I)',
    (nodes) =>
      countsOf(nodes, () => 1)
        .slice(0, 2)
        .join('/'),
  ],
];
/** Nodes that agree in these share a line. */
const PROPERTIES: readonly Field<NodeInfo[]>[] = [
  ['P', 'Partition', 'PARTITION', () => `${PARTITION}*`],
  ['R', 'PartitionName', 'PARTITION', () => PARTITION],
  ['a', 'Available', 'AVAIL', () => 'up'],
  ['l', 'Time', 'TIMELIMIT', () => 'infinite'],
  ['L', 'DefaultTime', 'DEFAULTTIME', () => 'n/a'],
  ['f', 'Features', 'AVAIL_FEATURES', () => '(null)'],
  ['t', 'StateCompact', 'STATE', ([node]) => SHORT_STATES[node!.state]],
  ['T', 'StateLong', 'STATE', ([node]) => node!.state],
  ['n', 'NodeHost', 'HOSTNAMES', ([node]) => node!.name],
  ['c', 'CPUs', 'CPUS', ([node]) => node!.cpus],
  ['m', 'Memory', 'MEMORY', ([node]) => node!.memoryMiB],
  ['e', 'FreeMem', 'FREE_MEM', ([node]) => Math.max(0, node!.memoryMiB - node!.takenMiB)],
  ['G', 'Gres', 'GRES', ([node]) => gresOf(node!)],
  ['', 'AllocMem', 'ALLOCMEM', ([node]) => node!.takenMiB],
];

export const sinfo: SlurmCommand = (deps, { args }) => {
  const { options } = READER.read(args);
  const [names, states] = [
    parsed(options, 'nodes', parseHosts),
    options.get('states')?.toLowerCase().split(','),
  ];
  const nodes = nodeInfos(deps).filter(
    ({ name, state }) =>
      (names?.includes(name) ?? true) &&
      (states?.some((each) => [state, SHORT_STATES[state]].includes(each)) ?? true),
  );
  const sizes = options.has('long') ? ' %.4c %.7m %.8G' : '';
  const byNode = `%${Math.max(8, ...nodes.map(({ name }) => name.length))}N %.6D %.9P %6t${sizes}`;
  const byState = `%9P %.5a %.10l ${options.has('summarize') ? '%.16F' : `%.6D %.6t${sizes}`} %N`;
  const fields = [...SUMMARIES, ...PROPERTIES];
  const columns = columnsOf(fields, options, options.has('Node') ? byNode : byState);
  const keyOf = (node: NodeInfo): string =>
    options.has('Node')
      ? node.name
      : columns.map(({ field }) => PROPERTIES.includes(field) && field[3]([node])).join();
  return {
    lines: linesOf(
      columns,
      [...Map.groupBy(nodes, keyOf).values()].sort(comparing(fields, options.get('sort') ?? '')),
      options,
    ),
  };
};
