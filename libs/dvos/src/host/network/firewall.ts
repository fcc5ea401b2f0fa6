/** The nftables rules of a slice's own namespace: what it forwards between tasks, the tunnel and the uplink. */

import {
  type CampusAddress,
  FIRST_SITE_UID,
  INTERNET,
  ipv4ToNumber,
  isSameNetwork,
  MAX_FLOWS_EACH_WAY,
  MAX_HAIRPIN_FLOWS,
  NOT_INTERNET,
  numberToIpv4,
  type PortServers,
  personalShare,
  TASK_NETWORK,
  taskAddress,
} from '@drvs/contracts';
import {
  BRIDGE,
  CAMPUS,
  DNS_ADDRESS,
  ENCRYPTED,
  ENCRYPTED_VXLAN_PORT,
  MOVED_MARK,
  RELAY_NETWORK,
  TASK_MTU,
  TUNNEL,
  UPLINK,
  UPLINK_ADDRESS,
} from './addresses.js';

/** Outbound connections of a slice at a time. */
const MAX_CONNECTIONS = 1_024;
/** No grant includes these: they would mean the node itself, or the uplink's own addresses. */
const NEVER = ['0.0.0.0/8', '127.0.0.0/8', '198.18.0.0/15'];
/** Matches a connection of a task to an open port of its own DRVM. */
const HAIRPIN = `ct status dnat ct original ip saddr ${TASK_NETWORK}`;
const NEW_OUTBOUND = `oifname { ${UPLINK}, ${CAMPUS} } ct state new`;
/** Some guests, such as Windows, ignore the MTU that DHCP gives them. The kernel only ever lowers the option. */
const CLAMP_SEGMENTS = `tcp flags & syn == syn tcp option maxseg size set ${TASK_MTU - 40}`;
/** Only a vm slice has sockets for these (native/router). */
const ROUTER_SERVICES = `iifname "task*" udp dport { 67, 123 } accept
    ip saddr ${TASK_NETWORK} ip daddr ${RELAY_NETWORK} meta l4proto tcp accept`;

/** nft reads a number with a leading zero as octal, and rejects host bits in a range. */
function normalRange(range: string): string {
  const [address, prefix] = range.split('/') as [string, string];
  const value = ipv4ToNumber(address);
  return `${numberToIpv4(value - (value % 2 ** (32 - Number(prefix))))}/${Number(prefix)}`;
}

/** Of a DRVM with an address. */
export interface CampusRules extends Pick<CampusAddress, 'address' | 'ports'> {
  isHeld: boolean;
  servers: PortServers;
}

function grantRules(
  outbound: readonly string[],
  ofCluster: readonly string[],
  hasAddress: boolean,
): string[] {
  if (outbound.length === 0) return [];
  const ranges = outbound.filter((range) => range !== INTERNET).map(normalRange);
  return [
    hasAddress
      ? `ct state new ct count over ${MAX_FLOWS_EACH_WAY} return`
      : `ct count over ${MAX_CONNECTIONS} return`,
    `ip daddr ${DNS_ADDRESS} meta l4proto { tcp, udp } th dport 53 accept`,
    hasAddress ? 'meta l4proto != { tcp, udp, icmp } return' : 'meta l4proto != tcp return',
    ...NEVER.map((range) => `ip daddr ${range} return`),
    ...ranges.map((range) => `ip daddr ${range} accept`),
    ...(outbound.includes(INTERNET)
      ? [...[...NOT_INTERNET, ...ofCluster].map((range) => `ip daddr ${range} return`), 'accept']
      : []),
  ];
}

/**
 * A TCP segment for an external host that this slice does not track belongs to a task that moved here. It is flooded,
 * and the slice that tracks its connection passes it on.
 *
 * @param ofCluster the IPv4 addresses that `internet` excludes besides the reserved ranges
 */
export const firewallRules = (outbound: readonly string[], ofCluster: readonly string[]): string => `
add table ip slice
delete table ip slice
table ip slice {
  chain raw {
    type filter hook prerouting priority raw
    iifname ${BRIDGE} drop
    iifname ${TUNNEL} meta pkttype set host meta mark set 0
    ip saddr ${TASK_NETWORK} ip daddr ${TASK_NETWORK} notrack
  }
  chain moved {
    type filter hook prerouting priority mangle
    iifname "task*" ip daddr != ${TASK_NETWORK} meta l4proto tcp ct state invalid meta mark set ${MOVED_MARK}
  }
  chain input {
    type filter hook input priority filter; policy drop
    iifname ${ENCRYPTED} udp dport ${ENCRYPTED_VXLAN_PORT} accept
    ${ROUTER_SERVICES}
  }
  chain forward {
    type filter hook forward priority filter; policy drop
    ${CLAMP_SEGMENTS}
    iifname ${ENCRYPTED} drop
    oifname ${ENCRYPTED} drop
    iifname ${TUNNEL} oifname ${TUNNEL} drop
    iifname ${UPLINK} ct state != { established, related } drop
    oifname != { lo, ${UPLINK} } accept
    oifname ${UPLINK} ct state { established, related } accept
    ip daddr ${TASK_NETWORK} meta l4proto tcp reject with tcp reset
    ct state established meta l4proto tcp reject with tcp reset
    iifname ${TUNNEL} drop
    oifname ${UPLINK} ct state new jump grants
    reject with icmp type admin-prohibited
  }
  chain grants {
    ${grantRules(outbound, ofCluster, false).join('\n')}
  }
  chain translate {
    type nat hook postrouting priority srcnat
    oifname ${UPLINK} snat to ${UPLINK_ADDRESS}
  }
}
`;

