import { BlockList } from 'node:net';
import { INTERNET, NOT_INTERNET } from '@drvs/contracts';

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
