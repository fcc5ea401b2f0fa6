import { isIPv4 } from 'node:net';
import { isDeepStrictEqual } from 'node:util';
import { NodeInventory } from '@drvs/contracts';

/** Leaves out what comes and goes with the work on a node: the loop device of a job's scratch, a veth, a temporary IPv6 address. */
function lastingFactsOf(stored: unknown): object | undefined {
  const inventory = NodeInventory.safeParse(stored).data;
  if (inventory === undefined) return undefined;
  const { interfaces, devices, ...facts } = inventory;
  return {
    ...facts,
    // These decide which campus addresses the node can hold.
    addresses: interfaces.flatMap(({ addresses }) => addresses.filter((cidr) => isIPv4(cidr.split('/')[0]!))),
    devices: devices.filter(({ traits }) => !traits.includes('virtual')),
  };
}

/** Whether plans and edits that were made with one inventory, as JSON, still hold with the other. */
export function hasSameLastingFacts(before: unknown, after: unknown): boolean {
  const facts = lastingFactsOf(before);
  return facts !== undefined && isDeepStrictEqual(facts, lastingFactsOf(after));
}
