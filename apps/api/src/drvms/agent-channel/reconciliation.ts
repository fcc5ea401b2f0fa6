import { type ContainerState, DrvsError, msg, NODE_DOWN_AFTER_MS } from '@drvs/contracts';
import { within } from '@drvs/drvmm-core/async';
import { Injectable, Logger } from '@nestjs/common';
import type { AgentLink } from '../../cluster/agents/agent-link.js';
import { NodeSlices } from '../../cluster/agents/node-slices.js';
import { sliceRepository } from '../../cluster/slices/slice.repository.js';
import { OperationsService } from '../../operations/operations.service.js';
import { SYSTEM } from '../../platform/access/actor.js';
import { Database } from '../../platform/database/database.js';
import { violates } from '../../platform/database/sql-state.js';
import { isPresent, PRESENT } from '../../platform/resources/parking.js';
import { onDrvm } from '../model/drvm-view.js';
import { CopyReview } from '../quarantine/copy-review.js';
import { findSpecifiedDrvm, specOf } from '../specs/container-spec.js';

/** After an attempt to bring a DRVM to its wanted state, the next waits this long, and twice as long each time. */
const FIRST_BACKOFF_MS = 5_000;
const MAX_BACKOFF_MS = 60_000;
/** A container must be missed by this many reports in a row before it is started again. */
const MISSED_REPORTS = 2;
const STOP_GRACE_MS = 5_000;
const STOP_WAIT_MS = 1_000;
const UPDATE_TIMEOUT_MS = 10_000;

/**
 * Brings together what a node holds and what the ledger says that it should hold, at each report of the node:
 * - a folder whose deletion is recorded is erased, and one that the ledger cannot account for is quarantined (CopyReview);
 * - the peers of a container that has another address are updated;
 * - a container that should be stopped is stopped;
 * - a container that runs under an older specification than it should gets the newer one as it runs, and a stopped
 *   one when its owner, shares or lease have changed;
 * - a container that should run and is missing or stopped is brought back by a start of its DRVM. One that failed is
 *   its agent's to start again.
 * A DRVM with an operation under way is left alone: the operation knows what it does.
 */
@Injectable()
export class Reconciliation {
  readonly #logger = new Logger('Reconciliation');
  readonly #underWay = new Set<string>();
  readonly #notBefore = new Map<string, { atMs: number; backoffMs: number }>();
  readonly #firstReviews = new WeakMap<AgentLink, PromiseWithResolvers<void>>();
  readonly #missed = new Map<string, number>();

  constructor(
    private readonly database: Database,
    private readonly operations: OperationsService,
    private readonly slices: NodeSlices,
    private readonly copies: CopyReview,
  ) {}

  /** Until its first report is reviewed, a node may hold later specs than the ledger: nothing may overwrite them. */
  async untilReviewed(link: AgentLink): Promise<void> {
    await this.#firstReview(link).promise;
    if (link.peer.isClosed)
      throw new DrvsError('NodeUnreachable', msg`The agent of ${link.nodeName} has disconnected`);
  }

