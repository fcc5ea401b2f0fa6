/** The nodes are the DRVM's slices. Each is listed in every partition that has it. */

import { defaultPartitionOf, type Partition, type QueueNode } from '@drvs/contracts';
import { isInPartition } from '@drvs/policy';
import { formatHosts, parseHosts } from '../jobs/commands/ranges.js';
import { formatInstant, formatShortDuration } from '../jobs/commands/times.js';
import { JobError } from '../jobs/job-error.js';
import { jobSlices, nodeNamesOf } from '../jobs/scheduling/capacity.js';
import { countGpuTypes, formatGpus } from '../jobs/scheduling/gpu-types.js';
import { queueNodesOf } from '../jobs/scheduling/node-rules.js';
import { DEFAULT_TIER, partitionNamed, partitionsOf, policyOf } from '../jobs/scheduling/partitions.js';
import { columnsOf, comparing, constantFields, type Field, linesOf } from './columns.js';
import { readWithVariables } from './input-variables.js';
import type { SlurmCommand, SlurmDeps } from './invocation.js';
import { JsonDocument, wantsJson } from './json-output.js';
import { countsOf, distinct, NO_NODE_NAME, nodeGroupsJson, reasonOf } from './node-groups.js';
import { OptionReader, parsed, parsePositive, SLURM_VERSION } from './options.js';
import { reservationTable, reservedNodesOf } from './reservation-listings.js';

const READER = new OptionReader(
  'sinfo [OPTION...]',
  'format|o= Format|O= noheader|h Node|N long|l summarize|s nodes|n= states|t= sort|S= partition|p= all|a exact|e local noconvert clusters|cluster|M= iterate|i= list-reasons|R dead|d responding|r reservation|T json?',
  { refused: 'yaml' },
);
const SHORT_STATES = {
  idle: 'idle',
  mixed: 'mix',
  allocated: 'alloc',
  reserved: 'resv',
  draining: 'drng',
  drained: 'drain',
  down: 'down',
  'n/a': 'n/a',
};

const minutesText = (minutes: number | undefined, absent: string): string =>
  minutes ? formatShortDuration(minutes * 60) : absent;

export interface NodeInfo {
  name: string;
  state: keyof typeof SHORT_STATES;
  cpus: number;
  takenCpus: number;
  memoryMiB: number;
  takenMiB: number;
  gpus: number;
  takenGpus: number;
  features: string[];
  gres: string;
  usedGres: string;
  cordon?: QueueNode['cordon'];
}

/** A node in one partition. */
type Member = NodeInfo & { partition: Partition };

/** Stands in for the nodes of a partition that has none. */
const NO_NODE: NodeInfo = {
  name: NO_NODE_NAME,
  state: 'n/a',
  cpus: 0,
  takenCpus: 0,
  memoryMiB: 0,
  takenMiB: 0,
  gpus: 0,
  takenGpus: 0,
  features: [],
  gres: '(null)',
  usedGres: '(null)',
};

/** With the times of the whole queue where those apply, and `isDefault` set. */
export function shownPartitionsOf(deps: SlurmDeps): Partition[] {
  const policy = policyOf(deps);
  const all = partitionsOf(policy);
  return all.map((partition) => {
    const maxMinutes = Math.min(
      ...[policy, partition].map((each) => each.maxMinutes ?? Number.POSITIVE_INFINITY),
    );
    const usual = partition.defaultMinutes ?? policy.defaultMinutes;
    return {
      ...partition,
      isDefault: partition === defaultPartitionOf(all),
      defaultMinutes: usual && Math.min(usual, maxMinutes),
      maxMinutes: Number.isFinite(maxMinutes) ? maxMinutes : undefined,
    };
  });
}

export const featuresTextOf = ({ features }: NodeInfo): string => features.join(',') || '(null)';

