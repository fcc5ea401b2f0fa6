import {
  DrvsError,
  type HomeMoveResult,
  type HomePlace,
  msg,
  nodeDiskFull,
  type RpcPeer,
} from '@drvs/contracts';
import type { PrimaryRecord } from '../../storage/durability/primary-record.js';
import { IncomingFolder } from '../../storage/transfer/incoming-folder.js';
import { hostFiles } from '../../storage/vfs/host-files.js';
import { HOST_MARGIN_BYTES } from '../../storage/vfs/host-store.js';
import { type PrimaryState, parseState } from '../primary/primary-state.js';
import { abandonSeat, type PrimarySeat } from '../primary/seat.js';
import type { SwitchoverHost } from './host.js';
import { handleSwitchover, type SwitchoverParams } from './methods.js';

/** A primary whose servers are bound and paused, and the incarnations of its peers when its state was packed. */
export interface Installed {
  readonly seat: PrimarySeat;
  readonly places: PrimaryState['places'];
  readonly incarnations: ReadonlyMap<number, string | null>;
}

interface Incoming {
  readonly move: string;
  readonly epoch: number;
  readonly from: number;
  readonly folder: IncomingFolder;
  installed: Installed | null;
  /** The session with the source has ended since the installation: it may or may not have committed. */
  isUncertain: boolean;
}

/**
 * The side that receives the primary's state. Between install and activate it does not know whether it is the primary, and
 * waits for `activate` or for `home.known`. There, an epoch as high as its own means yes; a lower one from the source, in
 * a later session, means that the source never committed, and never will.
 */
export class SwitchoverTarget {
  #incoming: Incoming | null = null;
  /** Installed by an earlier incarnation of this container, which may have become the primary. */
  undecided: { readonly epoch: number; readonly from: number } | null;
  #lastResult: HomeMoveResult | null = null;

  constructor(
    private readonly host: SwitchoverHost,
    private readonly record: PrimaryRecord,
    private readonly owner: {
      promote(epoch: number, installed: Installed): void;
      keepResult(requestKey: string, result: HomeMoveResult): void;
    },
  ) {
    this.undecided = record.sweep();
  }

  get isReceiving(): boolean {
    return this.#incoming !== null;
  }

