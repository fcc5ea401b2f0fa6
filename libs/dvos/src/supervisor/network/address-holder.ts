/**
 * Keeps the DRVM's address on the slice of its primary (docs/internals/addresses.md).
 *
 * Never two holders: a primary takes the address only after every other slice has withdrawn it, or else after a probe of the
 * segment. A primary that cannot confirm its term on the pool withdraws it by itself.
 */

import {
  type AddressRoute,
  type ContainerSpec,
  type Localizable,
  messageOf,
  msg,
  type PortServers,
} from '@drvs/contracts';
import { SerialQueue } from '@drvs/drvmm-core/async';
import type { Role } from '../role.js';
import type { Peers } from '../slice/peers.js';
import { type Claim, callPeer, type PeerResult, servePeers } from '../slice/protocol.js';
import type { Slice } from '../slice/slice.js';

const CHECK_EVERY_MS = 1_000;
const LEASE_MS = 10_000;
const FIND_TIMEOUT_MS = 2_000;
const RELEASE_TIMEOUT_MS = 10_000;
const NOTHING = { term: 0, flows: [] };

export class AddressHolder {
  /** Why the DRVM lacks its address. */
  trouble: Localizable | null = null;
  /** The latest term in which this slice has held the address. */
  #heldTerm = 0;
  /** Kept until the address is held, as the former holder's slice may be gone by the next attempt. */
  #collected: PeerResult<'address.release'> = NOTHING;
  #servers: PortServers = [];
  #lease: { claim: Claim; confirmedAtMs: number; isChecking: boolean } | undefined;
  #updating: Promise<void> | undefined;
  /** The requests to the agent, which decide in their turn who the holder is. */
  readonly #routes = new SerialQueue();
  readonly #timer = setInterval(() => void this.update(), CHECK_EVERY_MS).unref();

  constructor(
    private readonly peers: Peers,
    private readonly slice: Slice,
    private readonly role: Role,
    private readonly spec: () => ContainerSpec,
  ) {
    servePeers(peers, 'address.findServers', (ports) => slice.agent('address.findServers', ports));
    servePeers(peers, 'address.release', async (claim) => {
      role.follow(claim);
      await this.#route();
      return this.#lastHeld();
    });
  }

  /** Never throws. A call during another one joins that. */
  update(): Promise<void> {
    this.#updating ??= this.#update()
      .then(
        () => null,
        (error: unknown) => msg`the DRVM's address is not in use: ${messageOf(error)}`,
      )
      .then((trouble) => {
        this.trouble = trouble;
        this.#updating = undefined;
      });
    return this.#updating;
  }

  /** For a new primary, before the former one's slice may be removed. */
  async takeOver(): Promise<void> {
    await this.#updating;
    await this.update();
  }

  close(): void {
    clearInterval(this.#timer);
  }

  async #update(): Promise<void> {
    const { network, storageOnly } = this.spec();
    if (!network?.address || storageOnly || !this.slice.isOpen) return;
    const claim = this.#renewLease();
    if (claim) await this.#findServers(network.address.ports.map(({ port }) => port));
    const isHeld = await this.#route();
    if (claim === undefined) return;
    if (!this.#hasLease) throw new Error('the primary cannot reach the storage pool');
    if (!isHeld && !(await this.#route(await this.#collect(claim)))) return;
    this.#heldTerm = claim.term;
    this.#collected = NOTHING;
  }

  get #hasLease(): boolean {
    const lease = this.#lease;
    return (
      lease !== undefined &&
      lease.claim === this.role.primary?.system.parts.claim &&
      performance.now() - lease.confirmedAtMs < LEASE_MS
    );
  }

  /** @returns the claim of this slice's primary */
  #renewLease(): Claim | undefined {
    if (this.role.primary === null) return undefined;
    const { claim, stateFolder } = this.role.primary.system.parts;
    const askedAtMs = performance.now();
    if (this.#lease?.claim !== claim) this.#lease = { claim, confirmedAtMs: askedAtMs, isChecking: false };
    const lease = this.#lease;
    if (lease.isChecking) return claim;
    lease.isChecking = true;
    // The folder refuses access once a later term has been claimed.
    void stateFolder
      .guard(async () => askedAtMs)
      .catch(() => lease.confirmedAtMs)
      .then((confirmedAtMs) => Object.assign(lease, { confirmedAtMs, isChecking: false }));
    return claim;
  }

  /** @returns whether this slice holds the address */
  #route(take?: AddressRoute['take']): Promise<boolean> {
    return this.#routes.run(async () => {
      const { index } = this.role.place;
      const holder = index !== this.peers.self || this.#hasLease ? index : null;
      return (await this.slice.agent('address.route', { holder, servers: this.#servers, take })).isHeld;
    });
  }

  async #lastHeld(): Promise<PeerResult<'address.release'>> {
    const term = this.#heldTerm;
    return { term, flows: term === 0 ? [] : await this.slice.agent('address.listFlows', {}) };
  }

  /** Has all other slices withdraw the address, and takes the connections of its latest holder. */
  async #collect(claim: Claim): Promise<AddressRoute['take']> {
    const { peers } = this;
    const others = peers.all().filter(({ index }) => index !== peers.self);
    const responses = await Promise.all([
      this.#lastHeld(),
      ...others.map(({ index }) =>
        callPeer(peers, index, 'address.release', claim, { timeoutMs: RELEASE_TIMEOUT_MS }).catch(() => null),
      ),
    ]);
    const latest = responses.reduce<PeerResult<'address.release'>>(
      (a, b) => (b && b.term > a.term ? b : a),
      this.#collected,
    );
    this.#collected = latest;
    const isHandedOver = latest.term > 0 && latest.term === claim.term - 1 && !responses.includes(null);
    return { flows: latest.flows, probes: !isHandedOver };
  }

  /** A port keeps its server while that listens, and also while it is found nowhere, as during its move. */
  async #findServers(ports: number[]): Promise<void> {
    const { peers } = this;
    const asked = ports.length === 0 ? [] : peers.all().filter(({ index }) => peers.isUp(index));
    const finding = asked.map(({ index }) =>
      callPeer(peers, index, 'address.findServers', { ports }, { timeoutMs: FIND_TIMEOUT_MS }).catch(
        () => [],
      ),
    );
    const found = (await Promise.all(finding)).flat();
    this.#servers = ports.flatMap((port) => {
      const former = this.#servers.find((server) => server.port === port);
      const servers = found.filter((server) => server.port === port);
      return servers.find(({ slot }) => slot === former?.slot) ?? servers[0] ?? former ?? [];
    });
  }
}
