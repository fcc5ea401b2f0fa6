import { redirectTo } from '@drvs/dvos/driver';
import type { Storage } from '../../storage/storage.js';
import type { PrimaryTables } from '../primary/primary-state.js';
import { abandonSeat, type PrimarySeat } from '../primary/seat.js';
import { ProcessJournal } from '../processes/process-journal.js';
import type { ContainerParts } from './parts.js';

/** This container becomes the primary, by cold start, failover or switchover, and ceases to be it. */
export class PrimaryRole {
  constructor(private readonly parts: ContainerParts) {}

  /** This container was elected at a cold start: its record names it, and its copy. */
  resume(): void {
    const { epoch } = this.parts.record.place;
    this.parts.peers.isPrimaryLost = true;
    const seat = this.parts.suspension.open(this.parts.record.primaryFolder);
    this.parts.ipc.primaryChange.pauseServers();
    this.parts.record.dropFormer();
    this.parts.switchover.promote(epoch, { seat, places: [], incarnations: this.#incarnations() });
    this.started();
  }

  /** The primary was lost, and this container is an in-sync replica. */
  takeOver(epoch: number, storage: Storage, tables: PrimaryTables): void {
    const journal = new ProcessJournal(this.parts.record.folderOf(epoch));
    const seat = this.parts.servers.bindAll(journal, storage, tables);
    this.parts.ipc.primaryChange.pauseServers();
    this.parts.switchover.promote(epoch, { seat, places: tables.places, incarnations: this.#incarnations() });
    void seat.primary.recover(tables);
  }

  #incarnations(): Map<number, string> {
    return new Map(this.parts.peers.incarnations).set(this.parts.spec.index, this.parts.options.incarnation);
  }

  take(seat: PrimarySeat, incarnations: ReadonlyMap<number, string | null>): void {
    this.parts.seat = seat;
    this.parts.suspension.taken(seat);
    this.parts.versions.opened(seat.storage.files);
    this.parts.replicas.serve();
    this.parts.replicas.hasPrimary();
    this.parts.peers.primaryIncarnation = this.parts.options.incarnation;
    seat.storage.vfs.setLimit(this.parts.diskBytes);
    for (const report of this.parts.reports.takeAll()) seat.primary.exits.ended(report);
    for (const { index } of this.parts.nodes.all()) {
      const now = this.parts.peers.incarnationOf(index);
      if (now === null || now !== incarnations.get(index)) {
        seat.primary.nodeLost(index);
        seat.storage.vfs.nodeLost(index);
      }
    }
    seat.primary.protection.resume();
    this.parts.publishNodes();
    this.parts.announce();
    const name = this.parts.nodes.nameOf(this.parts.spec.index);
    const event = this.parts.event(
      'home.moved',
      null,
      this.parts.spec.index,
      `the primary of the DRVM is now ${name}`,
    );
    this.parts.options.emit(
      this.parts.peers.isPrimaryLost ? { ...event, takeoverEpoch: this.parts.switchover.place.epoch } : event,
    );
  }

  leave(): void {
    const seat = this.parts.seat;
    this.parts.seat = null;
    this.parts.replicas.left();
    this.parts.suspension.left();
    this.parts.servers.trouble = null;
    this.parts.ipc.primaryChange.dropServers(this.parts.primaryIndex);
    seat?.primary.leave(
      redirectTo(this.parts.switchover.place, this.parts.nodes.nameOf(this.parts.primaryIndex)),
    );
    if (seat) abandonSeat(seat);
    this.parts.peers.primaryChanged();
  }

  /** The container serves; if it is the primary, it has opened the files of a former incarnation. */
  started(): void {
    const { seat, suspension } = this.parts;
    suspension.resume();
    if (seat === null || suspension.isDormant || seat.journal.former.length === 0) return;
    this.parts.options.emit(
      this.parts.event(
        'system.restarted',
        null,
        this.parts.spec.index,
        'the primary container was restarted',
      ),
    );
  }
}
