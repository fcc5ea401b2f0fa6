/** The groups of nodes that `sinfo` prints: their counts, and their JSON. */

import type { Partition } from '@drvs/contracts';
import { formatHosts } from '../jobs/commands/ranges.js';
import { DEFAULT_TIER } from '../jobs/scheduling/partitions.js';
import { limitMinutes, optionalNumber } from './json-output.js';

/** What is summed up of a node. */
interface Node {
  name: string;
  state: string;
  cpus: number;
  takenCpus: number;
  memoryMiB: number;
  takenMiB: number;
  features: string[];
  gres: string;
  usedGres: string;
  cordon?: { reason: string };
}

type Member = Node & { partition: Partition };

/** Of the stand-in for the nodes of a partition that has none. */
export const NO_NODE_NAME = '';

const REASONS: Partial<Record<string, string>> = {
  draining: 'Maintenance',
  drained: 'Maintenance',
  down: 'Not responding',
};

/** Undefined for a node in service. */
export const reasonOf = ({ state, cordon }: Pick<Node, 'state' | 'cordon'>): string | undefined =>
  cordon?.reason ?? REASONS[state];

/** A line without a column of partitions may have a node several times. */
export const distinct = (members: Node[]): Node[] =>
  [...new Map(members.map((node) => [node.name, node])).values()].filter(({ name }) => name !== NO_NODE_NAME);

/** Allocated, idle, other, total. */
export function countsOf(members: Node[], size: (node: Node) => number): number[] {
  const nodes = distinct(members);
  const sum = (of: (node: Node) => number): number => nodes.reduce((all, node) => all + of(node), 0);
  const taken = (node: Node): number => Math.min(size(node), node.takenCpus);
  const idle = sum((node) => (['idle', 'mixed'].includes(node.state) ? size(node) - taken(node) : 0));
  return [sum(taken), idle, sum(size) - sum(taken) - idle, sum(size)];
}

/** Slurm's base state and flags, for the states that are not just the base state in upper case. */
const STATE_FLAGS: Partial<Record<string, string[]>> = {
  draining: ['ALLOCATED', 'DRAIN'],
  drained: ['IDLE', 'DRAIN'],
  reserved: ['IDLE', 'RESERVED'],
  down: ['DOWN', 'NOT_RESPONDING'],
  'n/a': ['UNKNOWN'],
};

/** @param shown the nodes that pass the filters. @param all the nodes of the shown partitions */
export function nodeGroupsJson(shown: Member[], all: Member[], isByNode: boolean): object[] {
  const keyOf = ({
    partition,
    name,
    state,
    cpus,
    memoryMiB,
    features,
    gres,
    usedGres,
    cordon,
  }: Member): string =>
    JSON.stringify([
      partition.name,
      isByNode && name,
      state,
      cpus,
      memoryMiB,
      features,
      gres,
      usedGres,
      cordon?.reason,
    ]);
  const partitions = new Map(
    Map.groupBy(all, ({ partition }) => partition)
      .entries()
      .map(([partition, nodes]) => [partition, partitionJson(partition, nodes)]),
  );
  return [...Map.groupBy(shown, keyOf).values()].map((group) => ({
    ...groupJson(group),
    partition: partitions.get(group[0]!.partition),
  }));
}

function groupJson(group: Member[]): object {
  const { state, cpus, memoryMiB, features, gres, usedGres } = group[0]!;
  const names = distinct(group).map(({ name }) => name);
  const counts = (size: (node: Node) => number): object => {
    const [allocated, idle, other, total] = countsOf(group, size);
    return { allocated, idle, other, total };
  };
  const free = group.map(({ takenMiB }) => Math.max(0, memoryMiB - takenMiB));
  return {
    node: { state: STATE_FLAGS[state] ?? [state.toUpperCase()] },
    nodes: { ...counts(() => 1), nodes: names, hostnames: names, addresses: names },
    cpus: { ...counts((node) => node.cpus), minimum: cpus, maximum: cpus },
    memory: {
      minimum: memoryMiB,
      maximum: memoryMiB,
      allocated: group.reduce((sum, { takenMiB }) => sum + takenMiB, 0),
      free: { minimum: optionalNumber(Math.min(...free)), maximum: optionalNumber(Math.max(...free)) },
    },
    features: { total: features.join(','), active: features.join(',') },
    gres: { total: gres.replace('(null)', ''), used: usedGres.replace('(null)', '') },
    reason: { description: reasonOf(group[0]!) ?? '' },
  };
}

function partitionJson(partition: Partition, members: Member[]): object {
  const nodes = distinct(members);
  return {
    name: partition.name,
    flags: partition.isDefault ? ['DEFAULT'] : [],
    partition: { state: [partition.isClosed ? 'INACTIVE' : 'UP'] },
    nodes: { configured: formatHosts(nodes.map(({ name }) => name)), total: nodes.length },
    cpus: { total: nodes.reduce((sum, { cpus }) => sum + cpus, 0) },
    accounts: { allowed: partition.projects?.join(',') ?? '' },
    defaults: { time: optionalNumber(partition.defaultMinutes) },
    maximums: {
      nodes: optionalNumber(partition.maxNodes ?? Number.POSITIVE_INFINITY),
      time: limitMinutes(partition.maxMinutes && partition.maxMinutes * 60),
    },
    priority: { tier: partition.priorityTier ?? DEFAULT_TIER },
  };
}
