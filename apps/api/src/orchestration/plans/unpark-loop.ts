import { DrvsError, NODE_DOWN_AFTER_MS } from '@drvs/contracts';
import { Injectable, Logger } from '@nestjs/common';
import { FENCED } from '../../cluster/nodes/fenced.js';
import { systemActor } from '../../platform/access/actor.js';
import { LedgerSession } from '../../platform/background-jobs/ledger-session.js';
import { Recurring } from '../../platform/background-jobs/recurring.js';
import { RecurringService } from '../../platform/background-jobs/recurring-service.js';
import { Database } from '../../platform/database/database.js';
import { DrainsService } from './drains.service.js';

const POLL_INTERVAL_MS = 5_000;
const MAX_BACKOFF_MS = 600_000;
const PLANNER = systemActor('planner');

/** Brings back the parked slices that no restore has: their node was uncordoned in another way, or their DRVM was busy. */
@Injectable()
export class UnparkLoop extends RecurringService {
  readonly #logger = new Logger('Planner');
  /** By node id. The wait between two attempts grows with the time since the first. */
  readonly #attempts = new Map<string, { firstMs: number; nextMs: number }>();
  #fencedSlices = 0;
  protected readonly rounds = new Recurring(POLL_INTERVAL_MS, (signal) => this.#round(signal), this.#logger);

  constructor(
    private readonly database: Database,
    private readonly session: LedgerSession,
    private readonly drains: DrainsService,
  ) {
    super();
  }

  /** A fence or an evacuation may be all that a parked slice has waited for. */
  async #retryAfterFence(): Promise<void> {
    const count = await this.database.unrestricted.slice.count({ where: { node: FENCED } });
    if (count !== this.#fencedSlices) this.#attempts.clear();
    this.#fencedSlices = count;
  }

  async #round(signal?: AbortSignal): Promise<void> {
    const nodes = await this.database.unrestricted.node.findMany({
      where: {
        wantedState: 'active',
        lastSeenAt: { gt: new Date(Date.now() - NODE_DOWN_AFTER_MS) },
        slices: { some: { parking: { not: null } } },
      },
      select: { id: true, name: true },
    });
    if (nodes.length > 0) await this.#retryAfterFence();
    for (const id of this.#attempts.keys())
      if (!nodes.some((node) => node.id === id)) this.#attempts.delete(id);
    for (const { id, name } of nodes) {
      const nowMs = performance.now();
      const known = this.#attempts.get(id);
      if (known && nowMs < known.nextMs) continue;
      const firstMs = known?.firstMs ?? nowMs;
      this.#attempts.set(id, { firstMs, nextMs: nowMs + Math.min(MAX_BACKOFF_MS, (nowMs - firstMs) / 2) });
      // A restore that is under way gets one round for it.
      if (!known) continue;
      try {
        await this.session.alone('unpark', () => this.drains.unpark(PLANNER, { id, name }), signal);
      } catch (error) {
        const { code, message } = DrvsError.from(error);
        if (code !== 'OperationUnderWay') this.#logger.warn(`unparking the slices of ${name}: ${message}`);
      }
    }
  }
}
