import type { ContainerParts } from './parts.js';

export const PRIMARY_RESTARTED = 'the DRVM’s home container was restarted';

/** The sessions with the other containers, and what follows when one begins or ends. */
export class PeerSessions {
  readonly incarnations = new Map<number, string>();
  primaryIncarnation: string | null = null;
  /** The session with the primary has ended, and no successor is known. */
  isPrimaryLost = false;

  constructor(private readonly parts: ContainerParts) {}

  /** Of the session with the peer now, or of this process; null: there is none. */
  incarnationOf(peer: number): string | null {
    return peer === this.parts.spec.index
      ? this.parts.options.incarnation
      : (this.incarnations.get(peer) ?? null);
  }

  up(peer: number, incarnation: string): void {
    this.incarnations.set(peer, incarnation);
    this.parts.ipc.peerUp(peer);
    this.parts.inet.reached(peer);
    if (peer === this.parts.primaryIndex) this.parts.announce();
    if (this.parts.seat !== null) {
      this.parts.seat.primary.nodeBack(peer);
      this.parts.options.emit(
        this.parts.event('peer.back', null, peer, `${this.parts.nodes.nameOf(peer)} is reachable`),
      );
    }
    if (peer !== this.parts.primaryIndex) return;
    const isSame = this.primaryIncarnation === null || this.primaryIncarnation === incarnation;
    if (this.parts.replicas.isOn) {
      // In a new incarnation it says whether it is still the primary. In the same one, it has given the processes here up.
      if (!isSame) return;
      if (this.isPrimaryLost) this.parts.abandonGuests('node lost: the primary lost contact with this node');
      this.parts.replicas.hasPrimary();
    } else if (!isSame) this.parts.abandonGuests(PRIMARY_RESTARTED);
    this.isPrimaryLost = false;
    this.primaryIncarnation = incarnation;
  }

  lost(peer: number, reason: string, hasLeft: boolean): void {
    this.incarnations.delete(peer);
    this.parts.ipc.peerLost(peer);
    this.parts.inet.lost(peer);
    this.parts.replication.peerLost(peer);
    if (this.parts.state === 'stopping') return;
    this.parts.switchover.peerLost(peer);
    this.parts.replicas.peerLost(peer);
    // Taken out of the DRVM, it or this one: it had nothing that could be lost, and there is nothing to report.
    if (!this.parts.nodes.has(peer) || hasLeft) {
      this.parts.seat?.primary.nodeLost(peer);
      this.parts.seat?.storage.vfs.nodeLeft(peer);
      return;
    }
    const text = `${this.parts.nodes.nameOf(peer)} is lost: ${reason}`;
    if (this.parts.seat !== null) {
      this.parts.options.emit(this.parts.event('peer.lost', null, peer, text));
      this.parts.seat.primary.nodeLost(peer);
      this.parts.seat.storage.vfs.nodeLost(peer);
    } else if (peer === this.parts.primaryIndex) {
      // The primary has given up the processes here when the session ended, so they must not go on.
      this.parts.options.emit(this.parts.event('peer.lost', null, peer, text));
      this.isPrimaryLost = true;
      if (this.parts.replicas.awaitsPrimary()) return;
      this.parts.abandonGuests(
        `node lost: the primary node ${this.parts.nodes.nameOf(peer)} is not responding`,
      );
    }
  }

  primaryChanged(): void {
    this.isPrimaryLost = false;
    this.primaryIncarnation = this.incarnations.get(this.parts.primaryIndex) ?? null;
    this.parts.replicas.hasPrimary();
    this.parts.announce();
    if (this.primaryIncarnation !== null) return;
    // It does not hear this container, so it has given its processes up.
    this.parts.abandonGuests(
      `node lost: the primary node ${this.parts.nodes.nameOf(this.parts.primaryIndex)} is not responding`,
    );
  }

  /** The same container is the primary in a new incarnation: it knows nothing of processes. */
  primaryRestarted(): void {
    this.primaryChanged();
    this.parts.abandonGuests(PRIMARY_RESTARTED);
  }
}