function includes(range: string, address: string): boolean {
  const [first, prefix] = range.split('/') as [string, string];
  return isSameNetwork(first, address, Number(prefix));
}

/** The DRVM's own tasks count as clients with its address, which is also what the server sees (hairpin NAT). */
function openPortRules({ address, ports, servers }: CampusRules): string[] {
  return ports.flatMap(({ port, from }) => {
    const server = servers.find((each) => each.port === port);
    const sources = from.length === 0 ? [''] : from.map((range) => `ip saddr ${normalRange(range)}`);
    const clients = sources.map((source) => `iifname ${CAMPUS} ${source}`);
    if (from.length === 0 || from.some((range) => includes(range, address)))
      clients.push(`ip saddr ${TASK_NETWORK}`);
    const match = `ip daddr ${address} meta l4proto { tcp, udp } th dport ${port}`;
    return server ? clients.map((client) => `${client} ${match} dnat to ${taskAddress(server.slot)}`) : [];
  });
}

/**
 * For a DRVM with an address. Only its holder tracks and translates external connections, so a task's move does not
 * concern them. The other slices check the first packet of a TCP connection too, so that a refusal comes at once.
 * The uplink serves DNS alone.
 */
export const campusFirewallRules = (
  outbound: readonly string[],
  ofCluster: readonly string[],
  campus: CampusRules,
): string => `
add table ip slice
delete table ip slice
table ip slice {
  chain raw {
    type filter hook prerouting priority raw
    iifname ${BRIDGE} drop
    iifname ${CAMPUS} ip daddr != ${campus.address} drop
    iifname ${CAMPUS} ip saddr 198.18.0.0/15 drop
    iifname ${TUNNEL} meta pkttype set host meta mark set 0
    ip saddr ${TASK_NETWORK} ip daddr ${TASK_NETWORK} notrack
    ${campus.isHeld ? '' : `iifname ${CAMPUS} drop\n    iifname != ${UPLINK} ip daddr != ${DNS_ADDRESS} notrack`}
  }
  chain open {
    type nat hook prerouting priority dstnat
    ${openPortRules(campus).join('\n')}
  }
  chain input {
    type filter hook input priority filter; policy drop
    iifname ${ENCRYPTED} udp dport ${ENCRYPTED_VXLAN_PORT} accept
    ${ROUTER_SERVICES}
    ip daddr ${campus.address} icmp type echo-request accept
    ip saddr ${TASK_NETWORK} ip daddr ${campus.address} meta l4proto tcp ct state new reject with tcp reset
  }
  chain forward {
    type filter hook forward priority filter; policy drop
    ${CLAMP_SEGMENTS}
    iifname ${ENCRYPTED} drop
    oifname ${ENCRYPTED} drop
    ${HAIRPIN} ct state new ct count over ${MAX_HAIRPIN_FLOWS} drop
    ${HAIRPIN} oifname != lo accept
    iifname ${TUNNEL} oifname ${TUNNEL} drop
    iifname ${CAMPUS} oifname { ${CAMPUS}, ${UPLINK} } drop
    iifname ${CAMPUS} ct state new ct count over ${MAX_FLOWS_EACH_WAY} drop
    iifname ${CAMPUS} ct state != { established, related } ct status & dnat == 0 drop
    iifname ${CAMPUS} ct state invalid drop
    iifname ${UPLINK} ct state != { established, related } drop
    iifname "task*" oifname ${TUNNEL} ip daddr != { ${TASK_NETWORK}, ${campus.address} } tcp flags & (syn | ack) == syn goto check
    oifname != { lo, ${UPLINK}, ${CAMPUS} } accept
    ip daddr ${TASK_NETWORK} meta l4proto tcp reject with tcp reset
    oifname != lo ct state { established, related } accept
    oifname != lo ct state new goto check
    oifname ${CAMPUS} ct state invalid meta l4proto tcp reject with tcp reset
  }
  chain check {
    jump grants
    reject with icmp type admin-prohibited
  }
  chain grants {
    ${grantRules(outbound, ofCluster, true).join('\n')}
  }
  chain translate {
    type nat hook postrouting priority srcnat
    oifname ${UPLINK} snat to ${UPLINK_ADDRESS}
    oifname ${CAMPUS} snat to ${campus.address}
    ${HAIRPIN} snat to ${campus.address}
  }
}
`;

