/**
 * Which supervisor is the primary, and this one's changes to and from that role. The claims on the pool decide
 * (state/claims.ts). The spec overrides them unless its epoch is older: the control plane has then replaced the former primary,
 * which may still run (state/term-folder.ts).
 */

import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { DrvsError, type HomeMoveResult, type HomePlace, type Localizable, msg } from '@drvs/contracts';
import { SerialQueue, within } from '@drvs/drvmm-core/async';
import { Changes } from '../driver/changes.js';
import { redirectTo } from '../driver/forwarded-call.js';
import type { DrvmMethod } from '../driver/methods.js';
import type { StateFolder } from '../processes/state-folder.js';
import { requireSendable } from './primary/handover-size.js';
import type { PrimaryMethods, TaskSystem } from './primary/task-system.js';
import { Handover, readTable } from './primary/task-table.js';
import type { TermOptions } from './primary/term.js';
import { type Claim, callPeer, servePeers } from './slice/protocol.js';
import type { Slice } from './slice/slice.js';
import { latestClaim, stakeClaim } from './state/claims.js';
import { TermFolder } from './state/term-folder.js';

const RETRY_MS = 2_000;
const ON_PRIMARY_WAIT_MS = 15_000;
/** How long a move waits for starts and migrations in progress. Other requests wait meanwhile. */
const QUIESCE_TIMEOUT_MS = 20_000;
/** How long a request waits for a change of the role. */
const SETTLE_TIMEOUT_MS = 25_000;

/** The primary of a kind for one term: the shared task system, and the kind's own parts. */
export interface Primary extends Pick<TaskSystem, 'open' | 'handOver' | 'stop'> {
  readonly system: TaskSystem;
  readonly methods: PrimaryMethods;
  /** Why the DRVM is not ready. */
  readonly trouble?: Localizable | null;
  /** @returns what a request must wait for, if anything. That rejects if the request is refused. */
  admit(method: DrvmMethod, params: unknown, signal: AbortSignal): Promise<void> | undefined;
  /** How much must leave a slice before it can be removed. */
  countOn(index: number): number;
  /** Runs before a move, while new requests wait. @throws DrvsError if a move to that slice would harm a user */
  prepareMove?(index: number): Promise<void>;
}

interface RoleOptions<P> extends Pick<TermOptions, 'peers' | 'spec' | 'emit' | 'isStorageOnly' | 'restart'> {
  readonly slice: Slice;
  /** Runs beside the opening of a new primary, and never throws. */
  onPrimary(): Promise<void>;
  /** That slice is no longer the primary. */
  onReplaced(index: number): void;
  /** Reads what else a primary needs of the state folder. */
  preparePrimary(state: StateFolder): Promise<(options: TermOptions, table: Handover) => P>;
}

export class Role<P extends Primary = Primary> {
  /** The primary as far as it is known here. */
  place: Claim;
  primary: P | null = null;
  /** Why the last change of the role failed. It is being retried. */
  failure: DrvsError | null = null;
  /** The index that this primary is moving to. */
  movingTo: number | null = null;
  /** The table with its sessions, while no primary has it; good for this term only. */
  #handover: { term: number; table: Handover } | null = null;
  readonly #turns = new SerialQueue();
  #changing = 0;
  #isClosed = false;
  readonly #changes = new Changes();

