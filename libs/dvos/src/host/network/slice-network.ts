/**
 * A slice's part of its DRVM's private network: a router in a network namespace of its own.
 *
 *     task ──veth──┐                ┌── tunnel (VXLAN) ── the other slices
 *                  ├── namespace ───┤
 *     task ──veth──┘   (firewall)   └── uplink (slirp4netns) ── external hosts, if granted
 *
 * A task's address depends on its slot alone, so it moves with the task. All state is in the kernel and belongs to
 * helper processes, which outlive the agent and take it with them when they end.
 */

import { lookup } from 'node:dns/promises';
import { mkdir, rm } from 'node:fs/promises';
import { networkInterfaces } from 'node:os';
import { join } from 'node:path';
import {
  type AddressRoute,
  type ContainerSpec,
  DrvsError,
  type Flow,
  hostUidOf,
  type Localizable,
  messageOf,
  msg,
  type PortServers,
  taskAddress,
} from '@drvs/contracts';
import { SerialQueue } from '@drvs/drvmm-core/async';
import type { Cgroup } from '../cgroups/cgroup-tree.js';
import { execute, program } from '../programs.js';
import {
  CAMPUS,
  DNS_ADDRESS,
  ENCRYPTED,
  MOVED_MARK,
  ROUTER_ADDRESS,
  ROUTER_MAC,
  TASK_MTU,
  TUNNEL,
  taskDevice,
  taskMac,
  UPLINK,
  UPLINK_ADDRESS,
} from './addresses.js';
import { CampusLink } from './campus-link.js';
import { Daemon } from './daemon.js';
import {
  campusFirewallRules,
  firewallRules,
  holdConnectionsRules,
  outboundShareRules,
  peopleChanges,
  peopleRules,
} from './firewall.js';
import { Namespace } from './namespace.js';
import type { NodeKey } from './node-key.js';
import { setRateLimit } from './rate-limit.js';
import { type OciHook, taskHook } from './task-hook.js';
import { TaskRoutes } from './task-routes.js';
import { endpointOf, Tunnel } from './tunnel.js';
import { requireUplink, startUplink, stopUplink, uplinkObstacle } from './uplink.js';

/** The tasks' /etc/resolv.conf. Without an outbound grant, queries fail at once. */
export const RESOLV_CONF = `nameserver ${DNS_ADDRESS}\n`;

/** In the DRVM's range of uids; no task can become it. */
const UPLINK_UID = 65_533;
/** How often helpers that died are restarted, and the cluster's addresses are resolved again. */
const CHECK_EVERY_MS = 10_000;

const EXITS = [TUNNEL, UPLINK, CAMPUS];
const ROUTER_SYSCTLS = {
  'ipv4/ip_forward': 1,
  'ipv4/conf/all/rp_filter': 0,
  'ipv4/conf/default/rp_filter': 1,
  'ipv4/conf/all/send_redirects': 0,
  'ipv4/conf/default/send_redirects': 0,
  'ipv4/icmp_ratemask': 0,
  'bridge/bridge-nf-call-iptables': 0,
  'netfilter/nf_conntrack_tcp_loose': 0,
  'netfilter/nf_conntrack_tcp_be_liberal': 1,
};

export interface NetworkSpec extends Pick<ContainerSpec, 'index' | 'peers' | 'network'> {
  /** Unique in the cluster. It determines the host uids and the VXLAN identifier. */
  number: number;
  limits: { networkMbps: number };
  /** Tasks reach only those of their own account. */
  separatesPeople?: boolean;
}

interface RoutedTask {
  slot: number;
  index: number;
  uid?: number;
  clientUids?: readonly number[];
}

export interface SliceNetworkOptions {
  /** Its own, on a local disk. It is created and removed here. */
  folder: string;
  /** For the helper processes. */
  group?: Cgroup | null;
  /** Names or addresses of the cluster's services, which the grant `internet` excludes. */
  forbiddenHosts?: readonly string[];
  key?: NodeKey;
}

export interface NetworkStatus {
  /** Through the tunnel and the uplink, with headers. */
  sentBytes: number;
  receivedBytes: number;
  failure: Localizable | null;
}

