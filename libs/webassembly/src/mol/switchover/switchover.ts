import type { HomePlace, RpcPeer } from '@drvs/contracts';
import type { PrimaryRecord } from '../../storage/durability/primary-record.js';
import { RECONCILE_AFTER_MS } from '../primary/reconciler.js';
import { Freeze } from './freeze.js';
import type { SwitchoverHost } from './host.js';
import { callSwitchover, handleSwitchover, type SwitchoverParams } from './methods.js';
import { SwitchoverSource } from './source.js';
import { type Installed, SwitchoverTarget } from './target.js';

/**
 * Tracks which container is the primary, and holds both sides of a switchover.
 *
 *   step                    the primary if a container restarts at that point
 *   receive, rounds, freeze the source; the target's folder is removed
 *   install                 the source; the target keeps its folder until it learns the decision
 *   COMMIT                  the target: the source has written that to its record, durably and atomically
 *   activate                the target, by its own record
 */
export class Switchover {
  readonly freeze: Freeze;
  readonly source: SwitchoverSource;
  readonly target: SwitchoverTarget;
  #reconciling: NodeJS.Timeout | undefined;

  constructor(
    private readonly host: SwitchoverHost,
    private readonly record: PrimaryRecord,
  ) {
    this.freeze = new Freeze(host);
    this.source = new SwitchoverSource(host, record, this.freeze, {
      announce: () => this.#announceToAll(),
      reconcileLater: () => this.#reconcileLater(),
    });
    this.target = new SwitchoverTarget(host, record, {
      promote: (epoch, installed) => this.promote(epoch, installed),
      keepResult: (requestKey, result) => this.source.keepResult(requestKey, result),
    });
  }

  get place(): HomePlace {
    return this.record.place;
  }

  get isFrozen(): boolean {
    return this.freeze.isOn;
  }

  close(): void {
    this.freeze.isClosed = true;
    this.source.disturb('the container was stopped');
    clearTimeout(this.#reconciling);
  }

  serve(peer: number, rpc: RpcPeer): void {
    handleSwitchover(rpc)('home.known', (place) => {
      this.#onAnnounced(peer, place);
      return this.#known;
    });
    this.target.serve(peer, rpc);
    this.#announce(peer, rpc);
  }

  /** From a spec or from a peer. */
  learn(place: HomePlace): void {
    const { host, record } = this;
    const former = this.place.index;
    if (!record.learn(place)) return;
    if (place.index === former) {
      if (place.index !== host.index) host.primaryRestarted();
      return;
    }
    host.unfollow();
    // A copy that was kept here for this epoch did not become its primary.
    if (place.index !== host.index) record.drop(place.epoch);
    // With replicas, the cold start that follows decides whether this container's copy is current.
    if (place.index === host.index && record.keepsFormer && !this.target.isReceiving) return;
    if (host.seat() !== null || place.index === host.index) {
      host.restart(`the DRVM’s primary is now ${host.nodes.nameOf(place.index)}: this container restarts`);
      return;
    }
    host.ipc.primaryChange.setPrimary(place.index);
    host.primaryChanged(place);
  }

  peerLost(peer: number): void {
    if (this.isFrozen) this.source.disturb(`${this.host.nodes.nameOf(peer)} was lost in the meantime`);
    this.target.peerLost(peer);
  }

  /** This container becomes the primary: by switchover, failover or cold start. */
  promote(epoch: number, { seat, places, incarnations }: Installed): void {
    const { host } = this;
    this.target.undecided = null;
    this.record.learn({ index: host.index, epoch });
    host.onStep('became');
    host.ipc.primaryChange.becomePrimary(places);
    host.take(seat, incarnations);
    host.ipc.primaryChange.resumeServers();
    this.#announceToAll();
    this.#reconcileLater();
  }

  get #known(): SwitchoverParams<'home.known'> {
    return { ...this.place, isServing: this.host.seat() !== null };
  }

  #announce(peer: number, rpc: RpcPeer): void {
    callSwitchover(rpc, 'home.known', this.#known).then(
      (place) => this.#onAnnounced(peer, place),
      // The session is over, and the next one begins with this call.
      () => undefined,
    );
  }

  #announceToAll(): void {
    for (const { index } of this.host.nodes.all()) {
      const rpc = index === this.host.index ? undefined : this.host.control(index);
      if (rpc !== undefined) this.#announce(index, rpc);
    }
  }

  #onAnnounced(peer: number, { isServing, ...place }: SwitchoverParams<'home.known'>): void {
    this.target.decide(peer, place);
    this.learn(place);
    // The primary itself confirms that it has taken over, so the former files here are obsolete.
    const isConfirmed = isServing && place.index === peer && place.epoch === this.place.epoch;
    if (isConfirmed && place.index !== this.host.index) this.record.dropFormer();
  }

  #reconcileLater(): void {
    this.#reconciling = setTimeout(async () => {
      for (const { index } of this.host.nodes.up()) {
        const seat = this.host.seat();
        if (seat === null || this.freeze.isClosed) return;
        // If the node is lost meanwhile, its processes are ended for that reason.
        await seat.primary.reconciler.reconcile(index).catch(() => undefined);
      }
    }, RECONCILE_AFTER_MS).unref();
  }
}