  get trouble(): string | null {
    if (this.undecided === null && this.#incoming?.isUncertain !== true) return null;
    return 'it is waiting for the former primary to confirm the switchover';
  }

  serve(peer: number, rpc: RpcPeer): void {
    const handle = handleSwitchover(rpc);
    const folder = (move: string) => this.#require(peer, move).folder;
    handle('home.receive', (params) => this.#receive(peer, params));
    handle('home.offer', async ({ move, path, size, offset }, body) => ({
      missing: await folder(move).offer(path, size, offset, body),
    }));
    handle('home.part', ({ move, path, offset }, body) => {
      folder(move).part(path, offset, body);
      return {};
    });
    handle('home.cut', ({ move, path, size }) => {
      folder(move).cut(path, size);
      return {};
    });
    handle('home.removed', ({ move, path }) => {
      folder(move).removed(path);
      return {};
    });
    handle('home.program', ({ move, hash }, body) => {
      this.#require(peer, move);
      return this.host.programs.keep(hash, body.slice()).then(() => ({}));
    });
    handle('home.sync', ({ move }) =>
      folder(move)
        .sync()
        .then(() => ({})),
    );
    handle('home.install', ({ move, batches }, body) =>
      this.#install(this.#require(peer, move), body, batches),
    );
    handle('home.activate', (params) => this.#activate(peer, params));
    handle('home.callOff', ({ move }) => {
      const incoming = this.#incoming;
      if (incoming?.move !== move || incoming.from !== peer) return {};
      this.#cancel(incoming);
      this.record.dropFormer();
      return {};
    });
  }

  /** Commits or cancels what is pending here, given where `peer` says the primary is. */
  decide(peer: number, place: HomePlace): void {
    const incoming = this.#incoming;
    if (incoming !== null) {
      const isMine = place.index === this.host.index && place.epoch === incoming.epoch;
      if (isMine && incoming.installed !== null) this.#commit(incoming);
      else if (place.epoch >= incoming.epoch) this.#cancel(incoming);
      else if (incoming.isUncertain && peer === incoming.from) this.#cancel(incoming);
    }
    const { undecided } = this;
    if (undecided === null) return;
    const isMine = place.index === this.host.index && place.epoch === undecided.epoch;
    if (isMine || (place.epoch < undecided.epoch && peer !== undecided.from)) return;
    this.undecided = null;
    this.record.drop(undecided.epoch);
  }

  peerLost(peer: number): void {
    const incoming = this.#incoming;
    if (incoming?.from !== peer) return;
    if (incoming.installed === null) this.#cancel(incoming);
    else incoming.isUncertain = true;
  }

  #receive(peer: number, { move, epoch, usedBytes, linked }: SwitchoverParams<'home.receive'>): object {
    const { host, record } = this;
    if (peer !== record.place.index || epoch <= record.place.epoch || host.seat() !== null) {
      throw new DrvsError(
        'StateConflict',
        msg`this container does not know container ${peer} as the DRVM’s primary`,
      );
    }
    if (usedBytes > host.diskBytes()) {
      throw new DrvsError(
        'InsufficientResources',
        msg`the files of the DRVM take ${usedBytes} bytes; the disk of its slice on ${host.nodes.nameOf(host.index)} has ${host.diskBytes()}`,
        {
          hint: 'Give that slice more disk, or remove files.',
          details: { class: 'diskGiB', used: usedBytes, limit: host.diskBytes() },
        },
      );
    }
    if (hostFiles.free(record.folderOf(0)) < HOST_MARGIN_BYTES) throw nodeDiskFull();
    const apart = linked.filter((index) => host.control(index) === undefined);
    if (apart.length > 0) {
      throw new DrvsError(
        'ContainerUnreachable',
        msg`${host.nodes.nameOf(host.index)} has no link to ${apart.map((index) => host.nodes.nameOf(index)).join(', ')}`,
        { hint: 'The primary must reach all nodes of the DRVM.' },
      );
    }
    if (this.#incoming !== null) this.#cancel(this.#incoming);
    host.unfollow();
    if (this.undecided !== null) record.drop(this.undecided.epoch);
    this.undecided = null;
    const folder = new IncomingFolder(record.begin(epoch), record.former);
    this.#incoming = { move, epoch, from: peer, folder, installed: null, isUncertain: false };
    return { hasFiles: folder.hasFormer };
  }

  #require(peer: number, move: string): Incoming {
    const incoming = this.#incoming;
    if (incoming?.from === peer && incoming.move === move && incoming.installed === null) return incoming;
    throw new DrvsError('StateConflict', 'no switchover with this number is in progress here');
  }

  async #install(incoming: Incoming, body: Uint8Array, batches?: number): Promise<object> {
    const { host, record } = this;
    const { folder, epoch, from } = incoming;
    const state = parseState(body);
    await folder.sync();
    if (this.#incoming !== incoming) throw new DrvsError('Cancelled', 'the move was cancelled');
    folder.close();
    if (batches !== undefined) {
      this.#incoming = null;
      host.follow(from, epoch, folder.path, state, batches);
      record.completed(epoch);
      return {};
    }
    const incarnations = new Map(host.nodes.all().map(({ index }) => [index, host.incarnationOf(index)]));
    const seat = host.open(folder.path, state);
    host.ipc.primaryChange.pauseServers();
    incoming.installed = { seat, places: state.places, incarnations };
    record.completed(epoch);
    record.setPrepared(epoch, from);
    host.onStep('prepared');
    return {};
  }

  #activate(peer: number, params: SwitchoverParams<'home.activate'>): HomeMoveResult {
    const began = performance.now();
    const { move, requestKey, bytes, files, rounds, frozenMs, sinceMs } = params;
    const incoming = this.#incoming;
    if (incoming?.move === move && incoming.from === peer && incoming.installed !== null) {
      this.#commit(incoming);
      const spentMs = performance.now() - began;
      const { index, epoch } = this.record.place;
      const times = { pauseMs: frozenMs + spentMs, totalMs: sinceMs + spentMs };
      this.#lastResult = { home: index, homeEpoch: epoch, bytes, files, rounds, ...times };
    }
    const known = this.#lastResult;
    if (known?.homeEpoch !== this.record.place.epoch || this.host.seat() === null)
      throw new DrvsError('StateConflict', 'no primary state has been installed here');
    this.owner.keepResult(requestKey, known);
    return known;
  }

  #commit({ epoch, installed }: Incoming): void {
    this.#incoming = null;
    this.owner.promote(epoch, installed!);
  }

  #cancel({ folder, installed, epoch }: Incoming): void {
    this.#incoming = null;
    folder.close();
    if (installed !== null) {
      this.host.ipc.primaryChange.dropServers();
      abandonSeat(installed.seat);
    }
    this.record.drop(epoch);
  }
}