export function nodeInfos(deps: SlurmDeps): NodeInfo[] {
  const slices = jobSlices(deps);
  const reserved = reservedNodesOf(deps);
  const known = new Map(queueNodesOf(deps).map((node) => [node.name, node]));
  // A node with a reason stays listed after a drain has moved its slice away.
  const cordoned = known.values().flatMap(({ name, cordon }) => (cordon ? [name] : []));
  const tasks = Map.groupBy(deps.table.alive(), ({ index }): number | undefined => index);
  return [...new Set([...nodeNamesOf(deps), ...cordoned])]
    .map((name): NodeInfo => {
      const index = deps.peers.all().find(({ nodeName }) => nodeName === name)?.index;
      const slice = slices.find((each) => each.index === index);
      const { cpus = 0, memoryMiB = 0, gpuTypes = {} } = slice?.size ?? {};
      const held = (tasks.get(index) ?? []).flatMap(
        (task) => (task.state !== 'lost' && !task.record.container && task.record.reservation) || [],
      );
      const [takenCpus = 0, takenMiB = 0] = (['cpus', 'memoryMiB'] as const).map((key) =>
        held.reduce((sum, each) => sum + each[key], 0),
      );
      const idle = reserved.has(name) ? 'reserved' : 'idle';
      const open = takenCpus === 0 ? idle : takenCpus < cpus ? 'mixed' : 'allocated';
      const isDown = !slice && index !== undefined;
      const state = isDown ? 'down' : slice?.isOpen ? open : takenCpus > 0 ? 'draining' : 'drained';
      const used = countGpuTypes(
        deps.spec().linux,
        name,
        held.flatMap(({ gpus }) => gpus),
      );
      const unused = Object.fromEntries(Object.keys(gpuTypes).map((type) => [type, 0]));
      return {
        name,
        state,
        cpus,
        takenCpus: Math.min(cpus, takenCpus),
        memoryMiB,
        takenMiB,
        gpus: Object.values(gpuTypes).reduce((sum, count) => sum + count, 0),
        takenGpus: held.flatMap(({ gpus }) => gpus).length,
        features: known.get(name)?.features ?? [],
        cordon: ['idle', 'mixed', 'allocated', 'reserved'].includes(state)
          ? undefined
          : known.get(name)?.cordon,
        gres: formatGpus(gpuTypes) || '(null)',
        usedGres: formatGpus({ ...unused, ...used }) || '(null)',
      };
    })
    .sort((a, b) => a.name.localeCompare(b.name, 'en', { numeric: true }));
}

/** The host name of a task, which SLURMD_NODENAME has, stands for the node that it is on. */
export const nodesNamed = ({ table }: SlurmDeps, hosts: readonly string[]): string[] =>
  hosts.map((host) => table.find(Number(/^task-(\d+)$/.exec(host)?.[1]))?.record.node ?? host);