export class SliceNetwork {
  readonly #holder: Daemon;
  readonly #slirp: Daemon;
  readonly #tunnel: Tunnel;
  #open: {
    namespace: Namespace;
    routes: TaskRoutes;
    campus: CampusLink;
    ip: string;
    spec: NetworkSpec;
  } | null = null;
  #tasks: readonly RoutedTask[] = [];
  /** The tasks whose owners the firewall has. Undefined while that is not known. */
  #inFirewall: readonly RoutedTask[] | undefined;
  #servers: PortServers = [];
  /** Those that the grant `internet` excludes, as last resolved. */
  #ofCluster: readonly string[] = [];
  /** The configuration that each part has now. */
  readonly #applied = new Map<string, string>();
  #failure: Localizable | null = null;
  /** A former agent may have set up an address in the namespace. */
  #isAdopted = false;
  readonly #queue = new SerialQueue();
  #timer: NodeJS.Timeout | undefined;

  constructor(private readonly options: SliceNetworkOptions) {
    const daemon = (name: string) => new Daemon(options.folder, name, options.group ?? null);
    this.#holder = daemon('namespace');
    this.#slirp = daemon('slirp');
    this.#tunnel = new Tunnel(
      [daemon('filter-a'), daemon('filter-b')],
      join(options.folder, 'filter.fifo'),
      options.key,
    );
  }

  /** Creates the network, or adopts the one that a former agent left. */
  open(spec: NetworkSpec): Promise<void> {
    return this.#queue.run(async () => {
      // Only a new network waits for a download. In an existing one, that would hold up the tasks.
      if (spec.network?.outbound.length && Namespace.heldBy(this.#holder) === null) await requireUplink();
      await this.#apply(spec);
    });
  }

  /** Undefined before `open`. */
  get namespace(): Namespace | undefined {
    return this.#open?.namespace;
  }

  /** Applies new peers, grants and limits. Does nothing before `open`. */
  update(spec: NetworkSpec): Promise<void> {
    return this.#queue.run(async () => {
      if (this.#open !== null) await this.#apply(spec);
    });
  }

  /** @param tasks all tasks of the DRVM, with the container index where each runs */
  route(tasks: readonly RoutedTask[]): Promise<void> {
    this.#tasks = tasks;
    return this.#queue.run(() => this.#route());
  }

  /** @throws DrvsError StateConflict if the address cannot be taken */
  routeAddress({ holder, servers, take }: AddressRoute): Promise<{ isHeld: boolean }> {
    return this.#queue.run(async () => {
      const { namespace, campus, spec } = this.#opened();
      const address = spec.network?.address;
      if (address === undefined) return { isHeld: false };
      this.#servers = servers;
      if (holder !== spec.index) await this.#withdrawAddress();
      const isTaking = holder === spec.index && take !== undefined && campus.held === undefined;
      if (isTaking) {
        this.#applied.delete('holder');
        this.#applied.delete('rate');
        await campus.take(address, take);
      } else if (holder !== null && holder !== spec.index && namespace.devices().has(TUNNEL))
        await this.#ifChanged('holder', holder, () => campus.routeTo(holder));
      await this.#applyFirewall();
      if (isTaking) {
        // It ends with an error when the address is withdrawn meanwhile.
        campus.announce().catch(() => {});
        await this.#applyRate();
      }
      return { isHeld: campus.held !== undefined };
    });
  }

  listFlows(): Promise<Flow[]> {
    return this.#queue.run(async () => {
      const { campus, spec } = this.#opened();
      return spec.network?.address ? campus.flows(spec.network.address.address) : [];
    });
  }

  /** The connections that leave with the node's address. */
  async listUplinkFlows(): Promise<Flow[]> {
    return this.#opened().campus.flows(UPLINK_ADDRESS);
  }

  /** The firewall changes first. Otherwise it would reset the packets that find no way out. */
  async #withdrawAddress(): Promise<void> {
    const { campus } = this.#opened();
    if (campus.held === undefined) return;
    await this.#applyFirewall(false);
    await campus.withdraw();
  }

  /** A task that is being restored must stay disconnected until its sockets exist, or it would reply with resets. */
  hook(slot: number, { isConnected }: { isConnected: boolean }): OciHook {
    const { namespace, routes, ip } = this.#opened();
    routes.expect(slot, isConnected);
    return taskHook(namespace, ip, slot, isConnected);
  }

  /** Takes the tap of a guest from the network namespace of process `pid`. It is disconnected at first. */
  async adoptTap(slot: number, pid: number): Promise<void> {
    const { namespace, ip } = this.#opened();
    const device = taskDevice(slot);
    if (namespace.devices().has(device)) await namespace.batch('ip', [`link delete ${device}`]);
    await execute('nsenter', [
      '--target',
      String(pid),
      '--net',
      ip,
      'link',
      'set',
      device,
      'netns',
      String(namespace.pid),
    ]);
    await namespace.setSysctls({
      [`ipv4/conf/${device}/rp_filter`]: 1,
      [`ipv4/conf/${device}/accept_source_route`]: 0,
      [`ipv4/conf/${device}/proxy_arp`]: 1,
      [`ipv4/neigh/${device}/proxy_delay`]: 0,
    });
    // This MTU also turns IPv6 off.
    await namespace.batch('ip', [
      `link set ${device} address ${ROUTER_MAC} mtu ${TASK_MTU} up`,
      `neighbor replace ${taskAddress(slot)} lladdr ${taskMac(slot)} dev ${device}`,
    ]);
  }

  connect(slot: number): Promise<void> {
    return this.#opened().routes.connect(slot);
  }

  async holdNewConnections(slot: number, ms: number): Promise<void> {
    await this.#opened().namespace.run('nft', ['--file', '-'], holdConnectionsRules(taskDevice(slot), ms));
  }

  /** Silently drops the task's packets in both directions. */
  disconnect(slot: number): Promise<void> {
    return this.#opened().routes.disconnect(slot);
  }

  removeTask(slot: number): Promise<void> {
    return this.#queue.run(async () => this.#open?.routes.remove(slot));
  }

  status(): NetworkStatus {
    const devices = Namespace.heldBy(this.#holder)?.devices();
    const sum = (counter: 'sentBytes' | 'receivedBytes') =>
      EXITS.reduce((all, device) => all + (devices?.get(device)?.[counter] ?? 0), 0);
    return { sentBytes: sum('sentBytes'), receivedBytes: sum('receivedBytes'), failure: this.#failure };
  }

  /** For `drvs drvm show`; nothing for a DRVM on one node. */
  describeEncryption(): string[] {
    const peers = this.#open?.spec.peers ?? [];
    if (peers.length <= 1) return [];
    if (Namespace.heldBy(this.#holder)?.devices().has(ENCRYPTED)) return ['network: encrypted by WireGuard'];
    const lacking = peers.find(({ wireGuardKey }) => !wireGuardKey);
    return [`network: not encrypted${lacking ? ` (${lacking.nodeName} has no WireGuard)` : ''}`];
  }

  /** Also removes what a former agent left. */
  close(): Promise<void> {
    return this.#queue.run(async () => {
      clearInterval(this.#timer);
      this.#timer = undefined;
      this.#open = null;
      await this.#removeAll();
      await rm(this.options.folder, { recursive: true, force: true });
    });
  }

  async #removeAll(): Promise<void> {
    // The kernel removes a namespace only some time after its last process, and the address must go now.
    const namespace = Namespace.heldBy(this.#holder);
    if (namespace?.devices().has(CAMPUS)) await namespace.batch('ip', [`link delete ${CAMPUS}`]);
    await this.#slirp.stop();
    await this.#tunnel.close(namespace);
    await this.#holder.stop();
  }

  #opened() {
    if (this.#open === null) throw new DrvsError('StateConflict', "the slice's network is not set up");
    return this.#open;
  }

  async #apply(spec: NetworkSpec): Promise<void> {
    try {
      await this.#openNamespace(spec);
      this.#timer ??= setInterval(() => this.#check(), CHECK_EVERY_MS).unref();
      await this.#applyPeers(spec);
      await this.#applyAddress(spec);
      const obstacle = await this.#applyGrants(spec);
      await this.#applyRate();
      this.#failure = obstacle;
    } catch (error) {
      this.#failure = msg`the private network cannot be set up: ${messageOf(error)}`;
      throw new DrvsError('StateConflict', this.#failure, {
        hint: "The node needs iproute2, nftables and a kernel with VXLAN, and the slice's port must be free for UDP too.",
      });
    }
  }

  #check(): void {
    this.#queue
      .run(async () => {
        if (this.#open === null) return;
        await this.#apply(this.#open.spec);
        await this.#open.routes.expire();
      })
      .catch((error: Error) => {
        this.#failure = messageOf(error);
      });
  }

  async #ifChanged(part: string, configuration: unknown, apply: () => Promise<unknown>): Promise<void> {
    const key = JSON.stringify(configuration);
    if (this.#applied.get(part) === key) return;
    this.#applied.delete(part);
    await apply();
    this.#applied.set(part, key);
  }

  async #openNamespace(spec: NetworkSpec): Promise<void> {
    const held = Namespace.heldBy(this.#holder);
    if (held !== null && this.#open !== null) {
      this.#open.spec = spec;
      return;
    }
    const ip = await program('ip');
    const namespace = held ?? (await this.#createNamespace(spec));
    this.#isAdopted = held !== null;
    const routes = new TaskRoutes(namespace);
    await routes.load();
    this.#applied.clear();
    this.#inFirewall = undefined;
    this.#open = { namespace, routes, campus: await CampusLink.load(namespace), ip, spec };
  }

  async #createNamespace(spec: NetworkSpec): Promise<Namespace> {
    await this.#removeAll();
    await mkdir(this.options.folder, { recursive: true, mode: 0o700 });
    return Namespace.create(this.#holder, hostUidOf(spec, UPLINK_UID), async (namespace) => {
      // First, because it loads the module whose settings follow.
      await namespace.run('nft', ['--file', '-'], firewallRules([], []));
      if (spec.separatesPeople) await namespace.run('nft', ['--file', '-'], peopleRules(this.#tasks));
      await namespace.setSysctls(ROUTER_SYSCTLS);
      await namespace.batch('ip', [
        'link set lo up',
        `address add ${ROUTER_ADDRESS}/32 dev lo`,
        // The firewall rejects what is routed to lo.
        'route add default dev lo metric 100',
        `rule add fwmark ${MOVED_MARK} table ${MOVED_MARK}`,
      ]);
    });
  }

  async #applyPeers({ index, peers, number }: NetworkSpec): Promise<void> {
    const { namespace, routes } = this.#opened();
    if (peers.length <= 1 && !namespace.devices().has(TUNNEL)) return;
    if (!this.#tunnel.isGuarded && !namespace.devices().has(ENCRYPTED)) this.#applied.delete('peers');
    const endpoints = await Promise.all(peers.map(endpointOf));
    await this.#ifChanged('peers', endpoints, async () => {
      const self = endpoints.find((endpoint) => endpoint.index === index);
      const others = endpoints.filter((endpoint) => endpoint !== self);
      if (self === undefined) await this.#tunnel.close(namespace);
      else await this.#tunnel.configure(namespace, number + 1, self, others);
      await routes.load();
      if (this.#tasks.length > 0) await this.#route();
    });
  }

  async #applyAddress({ network }: NetworkSpec): Promise<void> {
    const { campus } = this.#opened();
    const address = network?.address?.address;
    if (campus.held !== undefined && campus.held !== address) await campus.withdraw();
    if (address === undefined && !this.#applied.has('address') && !this.#isAdopted) return;
    await this.#ifChanged('address', address ?? null, async () => {
      this.#applied.delete('holder');
      await (address === undefined ? campus.disable() : campus.enable());
    });
  }

  async #applyFirewall(mayHold = true): Promise<void> {
    const { namespace, campus, spec } = this.#opened();
    const { outbound = [], address } = spec.network ?? {};
    const isHeld = mayHold && campus.held !== undefined;
    const rules = address
      ? campusFirewallRules(outbound, this.#ofCluster, { ...address, isHeld, servers: this.#servers })
      : firewallRules(outbound, this.#ofCluster);
    const shares = spec.separatesPeople && outbound.length > 0 ? outboundShareRules(Boolean(address)) : '';
    await this.#ifChanged('firewall', rules + shares, () =>
      namespace.run('nft', ['--file', '-'], rules + shares),
    );
  }

  async #applyRate(): Promise<void> {
    const { namespace, spec } = this.#opened();
    const exits = EXITS.filter((device) => namespace.devices().has(device));
    await this.#ifChanged('rate', [spec.limits.networkMbps, exits], () =>
      setRateLimit(namespace, spec.limits.networkMbps),
    );
  }

  /** @returns why granted outbound access does not work yet, or null */
  async #applyGrants({ network }: NetworkSpec): Promise<Localizable | null> {
    const { namespace } = this.#opened();
    const outbound = network?.outbound ?? [];
    this.#ofCluster = outbound.length > 0 ? await this.#clusterAddresses() : [];
    await this.#applyFirewall();
    if (outbound.length > 0 && this.#slirp.running === null) {
      this.#applied.delete('uplink');
      const obstacle = await uplinkObstacle();
      if (obstacle !== null) return obstacle;
    }
    await this.#ifChanged('uplink', outbound.length > 0, () =>
      (outbound.length > 0 ? startUplink : stopUplink)(namespace, this.#slirp),
    );
    return null;
  }

  /** This host's, the peers' and the API's. */
  async #clusterAddresses(): Promise<string[]> {
    const names = [
      ...(this.options.forbiddenHosts ?? []),
      ...this.#opened().spec.peers.map(({ host }) => host),
    ];
    const found = await Promise.all(names.map((name) => lookup(name, { all: true }).catch(() => [])));
    const own = Object.values(networkInterfaces()).flatMap((addresses) => addresses ?? []);
    const all = [...own, ...found.flat()].map(({ address }) => address);
    return [...new Set(all.filter((address) => !address.includes(':')))].sort();
  }

  async #applyOwners(namespace: Namespace): Promise<void> {
    const tasks = this.#tasks;
    const rules = this.#inFirewall ? peopleChanges(this.#inFirewall, tasks) : peopleRules(tasks);
    this.#inFirewall = undefined;
    if (rules !== '') await namespace.run('nft', ['--file', '-'], rules);
    this.#inFirewall = tasks;
  }

  async #route(): Promise<void> {
    if (this.#open === null) return;
    const { namespace, routes, spec } = this.#open;
    if (spec.separatesPeople) await this.#applyOwners(namespace);
    if (!namespace.devices().has(TUNNEL)) return;
    const remote = this.#tasks.filter(({ index }) => index !== spec.index);
    await routes.setRemote(new Map(remote.map(({ slot, index }) => [slot, index])));
  }
}