  constructor(private readonly o: RoleOptions<P>) {
    this.place = { ...this.#specPlace(), term: 0 };
    servePeers(o.peers, 'primary.prepare', async ({ needed }) => this.#prepare(needed));
    servePeers(o.peers, 'primary.takeOver', async (claim, _from, { body }) => {
      const table = Handover.parse(JSON.parse(Buffer.from(body).toString()));
      await this.#inTurn(() => this.#takeOver(claim, table));
      return {};
    });
  }

  get isChanging(): boolean {
    return this.#changing > 0;
  }

  /** Resolves when no change is in progress, or after some time. */
  async settled(signal: AbortSignal): Promise<void> {
    await this.#changes.within(SETTLE_TIMEOUT_MS, () => !this.isChanging, signal);
  }

  redirect(): DrvsError {
    return redirectTo(this.place, this.o.peers.nameOf(this.place.index));
  }

  /** Another supervisor acts as the primary. @throws DrvsError if a later one is known */
  follow(claim: Claim): void {
    if (claim.term < this.place.term || claim.epoch < this.place.epoch) throw this.redirect();
    this.#setPlace(claim);
  }

  /** From a redirect or a spec. */
  learn(place: HomePlace): void {
    if (place.epoch > this.place.epoch && place.index !== this.o.peers.self)
      this.#setPlace({ ...this.place, ...place });
  }

  specChanged(): void {
    const named = this.#specPlace();
    if (
      named.epoch < this.place.epoch ||
      (named.epoch === this.place.epoch && named.index === this.place.index)
    )
      return;
    this.learn(named);
    if (this.o.slice.isOpen) void this.reconcile();
  }

  /** Takes or gives up the role as the pool and the spec say. It tries until it succeeds. */
  async reconcile(): Promise<void> {
    while (!this.#isClosed) {
      try {
        await this.#inTurn(() => this.#reconcile());
        this.failure = null;
        return;
      } catch (error) {
        this.failure = DrvsError.from(error);
        await delay(RETRY_MS, undefined, { ref: false });
      }
    }
  }

  /** @throws DrvsError, and then this supervisor stays the primary */
  move(to: number): Promise<HomeMoveResult> {
    return this.#inTurn(() => {
      this.movingTo = to;
      return this.#move(to).finally(() => {
        this.movingTo = null;
      });
    });
  }

  close(): void {
    this.#isClosed = true;
    this.#stepDown();
  }

  async #reconcile(): Promise<void> {
    const { self } = this.o.peers;
    let latest = await latestClaim(this.#state());
    for (;;) {
      const named = this.#specPlace();
      // A primary may have called since the pool was read, or the pool's listing may be cached.
      if (this.place.term > (latest?.term ?? 0) && this.place.index !== self) latest = this.place;
      const { index, epoch } = latest !== null && latest.epoch > named.epoch ? latest : named;
      const term = latest?.term ?? 0;
      if (index !== self) return this.#setPlace({ index, epoch, term });
      const held = this.primary?.system.parts.claim;
      if (held?.term === term && held.epoch === epoch) return;
      await this.#vacate();
      // The term of a takeover that has failed halfway is still this supervisor's.
      const isResumed = latest?.index === self && latest.epoch === epoch && this.#handover?.term === term;
      latest = await stakeClaim(this.#state(), { index, epoch, term: isResumed ? term : term + 1 });
      if (latest.index === self && latest.epoch === epoch) return this.#open(latest);
    }
  }

  /** Closes this supervisor's primary, and keeps its tasks for the next term. */
  async #vacate(): Promise<Handover | null> {
    const { primary } = this;
    if (primary === null) return null;
    const table = await primary.handOver(QUIESCE_TIMEOUT_MS);
    if (table === null) {
      throw new DrvsError('OperationUnderWay', 'the primary cannot move while a task starts or migrates', {
        hint: 'Try again when that has finished.',
      });
    }
    this.#stepDown();
    this.#handover = { term: primary.system.parts.claim.term + 1, table };
    return table;
  }

  async #open(claim: Claim): Promise<void> {
    const { slice, peers, emit } = this.o;
    const stateFolder = new TermFolder(this.#state(), claim, (successor) => this.#yieldTo(successor, claim));
    const handed = this.#handover?.term === claim.term ? this.#handover.table : null;
    await stateFolder.takeOver(handed !== null);
    const table = handed ?? (await readTable(stateFolder));
    const createPrimary = await this.o.preparePrimary(stateFolder);
    // Through the guard, because a primary that was replaced does not know which uploads are in use.
    await slice.files.serve(() =>
      stateFolder.guard(
        async () =>
          this.primary?.system.parts.table.filesInUse() ??
          table.tasks.flatMap(({ record }) => record.temporaryFiles ?? []),
      ),
    );
    if (this.#isClosed) return;
    // A later primary may have joined this slice meanwhile.
    if (this.place.term > claim.term) return slice.files.stopServing();
    const former = this.place;
    this.#setPlace(claim);
    this.#handover = null;
    this.primary = createPrimary(
      { ...this.o, claim, stateFolder, files: slice.files, superseded: () => void this.reconcile() },
      table,
    );
    const node = peers.nameOf(peers.self);
    if (former.index !== claim.index) {
      const takeoverEpoch = handed ? undefined : claim.epoch;
      emit({
        kind: 'home.moved',
        pid: null,
        node,
        text: `the primary of the DRVM is now ${node}`,
        takeoverEpoch,
      });
    } else if (
      !handed &&
      this.primary.system.parts.table.alive().some(({ record }) => !record.suspended && !record.queued)
    )
      emit({ kind: 'system.restarted', pid: null, node, text: 'the primary container was restarted' });
    // Requests wait meanwhile, so the rest goes on in the background.
    await Promise.all([this.primary.open(), within(ON_PRIMARY_WAIT_MS, this.o.onPrimary())]);
  }

  async #move(to: number): Promise<HomeMoveResult> {
    const beganMs = performance.now();
    const { primary } = this;
    const { peers } = this.o;
    if (primary === null) throw this.redirect();
    const { claim, nodes, table } = primary.system.parts;
    const { epoch, term } = claim;
    const result = { home: to, homeEpoch: epoch, bytes: 0, files: 0, pauseMs: 0, totalMs: 0, rounds: 0 };
    if (to === peers.self) return result;
    if (!peers.has(to)) throw new DrvsError('NotFound', msg`the DRVM has no container ${to}`);
    nodes.require(to);
    await primary.prepareMove?.(to);
    const needed = table
      .alive()
      .flatMap(({ state, index }) => (state === 'lost' || !peers.isUp(index) ? [] : [index]));
    await callPeer(peers, to, 'primary.prepare', { needed: [...new Set(needed)] });
    await primary.system.flush();
    const pausedMs = performance.now();
    const body = Buffer.from(JSON.stringify(await this.#vacate()));
    await this.#handOver({ index: to, epoch: epoch + 1, term: term + 1 }, body);
    const nowMs = performance.now();
    return {
      ...result,
      homeEpoch: epoch + 1,
      bytes: body.length,
      pauseMs: nowMs - pausedMs,
      totalMs: nowMs - beganMs,
      rounds: 1,
    };
  }

  /** If the target does not confirm, both may claim the next term, and the pool lets one win. */
  async #handOver(claim: Claim, body: Uint8Array): Promise<void> {
    try {
      requireSendable(body);
      await callPeer(this.o.peers, claim.index, 'primary.takeOver', claim, { body });
      this.#setPlace(claim);
    } catch (error) {
      await this.#reconcile().catch(() => void this.reconcile());
      if (this.place.index !== claim.index) throw error;
    }
  }

  #prepare(needed: readonly number[]): Record<string, never> {
    const { peers } = this.o;
    const missing = needed.find((index) => !peers.isUp(index));
    if (missing === undefined) return {};
    throw new DrvsError(
      'NodeUnreachable',
      msg`${peers.nameOf(peers.self)} has no link to ${peers.nameOf(missing)}`,
      {
        hint: 'See `drvs node list`, then try again.',
      },
    );
  }

  async #takeOver(claim: Claim, table: Handover): Promise<void> {
    if (this.#isClosed) throw new DrvsError('StateConflict', 'the container is stopping');
    this.#handover = { term: claim.term, table };
    try {
      const winner = await stakeClaim(this.#state(), claim);
      if (winner.index !== claim.index)
        throw new DrvsError('StateConflict', 'the move of the primary was called off');
      await this.#open(claim);
    } catch (error) {
      void this.reconcile();
      throw error;
    }
  }

  #setPlace(claim: Claim): void {
    const { peers } = this.o;
    const former = this.place.index;
    this.place = claim;
    if (former !== claim.index) this.o.onReplaced(former);
    if (claim.index === peers.self) return;
    this.#stepDown();
    if (claim.term >= (this.#handover?.term ?? 0)) this.#handover = null;
  }

  #stepDown(): void {
    if (this.primary === null) return;
    this.primary.system.close();
    this.primary = null;
    this.o.slice.files.stopServing();
  }

  #specPlace(): HomePlace {
    const { home, homeEpoch = 0 } = this.o.spec();
    return { index: home, epoch: homeEpoch };
  }

  #state(): StateFolder {
    const { layout, files } = this.o.slice;
    return { path: join(layout.poolFolder, 'state'), guard: (work) => files.guard(work) };
  }

  /** Steps down before the refused access returns, so that the primary of `claim` neither acts on that failure nor acknowledges output. */
  #yieldTo(successor: Claim, claim: Claim): DrvsError {
    if (this.primary?.system.parts.claim === claim) {
      this.#setPlace(successor);
      void this.reconcile();
    }
    return redirectTo(successor, this.o.peers.nameOf(successor.index));
  }

  #inTurn<T>(work: () => Promise<T>): Promise<T> {
    this.#changing++;
    return this.#turns.run(work).finally(() => {
      this.#changing--;
      this.#changes.notify();
    });
  }
}
