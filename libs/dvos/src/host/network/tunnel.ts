/** VXLAN between the slices of a DRVM, over WireGuard if all have a key. Otherwise the device is in the slice's namespace, and its UDP socket in the agent's. */
import { randomBytes } from 'node:crypto';
import { lookup } from 'node:dns/promises';
import { isIPv6 } from 'node:net';
import { type ContainerPeer, TASK_NETWORK } from '@drvs/contracts';
import { execute, program } from '../programs.js';
import {
  BRIDGE,
  ENCRYPTED,
  type Endpoint,
  FLOOD_ADDRESS,
  MOVED_MARK,
  sliceAddress,
  sliceMac,
  TASK_MTU,
  TUNNEL,
} from './addresses.js';
import type { Daemon } from './daemon.js';
import type { Namespace } from './namespace.js';
import type { NodeKey } from './node-key.js';
import { configureWireGuard, innerEndpoint } from './wireguard.js';

/** Only root can send from these, so another user of a peer's host cannot pass for the peer. */
const SOURCE_PORTS = { first: 512, last: 1023 };
const VXLAN = 'vxlan';
const ALL_PEERS = '00:00:00:00:00:00';

/** Keeps `nft` waiting for input for ever: its table lives as long as the process. */
const HOLD_TABLE = 'rm -f "$1"; mkfifo "$1"; exec 0<>"$1"; rm "$1"; echo "$3" >&0; exec "$2" --interactive';

export async function endpointOf({ index, host, port, wireGuardKey: key }: ContainerPeer): Promise<Endpoint> {
  return { index, port, key, address: (await lookup(host, { verbatim: false })).address };
}

export class Tunnel {
  /** @param guards two, so that the new filter is in place before the old one goes */
  constructor(
    private readonly guards: readonly [Daemon, Daemon],
    private readonly fifo: string,
    private readonly key?: NodeKey,
  ) {}

  get isGuarded(): boolean {
    return this.guards.some((guard) => guard.running !== null);
  }

  async configure(namespace: Namespace, vni: number, outer: Endpoint, peers: Endpoint[]): Promise<void> {
    const key = [outer, ...peers].every((each) => each.key) ? this.key : undefined;
    const self = key ? innerEndpoint(outer) : outer;
    const [device] = await this.#device(namespace);
    const { port, local, local6 } = device?.linkinfo.info_data ?? {};
    const isCurrent = port === self.port && (local ?? local6) === self.address;
    if (!isCurrent) await this.#deleteDevice(namespace);
    if (key) {
      for (const guard of this.guards) await guard.stop();
      await configureWireGuard(namespace, key.privateKey, outer, peers);
    } else await this.#guard(self.port, peers);
    if (!isCurrent) await this.#createDevice(namespace, vni, self, key !== undefined);
    if (!namespace.devices().has(TUNNEL)) await this.#createBridge(namespace, self);
    await namespace.setSysctls({ [`ipv4/conf/${TUNNEL}/rp_filter`]: 0 });
    await this.#setPeers(namespace, key ? peers.map(innerEndpoint) : peers, self.port);
    const neighbour = (address: string, mac: string) =>
      `neighbour replace ${address} lladdr ${mac} dev ${TUNNEL} nud permanent`;
    const flood = `via ${FLOOD_ADDRESS} dev ${TUNNEL} onlink`;
    await namespace.batch('ip', [
      `link set ${VXLAN} master ${BRIDGE} up`,
      neighbour(FLOOD_ADDRESS, 'ff:ff:ff:ff:ff:ff'),
      ...peers.map(({ index }) => neighbour(sliceAddress(index), sliceMac(index))),
      `route replace ${TASK_NETWORK} ${flood}`,
      `route replace default ${flood} table ${MOVED_MARK}`,
    ]);
  }

  /** Frees the UDP port at once; the kernel removes a namespace only some time after its last process. */
  async close(namespace: Namespace | null): Promise<void> {
    if (namespace !== null) await this.#deleteDevice(namespace);
    for (const guard of this.guards) await guard.stop();
  }