const SUMMARIES: readonly Field<Member[]>[] = [
  ['D', 'Nodes', 'NODES', (nodes) => distinct(nodes).length],
  ['N', 'NodeList', 'NODELIST', (nodes) => formatHosts(distinct(nodes).map(({ name }) => name))],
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
const PROPERTIES: readonly Field<Member[]>[] = [
  [
    'P',
    'Partition',
    'PARTITION',
    ([node]) => `${node!.partition.name}${node!.partition.isDefault ? '*' : ''}`,
  ],
  ['R', 'PartitionName', 'PARTITION', ([node]) => node!.partition.name],
  ['a', 'Available', 'AVAIL', ([node]) => (node!.partition.isClosed ? 'inact' : 'up')],
  ['s', 'Size', 'JOB_SIZE', ([node]) => `1-${node!.partition.maxNodes ?? 'infinite'}`.replace(/^1-1$/, '1')],
  ['l', 'Time', 'TIMELIMIT', ([node]) => minutesText(node!.partition.maxMinutes, 'infinite')],
  ['L', 'DefaultTime', 'DEFAULTTIME', ([node]) => minutesText(node!.partition.defaultMinutes, 'n/a')],
  ['f', 'Features', 'AVAIL_FEATURES', ([node]) => featuresTextOf(node!)],
  ['b', 'features_act', 'ACTIVE_FEATURES', ([node]) => featuresTextOf(node!)],
  ['p', 'PriorityTier', 'PRIO_TIER', ([node]) => node!.partition.priorityTier ?? DEFAULT_TIER],
  ['t', 'StateCompact', 'STATE', ([node]) => SHORT_STATES[node!.state]],
  ['T', 'StateLong', 'STATE', ([node]) => node!.state],
  ['n', 'NodeHost', 'HOSTNAMES', ([node]) => node!.name],
  ['c', 'CPUs', 'CPUS', ([node]) => node!.cpus],
  ['m', 'Memory', 'MEMORY', ([node]) => node!.memoryMiB],
  ['e', 'FreeMem', 'FREE_MEM', ([node]) => Math.max(0, node!.memoryMiB - node!.takenMiB)],
  ['G', 'Gres', 'GRES', ([node]) => node!.gres],
  ['', 'AllocMem', 'ALLOCMEM', ([node]) => node!.takenMiB],
  ['E', 'Reason', 'REASON', ([node]) => reasonOf(node!) ?? 'none'],
  ['u', 'User', 'USER', ([node]) => node!.cordon?.by ?? 'Unknown'],
  ['U', 'UserLong', 'USER', ([node]) => node!.cordon?.by ?? 'Unknown'],
  ['H', 'TimeStamp', 'TIMESTAMP', ([node]) => (node!.cordon ? formatInstant(node!.cordon.at) : 'Unknown')],
  ['o', 'NodeAddr', 'NODE_ADDR', ([node]) => node!.name],
  ['X', 'Sockets', 'SOCKETS', ([node]) => node!.cpus],
  ['z', 'SocketCoreThread', 'S:C:T', ([node]) => `${node!.cpus}:1:1`],
  ['', 'StateComplete', 'STATECOMPLETE', ([node]) => node!.state],
  ['', 'GresUsed', 'GRES_USED', ([node]) => node!.usedGres],
  ...constantFields<Member[]>(`d|Disk|TMP_DISK|0 g|Groups|GROUPS|all h|OverSubscribe|OVERSUBSCRIBE|NO
    r|Root|ROOT|no v|Version|VERSION|${SLURM_VERSION}
    w|Weight|WEIGHT|1 B|MaxCPUsPerNode|MAX_CPUS_PER_NODE|UNLIMITED I|PriorityJobFactor|PRIO_JOB_FACTOR|1
    M|PreemptMode|PREEMPT_MODE|OFF O|CPUsLoad|CPU_LOAD|N/A S|AllocNodes|ALLOCNODES|all V|Cluster|CLUSTER|N/A Y|Cores|CORES|1 Z|Threads|THREADS|1
    |Comment|COMMENT|(null) |Extra|EXTRA|(null) |Port|PORT|6818`),
];

export const sinfo: SlurmCommand = (deps, invocation) => {
  const { options } = readWithVariables(READER, invocation, 'sinfo');
  if (options.has('reservation') && options.has('json'))
    throw new JobError('--json with --reservation is not supported by DRVS');
  if (options.has('reservation'))
    return {
      lines: reservationTable(deps, !options.has('noheader')),
      repeatSeconds: parsed(options, 'iterate', parsePositive),
    };
  const [names, states] = [
    parsed(options, 'nodes', (text) => nodesNamed(deps, parseHosts(text))),
    options.get('states')?.toLowerCase().split(','),
  ];
  const wanted = options
    .get('partition')
    ?.split(',')
    .map((name) => partitionNamed(policyOf(deps), name)?.name);
  const partitions = shownPartitionsOf(deps).filter(({ name }) => wanted?.includes(name) ?? true);
  const infos = nodeInfos(deps);
  const members = partitions.flatMap((partition): Member[] => {
    const own = infos.filter((node) => isInPartition(partition, node));
    return (own.length > 0 || options.has('Node') ? own : [NO_NODE]).map((node) => ({ ...node, partition }));
  });
  if (options.has('Node')) members.sort((a, b) => a.name.localeCompare(b.name, 'en', { numeric: true }));
  const width = Math.max(9, ...partitions.map(({ name, isDefault }) => name.length + Number(isDefault)));
  const nodes = members.filter(
    ({ name, state }) =>
      (names?.includes(name) ?? true) &&
      (!options.has('list-reasons') || reasonOf({ state }) !== undefined) &&
      (!options.has('dead') || state === 'down') &&
      (!options.has('responding') || state !== 'down') &&
      (states?.some((each) => [state, SHORT_STATES[state]].includes(each)) ?? true),
  );
  const repeatSeconds = parsed(options, 'iterate', parsePositive);
  if (wantsJson(options)) {
    const { drvmName } = deps.spec();
    const groups = nodeGroupsJson(nodes, members, options.has('Node'));
    return { lines: new JsonDocument('sinfo', drvmName, invocation).end(groups), repeatSeconds };
  }
  const sizes = options.has('long') ? ' %.4c %.7m %.8G' : '';
  const byNode = `%${Math.max(8, ...nodes.map(({ name }) => name.length))}N %.6D %.${width}P %6t${sizes}`;
  const byState = `%${width}P %.5a %.10l ${options.has('summarize') ? '%.16F' : `%.6D %.6t${sizes}`} %N`;
  const byReason = options.has('long') ? '%20E %12U %19H %6t %N' : '%20E %9u %19H %N';
  const fields = [...SUMMARIES, ...PROPERTIES];
  const columns = columnsOf(
    fields,
    options,
    options.has('list-reasons') ? byReason : options.has('Node') ? byNode : byState,
  );
  const keyOf = (node: Member): string =>
    [
      options.has('Node') && node.name,
      ...columns.map(({ field }) => PROPERTIES.includes(field) && field[3]([node])),
    ].join();
  return {
    lines: linesOf(
      columns,
      [...Map.groupBy(nodes, keyOf).values()].sort(comparing(fields, options.get('sort') ?? '')),
      options,
    ),
    repeatSeconds,
  };
};
