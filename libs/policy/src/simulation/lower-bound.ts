import { capacityOf } from '../snapshot/amounts.js';
import type { NodeRecord } from '../snapshot/cluster-snapshot.js';

/** Nodes with the same capacity, power model and power control. */
interface NodeKind {
  count: number;
  cpus: number;
  offWatts: number;
  /** What an idle node draws above `offWatts`. */
  onWatts: number;
  wattsPerBusyCpu: number;
  canPowerOff: boolean;
}

/**
 * The least power with which these nodes can deliver `busyCpus` while `guaranteedCpus` stay reserved on nodes that are
 * on. It is the optimum of a linear program in which a node may be on by any fraction x and do any work w:
 *
 *     minimize    Σ offWatts + onWatts·x + wattsPerBusyCpu·w
 *     subject to  Σ w ≥ busyCpus,   Σ cpus·x ≥ guaranteedCpus,   0 ≤ w ≤ cpus·x,   x ≤ 1 (= 1 without power control)
 *
 * Every real placement satisfies these constraints, so none draws less. The program is solved through its Lagrangian
 * dual, which is a lower bound at any prices and is greatest at one of its corners. Failed nodes draw and do nothing.
 */
export function minWatts(nodes: Iterable<NodeRecord>, busyCpus: number, guaranteedCpus: number): number {
  const kinds = kindsOf(nodes);
  let watts = 0;
  for (const [workPrice, roomPrice] of cornersOf(kinds)) {
    let dual = workPrice * busyCpus + roomPrice * guaranteedCpus;
    for (const { count, cpus, offWatts, onWatts, wattsPerBusyCpu, canPowerOff } of kinds) {
      const netWatts = onWatts - cpus * (roomPrice + Math.max(0, workPrice - wattsPerBusyCpu));
      dual += count * (offWatts + (canPowerOff ? Math.min(0, netWatts) : netWatts));
    }
    watts = Math.max(watts, dual);
  }
  return watts;
}

function kindsOf(nodes: Iterable<NodeRecord>): NodeKind[] {
  const kinds: NodeKind[] = [];
  for (const node of nodes) {
    if (node.state === 'down') continue;
    const { idleWatts, fullWatts, offWatts, isControlled: canPowerOff } = node.power;
    const cpus = capacityOf(node).cpuMilli / 1000;
    const onWatts = idleWatts - offWatts;
    const wattsPerBusyCpu = (fullWatts - idleWatts) / cpus;
    const same = kinds.find(
      (kind) =>
        kind.cpus === cpus &&
        kind.offWatts === offWatts &&
        kind.onWatts === onWatts &&
        kind.wattsPerBusyCpu === wattsPerBusyCpu &&
        kind.canPowerOff === canPowerOff,
    );
    if (same) same.count++;
    else kinds.push({ count: 1, cpus, offWatts, onWatts, wattsPerBusyCpu, canPowerOff });
  }
  return kinds;
}

/**
 * Pairs of prices, in watts per busy and per reserved vCPU, at which two edges of the dual meet. An edge is where a kind
 * of node becomes worth loading, worth powering on for its room alone, or worth powering on and loading.
 */
function cornersOf(kinds: readonly NodeKind[]): [number, number][] {
  const workPrices = [0, ...kinds.map(({ wattsPerBusyCpu }) => wattsPerBusyCpu)];
  const roomPrices = [0, ...kinds.map(({ onWatts, cpus }) => onWatts / cpus)];
  const corners = workPrices.flatMap((work) => roomPrices.map((room): [number, number] => [work, room]));
  for (const { onWatts, cpus, wattsPerBusyCpu } of kinds) {
    const sum = onWatts / cpus + wattsPerBusyCpu;
    for (const work of workPrices) corners.push([work, sum - work]);
    for (const room of roomPrices) corners.push([sum - room, room]);
  }
  return corners.filter(([work, room]) => work >= 0 && room >= 0);
}
