import type { NodeView } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { nodeObject } from '../../cluster/nodes/node-objects.js';
import { NodesService } from '../../cluster/nodes/nodes.service.js';
import type { Node } from '../../cluster/nodes/nodes.types.js';
import type { Actor } from '../../platform/access/actor.js';
import { Database } from '../../platform/database/database.js';
import type { Amounts } from '../../platform/graphql/derived-types.js';
import { ClusterHistory } from './cluster-history.service.js';
import type { ClusterMap } from './cluster-map.types.js';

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
    const [all, { drvms, serving }] = await Promise.all([
      this.nodes.sums(actor),
      this.#drvms(actor, wordsOf(search)),
    ]);
    const map = mapOf(all, search, ({ id }) => serving.has(id));
    const ids = map.nodes.map(({ id }) => id);
    const shown = ids.length === 0 ? [] : await this.nodes.all(actor, nodeObject, ids);
    return { ...map, drvms, nodes: shown.sort((a, b) => compare(a.name, b.name)) };
  }

  /** As it was, as far as it was measured. */
  async mapAt(actor: Actor, at: Date, search: MapSearch): Promise<ClusterMap> {
    const all = await this.past.at(actor, at);
    const wanted = wordsOf(search);
    const drvms = new Set(all.flatMap(({ slices }) => slices.map(({ drvmId }) => drvmId))).size;
    return { ...mapOf(all, search, ({ slices }) => slices.some(({ drvm }) => drvm.includes(wanted))), drvms };
  }

  /** How many there are on nodes, and on which nodes those of this name are. */
  #drvms(actor: Actor, wanted: string): Promise<{ drvms: number; serving: Set<string> }> {
    return this.database.as(actor, async (tx) => {
      const drvms = await tx.drvm.count({ where: { slices: { some: {} } } });
      if (wanted === '') return { drvms, serving: new Set() };
      const slices = await tx.slice.findMany({
        where: { drvm: { name: { contains: wanted } } },
        select: { nodeId: true },
        distinct: ['nodeId'],
      });
      return { drvms, serving: new Set(slices.map(({ nodeId }) => nodeId)) };
    });
  }
}

const wordsOf = ({ words }: MapSearch): string => words.trim().toLowerCase();

/** @param serves whether a node has a DRVM that is searched for */
function mapOf<N extends NodeView | Node>(
  all: readonly N[],
  search: MapSearch,
  serves: (node: N) => boolean,
) {
  const { after, first } = search;
  const wanted = wordsOf(search);
  const found = all
    .filter((node) => node.name.toLowerCase().includes(wanted) || serves(node))
    .sort((a, b) => compare(a.name, b.name));
  // A page that nothing is left on is the last one that has something.
  const begin = Math.min(after, Math.max(0, Math.floor((found.length - 1) / first) * first));
  const up = all.filter(({ state }) => state === 'up');
  return {
    all: all.length,
    up: up.length,
    found: found.length,
    after: begin,
    names: found.map(({ name }) => name),
    capacity: sumOf(up, 'capacity'),
    allocated: sumOf(up, 'allocated'),
    used: sumOf(up, 'used'),
    nodes: found.slice(begin, begin + first),
  };
}

function sumOf(nodes: readonly (NodeView | Node)[], kind: 'capacity' | 'allocated' | 'used'): Amounts {
  const sum = { cpu: 0, memoryMiB: 0, diskGiB: 0, networkMbps: 0 };
  for (const node of nodes) for (const name of CLASSES) sum[name] += node[kind]?.[name] ?? 0;
  return sum;
}