  #firstReview(link: AgentLink): PromiseWithResolvers<void> {
    return this.#firstReviews.getOrInsertComputed(link, () => {
      const review = Promise.withResolvers<void>();
      if (link.peer.isClosed) review.resolve();
      else link.peer.onClosed(() => review.resolve());
      return review;
    });
  }

  async compare(link: AgentLink, containers: readonly ContainerState[]): Promise<void> {
    const slices = await this.slices.of(link.nodeId);
    const held = new Map(containers.map((container) => [container.drvmId, container]));
    const quarantined = await this.copies.review(link, containers, slices);
    this.#firstReview(link).resolve();
    for (const { drvm, index, specGeneration, termsGeneration, certificate, host, parking } of slices) {
      if (drvm.isBusy || drvm.state === 'creating' || quarantined.includes(drvm.id)) continue;
      const container = held.get(drvm.id);
      if (container?.host && host !== null && container.host !== host)
        await sliceRepository.setHost(this.database.unrestricted, drvm.id, index, container.host);
      const state = container?.state ?? 'absent';
      const key = `${link.nodeId}/${drvm.id}`;
      if (drvm.state === 'running' && state === 'running') this.#notBefore.delete(drvm.id);
      const shouldRun = drvm.wantedState === 'running' && isPresent({ parking });
      const isMissing = shouldRun && (state === 'absent' || state === 'stopped') && !link.ranLately(drvm.id);
      const missed = isMissing ? (this.#missed.get(key) ?? 0) + 1 : 0;
      if (missed === 0) this.#missed.delete(key);
      else this.#missed.set(key, missed);
      if (missed >= MISSED_REPORTS) await this.#startAgain(link, drvm.id, drvm.name);
      else if (!shouldRun && ['starting', 'running', 'degraded'].includes(state)) {
        // A guest may take minutes to shut down, and the node's other DRVMs must not wait for it.
        await within(
          STOP_WAIT_MS,
          this.#once(`${key}/stop`, () => this.#stop(link, drvm.id)),
        );
      } else if (
        container &&
        certificate !== null &&
        (state === 'stopped'
          ? drvm.wantedState === 'stopped' &&
            container.generation > 0 &&
            container.generation < termsGeneration
          : container.generation < specGeneration)
      ) {
        await this.#once(`${key}/update`, () => this.#update(link, drvm.id, index));
      }
    }
  }

  /** What it lacks it missed while its node was away, or it was lent to it, or taken back, a moment ago. */
  async #update(link: AgentLink, drvmId: string, index: number): Promise<void> {
    const drvm = await findSpecifiedDrvm(this.database.unrestricted, drvmId);
    if (!drvm?.slices.some((slice) => slice.index === index && !slice.leaving)) return;
    try {
      await link.call('drvm.update', specOf(drvm, index), { timeoutMs: UPDATE_TIMEOUT_MS });
    } catch (error) {
      // Refused for what is in use there, or overtaken by a newer one: the next report shows which.
      this.#logger.warn(`${drvm.name} on ${link.nodeName}: ${(error as Error).message}`);
    }
  }

  /** The agent limits the time of the stop. After a failure, the next report tries again. */
  async #stop(link: AgentLink, drvmId: string): Promise<void> {
    await link
      .call('drvm.stop', { drvmId, graceMs: STOP_GRACE_MS }, { timeoutMs: Number.POSITIVE_INFINITY })
      .catch((error: Error) => this.#logger.warn(`stopping ${drvmId} on ${link.nodeName}: ${error.message}`));
  }

  async #startAgain(link: AgentLink, drvmId: string, name: string): Promise<void> {
    const last = this.#notBefore.get(drvmId);
    if (last && last.atMs > Date.now()) return;
    const downSince = new Date(Date.now() - NODE_DOWN_AFTER_MS);
    const away = await this.database.unrestricted.slice.count({
      where: { drvmId, ...PRESENT, node: { OR: [{ lastSeenAt: null }, { lastSeenAt: { lt: downSince } }] } },
    });
    if (away > 0) return;
    // On a busy API, reports wait their turn, and may be older than the container's start.
    const { result: current } = await link.call('drvm.list', {});
    if (current.some((container) => container.drvmId === drvmId && container.state !== 'stopped')) return;
    const backoffMs = last ? Math.min(2 * last.backoffMs, MAX_BACKOFF_MS) : FIRST_BACKOFF_MS;
    this.#notBefore.set(drvmId, { atMs: Date.now() + backoffMs, backoffMs });
    this.#logger.log(`the container of ${name} on ${link.nodeName} is missing; starting ${name} again`);
    try {
      await this.database.system(async (tx) => {
        const drvm = await tx.drvm.findUnique({ where: { id: drvmId } });
        if (drvm?.wantedState !== 'running') return;
        await this.operations.start(tx, {
          kind: 'drvm.start',
          ...onDrvm(drvm),
          params: { isAutomatic: true },
          actor: SYSTEM,
        });
      });
    } catch (error) {
      if (!violates(error, 'operation_one_per_drvm')) throw error;
    }
  }

  async #once(key: string, work: () => Promise<unknown>): Promise<void> {
    if (this.#underWay.has(key)) return;
    this.#underWay.add(key);
    try {
      await work();
    } finally {
      this.#underWay.delete(key);
    }
  }
}
