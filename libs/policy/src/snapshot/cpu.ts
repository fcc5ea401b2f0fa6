import type { CpuRule } from '@drvs/contracts';
import type { NodeRecord } from './cluster-snapshot.js';

/** Why a native task or a guest cannot move between two nodes; null if it can. Where a CPU is unknown, the agents decide. */
export const cpuObstacle = (
  from: NodeRecord | undefined,
  to: NodeRecord | undefined,
  rule: CpuRule | undefined,
): string | null => (rule && from?.cpu && to?.cpu ? (rule(from.cpu, to.cpu)?.toString() ?? null) : null);

/** By source node, the nodes that its tasks can move to. A cluster has few kinds of CPU, so each pair is compared once. */
export class CpuTargets {
  readonly #kindOf: string[];
  readonly #masks = new Map<string, Uint8Array>();

  constructor(
    private readonly nodes: readonly NodeRecord[],
    private readonly rule: CpuRule,
  ) {
    this.#kindOf = nodes.map(({ cpu }) => JSON.stringify(cpu ?? null));
  }

  from(source: number): Uint8Array {
    const known = this.#masks.get(this.#kindOf[source]);
    if (known) return known;
    const byKind = new Map<string, number>();
    const mask = Uint8Array.from(this.#kindOf, (kind, node) => {
      if (!byKind.has(kind))
        byKind.set(kind, cpuObstacle(this.nodes[source], this.nodes[node], this.rule) ? 0 : 1);
      return byKind.get(kind) as number;
    });
    this.#masks.set(this.#kindOf[source], mask);
    return mask;
  }
}
