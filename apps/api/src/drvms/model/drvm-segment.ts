/** Any slice of a DRVM may come to hold its address, so planners keep all of them on the address's segment. */
import { isIPv4 } from 'node:net';
import { ipv4ToNumber, isSameNetwork, NodeInventory, numberToIpv4 } from '@drvs/contracts';
import type { Drvm, Node } from '../../gen/client.js';
import { addressOf } from './drvm-address.js';

const Interfaces = NodeInventory.pick({ interfaces: true });

export interface Segment {
  /** The network, such as `10.1.2.0/24`. */
  readonly name: string;
  includes(node: Pick<Node, 'inventory'>): boolean;
}

export function segmentOf(drvm: Pick<Drvm, 'address' | 'addressSettings'>): Segment | undefined {
  const campus = addressOf(drvm);
  if (campus === undefined) return undefined;
  const { address, prefixLength } = campus;
  const number = ipv4ToNumber(address);
  return {
    name: `${numberToIpv4(number - (number % 2 ** (32 - prefixLength)))}/${prefixLength}`,
    includes: ({ inventory }) =>
      (Interfaces.safeParse(inventory).data?.interfaces ?? [])
        .flatMap(({ addresses }) => addresses.map((cidr) => cidr.split('/')[0]!))
        .some((own) => isIPv4(own) && isSameNetwork(own, address, prefixLength)),
  };
}
