import type { NodeView } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { nodeObject } from '../../cluster/nodes/node-objects.js';
import { NodesService } from '../../cluster/nodes/nodes.service.js';
import type { Node } from '../../cluster/nodes/nodes.types.js';
import type { Actor } from '../../platform/access/actor.js';
import { requirePermission } from '../../platform/access/permissions.js';
import { Database } from '../../platform/database/database.js';
import type { Amounts } from '../../platform/graphql/derived-types.js';
import { ClusterHistory } from './cluster-history.service.js';
import type { ClusterMap, NodePage } from './cluster-map.types.js';

const CLASSES = ['cpu', 'memoryMiB', 'diskGiB', 'networkMbps'] as const;
/** Names in the order of a person: node2 before node10. */
const { compare } = new Intl.Collator(undefined, { numeric: true });

export interface MapSearch {
  /** Of nodes, or of DRVMs on them. */
  words: string;
  /** So many of those found are passed over. */
  after: number;
  first: number;
}

/** The cluster as a map shows it: some of its nodes with what is on them, and the sums of all. */
@Injectable()
export class ClusterMaps {
  constructor(
    private readonly database: Database,
    private readonly nodes: NodesService,
    private readonly past: ClusterHistory,
  ) {}

  async map(actor: Actor, search: MapSearch): Promise<ClusterMap> {
    const [all, drvms] = await Promise.all([
      this.nodes.sums(actor),
      this.database.as(actor, (tx) => tx.drvm.count({ where: { slices: { some: {} } } })),
    ]);
    return { ...(await this.#pageAmong(actor, all, search)), ...totalsOf(all), drvms };
  }

  async page(actor: Actor, search: MapSearch): Promise<NodePage> {
    requirePermission(actor, 'node:read');
    const all = await this.database.as(actor, (tx) => tx.node.findMany({ select: { id: true, name: true } }));
    return this.#pageAmong(actor, all, search);
  }

  /** As it was, as far as it was measured. */
  async mapAt(actor: Actor, at: Date, search: MapSearch): Promise<ClusterMap> {
    const all = await this.past.at(actor, at);
    const wanted = wordsOf(search);
    const drvms = new Set(all.flatMap(({ slices }) => slices.map(({ drvmId }) => drvmId))).size;
    const page = pageOf(all, search, ({ slices }) => slices.some(({ drvm }) => drvm.includes(wanted)));
    return { ...page, ...totalsOf(all), drvms };
  }

  async #pageAmong(
    actor: Actor,
    all: readonly { id: string; name: string }[],
    search: MapSearch,
  ): Promise<NodePage> {
    const serving = await this.#nodesOfDrvms(actor, wordsOf(search));
    const page = pageOf(all, search, ({ id }) => serving.has(id));
    const ids = page.nodes.map(({ id }) => id);
    const shown = ids.length === 0 ? [] : await this.nodes.all(actor, nodeObject, ids);
    return { ...page, nodes: shown.sort((a, b) => compare(a.name, b.name)) };
  }

  /** The ids of the nodes that hold a DRVM with this in its name. */
  async #nodesOfDrvms(actor: Actor, wanted: string): Promise<Set<string>> {
    if (wanted === '') return new Set();
    const slices = await this.database.as(actor, (tx) =>
      tx.slice.findMany({
        where: { drvm: { name: { contains: wanted } } },
        select: { nodeId: true },
        distinct: ['nodeId'],
      }),
    );
    return new Set(slices.map(({ nodeId }) => nodeId));
  }
}

const wordsOf = ({ words }: MapSearch): string => words.trim().toLowerCase();

/** @param serves whether a node has a DRVM that is searched for */
function pageOf<N extends { name: string }>(
  all: readonly N[],
  search: MapSearch,
  serves: (node: N) => boolean,
): Omit<NodePage, 'nodes'> & { nodes: N[] } {
  const { after, first } = search;
  const wanted = wordsOf(search);
  const found = all
    .filter((node) => node.name.toLowerCase().includes(wanted) || serves(node))
    .sort((a, b) => compare(a.name, b.name));
  // A page that nothing is left on is the last one that has something.
  const begin = Math.min(after, Math.max(0, Math.floor((found.length - 1) / first) * first));
  return {
    all: all.length,
    found: found.length,
    after: begin,
    names: found.map(({ name }) => name),
    nodes: found.slice(begin, begin + first),
  };
}

function totalsOf(
  all: readonly (NodeView | Node)[],
): Pick<ClusterMap, 'up' | 'capacity' | 'allocated' | 'used'> {
  const up = all.filter(({ state }) => state === 'up');
  return {
    up: up.length,
    capacity: sumOf(up, 'capacity'),
    allocated: sumOf(up, 'allocated'),
    used: sumOf(up, 'used'),
  };
}

function sumOf(nodes: readonly (NodeView | Node)[], kind: 'capacity' | 'allocated' | 'used'): Amounts {
  const sum = { cpu: 0, memoryMiB: 0, diskGiB: 0, networkMbps: 0 };
  for (const node of nodes) for (const name of CLASSES) sum[name] += node[kind]?.[name] ?? 0;
  return sum;
}
