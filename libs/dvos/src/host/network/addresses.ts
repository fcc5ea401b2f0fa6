/** Devices and addresses inside a slice's network namespace. None of them is visible on the host. */
import { taskAddress } from '@drvs/contracts';

export const TUNNEL = 'tunnel';
export const BRIDGE = 'wire';
export const ENCRYPTED = 'encrypted';
export const UPLINK = 'uplink';
export const CAMPUS = 'campus';

/** Fixed, because a connection keeps its segment size when it moves. With VXLAN's header it fits any link of 1280 bytes. */
export const TASK_MTU = 1210;
/** Every task's default route, on every node. */
export const ROUTER_ADDRESS = '198.18.0.1';
/** As guests see it, on every node. */
export const ROUTER_MAC = '02:00:00:02:00:00';
/** The next hop that stands for all peers. */
export const FLOOD_ADDRESS = '198.19.255.255';
/** slirp4netns takes the addresses 2 and 3 of its network. */
export const UPLINK_NETWORK = '198.19.0.0/24';
export const UPLINK_ADDRESS = '198.19.0.100';
export const UPLINK_GATEWAY = '198.19.0.2';
export const DNS_ADDRESS = '198.19.0.3';

/** Marks the packets of an outbound connection that was opened on another node, and names their routing table. */
export const MOVED_MARK = 1;

const hex = (byte: number): string => byte.toString(16).padStart(2, '0');

export const taskDevice = (slot: number): string => `task${slot}`;
export const taskMac = (slot: number): string => `02:00:00:00:${hex(slot >> 8)}:${hex(slot & 255)}`;
export const taskRoute = (slot: number): string => `${taskAddress(slot)}/32`;

export const sliceAddress = (index: number): string => `198.19.${1 + (index >> 8)}.${index & 255}`;
export const sliceMac = (index: number): string => `02:00:00:01:${hex(index >> 8)}:${hex(index & 255)}`;

export const ENCRYPTED_NETWORK = '198.19.128.0/22';
export const ENCRYPTED_VXLAN_PORT = 4789;
export const encryptedAddress = (index: number): string => `198.19.${128 + (index >> 8)}.${index & 255}`;

/** One end of the tunnel. */
export interface Endpoint {
  index: number;
  address: string;
  port: number;
  /** Its node's public WireGuard key. */
  key?: string;
}

/** A vm slice connects to its guests from here. No slice has a route to it, so the responses are flooded. */
export const RELAY_NETWORK = '198.18.128.0/22';
export const relayAddress = (index: number): string => `198.18.${128 + (index >> 8)}.${index & 255}`;