/**
 * Limits each person to their share of the slice's outbound connections. It reads the uid that `peopleRules` has put in the
 * packet's mark, and has a table of its own because replacing that one would reset the counts.
 */
export const outboundShareRules = (hasAddress: boolean): string => `
add table ip shares
delete table ip shares
table ip shares {
  set connections {
    type mark; flags dynamic; size 65535
  }
  chain forward {
    type filter hook forward priority filter - 1
    ${NEW_OUTBOUND} meta mark >= ${FIRST_SITE_UID} jump person
  }
  chain person {
    add @connections { meta mark ct count over ${Math.floor(personalShare(hasAddress ? MAX_FLOWS_EACH_WAY : MAX_CONNECTIONS))} } reject with icmp type admin-prohibited
    meta mark set 0
  }
}
`;

/** Drops the requests for new TCP connections to a task's device. The entry expires, so nothing has to remove it. */
export const holdConnectionsRules = (device: string, ms: number): string => `
add table ip holds
add set ip holds tasks { type ifname; flags timeout; }
add chain ip holds postrouting { type filter hook postrouting priority filter; }
flush chain ip holds postrouting
add rule ip holds postrouting tcp flags & (syn | ack) == syn oifname @tasks drop
add element ip holds tasks { "${device}" }
delete element ip holds tasks { "${device}" }
add element ip holds tasks { "${device}" timeout ${ms}ms }
`;

interface OwnedSlot {
  slot: number;
  uid?: number;
  /** The other people who may connect to it. */
  clientUids?: readonly number[];
}

/** The elements of the set `tasks` that admit other people than a task's own. */
const clientElementsOf = (tasks: readonly OwnedSlot[]): Set<string> =>
  new Set(
    tasks.flatMap(({ slot, uid, clientUids = [] }) =>
      clientUids.flatMap((client) => (client === uid ? [] : `${taskAddress(slot)} . ${client}`)),
    ),
  );

/**
 * Lets a task connect only to those of its person, and to the services that are shared with them. Only the first packet of a TCP connection is checked, so no
 * update disturbs an open one. A task that is not listed yet is not refused: its packets are dropped, and sent again.
 * Linux 6.1 cannot use a map as a set, so the addresses stand in both.
 */
export function peopleRules(tasks: readonly OwnedSlot[]): string {
  const elements = (text: (address: string, uid: number) => string, more: Iterable<string> = []): string => {
    const all = [
      ...tasks.flatMap(({ slot, uid }) => (uid === undefined ? [] : text(taskAddress(slot), uid))),
      ...more,
    ];
    return all.length > 0 ? `elements = { ${all.join(', ')} }` : '';
  };
  return `
add table ip people
delete table ip people
table ip people {
  map owner {
    type ipv4_addr : mark
    ${elements((address, uid) => `${address} : ${uid}`)}
  }
  set listed {
    type ipv4_addr
    ${elements((address) => address)}
  }
  set tasks {
    type ipv4_addr . mark
    ${elements((address, uid) => `${address} . ${uid}`, clientElementsOf(tasks))}
  }
  chain forward {
    type filter hook forward priority filter - 2
    ${NEW_OUTBOUND} meta mark set ip saddr map @owner
    oifname != "task*" accept
    ip saddr != ${TASK_NETWORK} accept
    ${HAIRPIN} accept
    tcp flags & (syn | ack) != syn accept
    meta mark set ip saddr map @owner ip daddr . meta mark @tasks meta mark set 0 accept
    meta l4proto tcp ip saddr @listed ip daddr @listed meta mark set 0 reject with tcp reset
    drop
  }
}
`;
}

/** The commands that turn `peopleRules(before)` into `peopleRules(after)`. Empty if no address has changed its owner or its clients. */
export function peopleChanges(before: readonly OwnedSlot[], after: readonly OwnedSlot[]): string {
  const commands = (
    verb: 'add' | 'delete',
    tasks: readonly OwnedSlot[],
    except: readonly OwnedSlot[],
  ): string[] => {
    const owners = new Map(except.map(({ slot, uid }) => [slot, uid]));
    const changed = tasks.filter(({ slot, uid }) => uid !== undefined && owners.get(slot) !== uid);
    if (changed.length === 0) return [];
    const command = (set: string, separator?: string): string => {
      const elements = changed.map(
        ({ slot, uid }) => taskAddress(slot) + (separator ? ` ${separator} ${uid}` : ''),
      );
      return `${verb} element ip people ${set} { ${elements.join(', ')} }\n`;
    };
    return [command('owner', verb === 'add' ? ':' : undefined), command('listed'), command('tasks', '.')];
  };
  const [oldClients, newClients] = [clientElementsOf(before), clientElementsOf(after)];
  const ofClients = (verb: 'add' | 'delete', elements: Set<string>): string =>
    elements.size > 0 ? `${verb} element ip people tasks { ${[...elements].join(', ')} }\n` : '';
  return [
    ofClients('delete', oldClients.difference(newClients)),
    ...commands('delete', before, after),
    ...commands('add', after, before),
    ofClients('add', newClients.difference(oldClients)),
  ].join('');
}