  async #device(namespace: Namespace) {
    type Row = { linkinfo: { info_data: { port: number; local?: string; local6?: string } } };
    return namespace.devices().has(VXLAN) ? namespace.query<Row>('ip', `-details link show ${VXLAN}`) : [];
  }

  async #deleteDevice(namespace: Namespace): Promise<void> {
    const present = [VXLAN, ENCRYPTED].filter((device) => namespace.devices().has(device));
    await namespace.batch(
      'ip',
      present.map((device) => `link delete ${device}`),
    );
  }

  async #createDevice(namespace: Namespace, vni: number, self: Endpoint, isInside: boolean): Promise<void> {
    const link = `link add ${VXLAN} netns ${namespace.pid} mtu ${TASK_MTU} arp off`;
    const ports = `dstport ${self.port} srcport ${SOURCE_PORTS.first} ${SOURCE_PORTS.last}`;
    const command = `${link} type vxlan id ${vni} local ${self.address} ${ports} nolearning`;
    if (isInside) await namespace.batch('ip', [command]);
    else await execute(await program('ip'), command.split(' '));
  }

  /**
   * Packets reach VXLAN through a veth and a bridge, which makes the kernel forget their route. Between two slices of
   * one host it skips the encapsulation, and the receiver would otherwise use the sender's route.
   */
  async #createBridge(namespace: Namespace, self: Endpoint): Promise<void> {
    const settings = `mtu ${TASK_MTU} arp off`;
    await namespace.batch('ip', [
      ...(namespace.devices().has(BRIDGE) ? [] : [`link add ${BRIDGE} ${settings} up type bridge`]),
      `link add ${TUNNEL} address ${sliceMac(self.index)} ${settings} up type veth peer name port ${settings}`,
      `link set port master ${BRIDGE} up`,
    ]);
  }

  async #setPeers(namespace: Namespace, peers: Endpoint[], ownPort: number): Promise<void> {
    type Row = { mac: string; dst?: string; port?: number };
    // The kernel lists no port where it is the device's own.
    const entry = ({ mac, dst, port = ownPort }: Row) => `${mac} dev ${VXLAN} dst ${dst} port ${port}`;
    const rows = await namespace.query<Row>('bridge', `fdb show dev ${VXLAN}`);
    const present = rows.filter(({ dst }) => dst !== undefined).map(entry);
    const wanted = peers.flatMap(({ index, address, port }) =>
      [ALL_PEERS, sliceMac(index)].map((mac) => entry({ mac, dst: address, port })),
    );
    await namespace.batch('bridge', [
      ...present.filter((each) => !wanted.includes(each)).map((each) => `fdb delete ${each}`),
      ...wanted
        .filter((each) => !present.includes(each))
        .map((each) => `fdb ${each.startsWith(ALL_PEERS) ? 'append' : 'replace'} ${each}`),
    ]);
  }

  /** The kernel's socket listens on all addresses, so a table in the host's firewall drops what no peer sent. */
  async #guard(port: number, peers: Endpoint[]): Promise<void> {
    const sources = [...new Set(peers.map(({ address }) => address))].sort();
    const rules = [
      `udp dport != ${port} accept`,
      `udp sport != ${SOURCE_PORTS.first}-${SOURCE_PORTS.last} drop`,
      ...sources.map((address) => `${isIPv6(address) ? 'ip6' : 'ip'} saddr ${address} accept`),
      'meta l4proto udp drop',
    ].join('; ');
    let current = this.guards.find((guard) => guard.running?.key === rules);
    if (current === undefined) {
      current = this.guards.find((guard) => guard.running === null) ?? this.guards[0];
      const nft = await program('nft');
      const name = `drvs_${port}_${randomBytes(4).toString('hex')}`;
      const chain = `chain input { type filter hook input priority filter; ${rules}; }`;
      const table = `table inet ${name} { flags owner; ${chain}; }`;
      const isLoaded = () =>
        execute(nft, ['list', 'table', 'inet', name]).then(
          () => true,
          () => false,
        );
      await current.start(rules, ['/bin/sh', '-ec', HOLD_TABLE, 'sh', this.fifo, nft, table], isLoaded);
    }
    for (const guard of this.guards) if (guard !== current) await guard.stop();
  }
}
