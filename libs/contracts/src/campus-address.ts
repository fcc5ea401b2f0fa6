/** A DRVM's own address on the campus network. The slice of its primary holds it (docs/internals/addresses.md). */

import { z } from 'zod';

export const MAX_OPEN_PORTS = 64;
/** Inbound connections, and outbound ones. */
export const MAX_FLOWS_EACH_WAY = 8_192;
/** Connections of tasks to their own DRVM's address. */
export const MAX_HAIRPIN_FLOWS = 1_024;
/** All are handed over in one message. */
export const MAX_FLOWS = 2 * MAX_FLOWS_EACH_WAY + MAX_HAIRPIN_FLOWS;

const Port = z.int().min(1).max(65_535);

/** The clients that may connect. Without any, all may. */
export const AllowedSources = z
  .array(
    z
      .cidrv4('must be a range such as 10.1.0.0/16, or 10.1.2.3/32 for one host')
      .meta({ example: '10.1.0.0/16' }),
  )
  .max(32);

export const OpenPort = z.object({ port: Port, from: AllowedSources.default([]) });
export type OpenPort = z.infer<typeof OpenPort>;

export const CampusAddress = z.object({
  address: z.ipv4(),
  /** Of the Ethernet segment. */
  prefixLength: z.int().min(1).max(30),
  router: z.ipv4(),
  /** For TCP and UDP. */
  ports: z.array(OpenPort).max(MAX_OPEN_PORTS),
});
export type CampusAddress = z.infer<typeof CampusAddress>;

export const ipv4ToNumber = (address: string): number =>
  address.split('.').reduce((sum, part) => sum * 256 + Number(part), 0);
export const numberToIpv4 = (value: number): string =>
  [24, 16, 8, 0].map((shift) => (value >>> shift) & 255).join('.');

export const isSameNetwork = (a: string, b: string, prefixLength: number): boolean =>
  prefixLength === 0 || ipv4ToNumber(a) >>> (32 - prefixLength) === ipv4ToNumber(b) >>> (32 - prefixLength);

const Endpoint = z.tuple([z.ipv4(), z.int().min(0).max(65_535)]);

/** An entry of the holder's connection tracking. */
export const Flow = z.object({
  /** `udp`, or the state of a TCP connection. */
  state: z.enum(['udp', 'SYN_SENT', 'SYN_RECV', 'ESTABLISHED', 'FIN_WAIT', 'CLOSE_WAIT', 'LAST_ACK']),
  seconds: z
    .int()
    .min(1)
    .max(2 ** 30),
  isInbound: z.boolean(),
  task: Endpoint,
  peer: Endpoint,
  /** At the DRVM's address. */
  port: z.int().min(0).max(65_535),
  /** When the peer is a task of the same DRVM: the port at the DRVM's address that the server sees it at. */
  hairpinPort: z.int().min(0).max(65_535).optional(),
});
export type Flow = z.infer<typeof Flow>;
export const Flows = z.array(Flow).max(MAX_FLOWS);

/** By the slot of the task or guest that serves the port. */
export const PortServers = z
  .array(z.object({ port: Port, slot: z.int().min(0).max(65_535) }))
  .max(MAX_OPEN_PORTS);
export type PortServers = z.infer<typeof PortServers>;

export const AddressRoute = z.object({
  /** The slice that holds the address, or is about to. Any other slice withdraws it. */
  holder: z.int().min(0).nullable(),
  servers: PortServers.default([]),
  /** The holder takes the address, with these connections. With `probes`, only if no other host responds to it. */
  take: z.object({ flows: Flows, probes: z.boolean() }).optional(),
});
export type AddressRoute = z.infer<typeof AddressRoute>;

/** What a supervisor asks of its agent. */
export const AddressServices = {
  'address.route': { params: AddressRoute, result: z.object({ isHeld: z.boolean() }) },
  /** Those that the slice had when it withdrew the address. */
  'address.listFlows': { params: z.object({}), result: Flows },
  /** The tasks of this slice that listen on these ports. */
  'address.findServers': {
    params: z.object({ ports: z.array(Port).max(MAX_OPEN_PORTS) }),
    result: PortServers,
  },
} as const;
