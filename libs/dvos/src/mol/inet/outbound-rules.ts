import { BlockList } from 'node:net';
import { INTERNET } from '@drvs/contracts';

/** Reserved or private (IANA's special-purpose registry, RFC 6890): what `internet` does not mean. */
export const NOT_INTERNET = [
  '0.0.0.0/8',
  '10.0.0.0/8',
  '100.64.0.0/10',
  '127.0.0.0/8',
  '169.254.0.0/16',
  '172.16.0.0/12',
  '192.0.0.0/24',
  '192.0.2.0/24',
  '192.88.99.0/24',
  '192.168.0.0/16',
  '198.18.0.0/15',
  '198.51.100.0/24',
  '203.0.113.0/24',
  '224.0.0.0/4',
  '240.0.0.0/4',
];

function listOf(ranges: readonly string[]): BlockList {
  const list = new BlockList();
  for (const range of ranges) {
    const [address, prefix] = range.split('/') as [string, string];
    list.addSubnet(address, Number(prefix), 'ipv4');
  }
  return list;
}

const reserved = listOf(NOT_INTERNET);

/**
 * Which hosts outside the DRVM's programs may connect to. A range that was granted by its addresses is just that; `internet` is all that is
 * neither private nor of the cluster itself.
 */
export class OutboundRules {
  readonly #ranges: BlockList;
  readonly #hasInternet: boolean;
  readonly #grants: readonly string[];

  constructor(grants: readonly string[]) {
    this.#grants = grants;
    this.#hasInternet = grants.includes(INTERNET);
    this.#ranges = listOf(grants.filter((range) => range !== INTERNET));
  }

  get isNothing(): boolean {
    return this.#grants.length === 0;
  }

  /** @param ofCluster addresses of this host and of the cluster's own services */
  allows(address: string, ofCluster: ReadonlySet<string>): boolean {
    if (this.#ranges.check(address, 'ipv4')) return true;
    return this.#hasInternet && !reserved.check(address, 'ipv4') && !ofCluster.has(address);
  }
}
