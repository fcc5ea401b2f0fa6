import { type AddressRoute, type CampusAddress, DrvsError, type Flow, msg } from '@drvs/contracts';
import { execute, program } from '../programs.js';
import { CAMPUS, sliceAddress, TUNNEL } from './addresses.js';
import { formatFlows, LOAD_FLOWS, parseFlows } from './flows.js';
import type { Namespace } from './namespace.js';
import { interfaceOn, isAnswered } from './segment.js';

/** Has the default route of a DRVM with an address. Its rules come before those of the main table's default route. */
const TABLE = 2;
const SYSCTLS = {
  [`ipv4/conf/${CAMPUS}/arp_ignore`]: 1,
  [`ipv4/conf/${CAMPUS}/arp_announce`]: 2,
  [`ipv4/conf/${CAMPUS}/accept_redirects`]: 0,
  [`ipv4/conf/${CAMPUS}/accept_source_route`]: 0,
  [`ipv6/conf/${CAMPUS}/disable_ipv6`]: 1,
};
/** One announcement may be lost. */
const ANNOUNCEMENTS = 3;

/** The way between a slice's namespace and the campus network: a macvlan on the holder, and a route to it on the others. */
export class CampusLink {
  private constructor(
    private readonly namespace: Namespace,
    /** The address that this slice holds. */
    public held: string | undefined,
  ) {}

  /** Reads what a former agent has left. */
  static async load(namespace: Namespace): Promise<CampusLink> {
    type Row = { addr_info: { local: string }[] };
    const [row] = namespace.devices().has(CAMPUS)
      ? await namespace.query<Row>('ip', `-4 address show ${CAMPUS}`)
      : [];
    return new CampusLink(namespace, row?.addr_info[0]?.local);
  }

  /** From now on, external traffic is dropped unless it has a route to the holder. */
  async enable(): Promise<void> {
    const rules = await this.namespace.query<{ table: string }>('ip', 'rule show');
    await this.namespace.batch('ip', [
      `route replace blackhole default table ${TABLE} metric 100`,
      ...(rules.some(({ table }) => table === String(TABLE))
        ? []
        : [
            'rule add priority 100 lookup main suppress_prefixlength 0',
            `rule add priority 101 lookup ${TABLE}`,
          ]),
    ]);
  }

  /** External traffic takes the uplink again. */
  disable(): Promise<void> {
    return this.namespace.batch('ip', [
      `route replace blackhole default table ${TABLE} metric 100`,
      `route flush table ${TABLE}`,
    ]);
  }

  routeTo(holder: number): Promise<void> {
    return this.namespace.batch('ip', [
      `route replace default via ${sliceAddress(holder)} dev ${TUNNEL} onlink table ${TABLE}`,
    ]);
  }

  /** The firewall must track no external packet meanwhile. @throws DrvsError StateConflict */
  async take(campus: CampusAddress, { flows, probes }: NonNullable<AddressRoute['take']>): Promise<void> {
    const { namespace } = this;
    const { address, prefixLength, router } = campus;
    const parent = interfaceOn(campus);
    await this.withdraw();
    await execute(
      await program('ip'),
      `link add link ${parent} name ${CAMPUS} netns ${namespace.pid} type macvlan mode bridge`.split(' '),
    );
    try {
      await namespace.setSysctls(SYSCTLS);
      await namespace.batch('ip', [`link set ${CAMPUS} up`]);
      if (probes && (await isAnswered(CAMPUS, address, ['nsenter', `--net=${namespace.path}`])))
        throw new DrvsError('StateConflict', msg`another host on the segment uses the address ${address}`, {
          hint: 'The DRVM takes it as soon as that host has let it go.',
        });
      await namespace.run('conntrack', ['--flush']);
      if (flows.length > 0) await this.#load(flows, address);
      await namespace.batch('ip', [
        `address add ${address}/${prefixLength} dev ${CAMPUS}`,
        `route replace default via ${router} dev ${CAMPUS} table ${TABLE}`,
      ]);
    } catch (error) {
      await this.withdraw();
      throw error;
    }
    this.held = address;
  }

  async #load(flows: readonly Flow[], address: string): Promise<void> {
    const command = ['sh', '-c', LOAD_FLOWS, await program('conntrack')];
    await execute('nsenter', [`--net=${this.namespace.path}`, ...command], {
      input: formatFlows(flows, address),
    });
  }

  /** Gratuitous ARP. Without it, a peer that only sends would keep the former holder's MAC address. */
  async announce(): Promise<void> {
    if (this.held)
      await this.namespace.run('arping', ['-U', '-q', '-c', String(ANNOUNCEMENTS), '-I', CAMPUS, this.held]);
  }

  /** The connections stay in the kernel, for the next holder. */
  async withdraw(): Promise<void> {
    if (this.namespace.devices().has(CAMPUS)) await this.namespace.batch('ip', [`link delete ${CAMPUS}`]);
    this.held = undefined;
  }

  async flows(address: string): Promise<Flow[]> {
    return parseFlows(await this.namespace.run('conntrack', ['--dump', '--family', 'ipv4']), address);
  }
}
