import { type CpuChange, type CpuSlice, isIdle, planLending } from '@drvs/policy';
import { Injectable, Logger } from '@nestjs/common';
import { sliceRepository } from '../../cluster/slices/slice.repository.js';
import { LedgerSession } from '../../platform/background-jobs/ledger-session.js';
import { Recurring } from '../../platform/background-jobs/recurring.js';
import { RecurringService } from '../../platform/background-jobs/recurring-service.js';
import { Database, type Transaction } from '../../platform/database/database.js';
import { CAPACITY_EXCEEDED, sqlState } from '../../platform/database/sql-state.js';
import { recordEvent } from '../../platform/events/record-event.js';
import { settingRepository } from '../../platform/settings/setting.repository.js';
import { SettingsService } from '../../platform/settings/settings.service.js';
import { SliceChanges } from '../slice-changes/slice-changes.js';
import { SpecPush } from '../specs/spec-push.js';

const POLL_INTERVAL_MS = 500;
const ORPHANS_EVERY_MS = 10_000;
const ORPHAN_MS = 60_000;
const LOCK = 'drvs.lending';
/** In the ledger while there may be loans of CPU that are lending's to take back. */
const LENDS = 'lending.lends';

/** SQL: the nodes where a slice has borrowed or lent CPU, or may borrow. */
const concernedNodes = (isOn: boolean): string => `SELECT DISTINCT node_id FROM slice
  WHERE held_cpu_milli <> cpu_milli OR (${isOn} AND ceiling_cpu_milli > cpu_milli AND container_state = 'running')`;

interface LendingRow {
  id: string;
  node_id: string;
  node: string;
  drvm_id: string;
  drvm: string;
  tenant_id: string;
  tenant: string;
  weight: number;
  guaranteed: number;
  ceiling: number;
  held: number;
  used: number;
  capacity: number;
  is_fixed: boolean;
  is_stopped: boolean;
}

/** Its guarantee, its ceiling or what it holds has changed since the plan was made. */
class Overtaken extends Error {}

/**
 * Lends what idle DRVMs do not use of their CPU to those that want more, and returns it: one API process checks
 * at what is used every POLL_INTERVAL_MS and changes what slices hold in the ledger, where the database refuses that more is
 * held of a node than it has. The containers get their new limits at once, by whichever process holds the channel of
 * their node; those that cannot be reached get them with the next report (Reconciliation).
 *
 * What is held of CPU has one master: this, while lending is on. Switched off, it takes back what was lent, once, and
 * from then on leaves to plans what is held.
 */
@Injectable()
export class Lending extends RecurringService {
  readonly #logger = new Logger('Lending');
  readonly #idleSince = new Map<string, number>();
  protected readonly rounds = new Recurring(POLL_INTERVAL_MS, (signal) => this.#check(signal), this.#logger);
  #orphansAt = 0;
  #isMarked = false;

  constructor(
    private readonly database: Database,
    private readonly session: LedgerSession,
    private readonly settings: SettingsService,
    private readonly specs: SpecPush,
    private readonly changes: SliceChanges,
  ) {
    super();
  }

  override async stop(): Promise<void> {
    await super.stop();
    await this.session.unlock(LOCK);
  }

  async #check(stop: AbortSignal): Promise<void> {
    if (await this.#hasNoWork()) return this.#idleSince.clear();
    if (!(await this.session.lead(LOCK))) return;
    const signal = this.session.whileHeld(LOCK, stop);
    const now = Date.now();
    if (now - this.#orphansAt >= ORPHANS_EVERY_MS) {
      this.#orphansAt = now;
      await this.changes.endOrphans({
        key: `orphans.${now}`,
        withinMs: ORPHAN_MS,
        signal,
      });
    }
    const isOn = await this.settings.get('lending.enabled');
    if (isOn) await this.#mark();
    else if (!(await this.#mayHaveLent())) return;
    const hasChanged = await this.#change(isOn, now, signal);
    if (!isOn && !hasChanged) await this.#unmark();
  }

  /** Whether the leader can skip a round, as it mostly can in a cluster without ceilings. */
  async #hasNoWork(): Promise<boolean> {
    return (
      this.#isMarked &&
      !this.session.whileHeld(LOCK).aborted &&
      Date.now() - this.#orphansAt < ORPHANS_EVERY_MS &&
      (await this.settings.get('lending.enabled')) &&
      !(await this.database.exists({ name: 'lending-nodes', text: concernedNodes(true) }))
    );
  }

  /** False when everybody holds what they should. */
  async #change(isOn: boolean, now: number, signal: AbortSignal): Promise<boolean> {
    const rows = await this.#rows(isOn);
    this.#watchIdle(rows, now);
    const slices = rows.map((row) => sliceOf(row, isOn, this.#idleSince.get(row.id) ?? null));
    const capacity = new Map(rows.map((row) => [row.node_id, row.capacity]));
    const plan = planLending(slices, capacity, now);
    const byId = new Map(rows.map((row) => [row.id, row]));
    for (const [nodeId, changes] of Map.groupBy(plan, (change) => change.nodeId)) {
      signal.throwIfAborted();
      if (await this.#write(nodeId, changes, byId)) await this.#push(nodeId, changes, byId);
    }
    return plan.length > 0;
  }

  async #mark(): Promise<void> {
    if (this.#isMarked) return;
    await settingRepository.put(this.database.unrestricted, LENDS, true);
    this.#isMarked = true;
  }

  async #unmark(): Promise<void> {
    this.#isMarked = false;
    await settingRepository.remove(this.database.unrestricted, LENDS);
  }

  async #mayHaveLent(): Promise<boolean> {
    return this.#isMarked || (await this.database.unrestricted.setting.count({ where: { key: LENDS } })) > 0;
  }

  /** Of nodes that are up: all slices where somebody may borrow, or has; nobody else is concerned. */
  #rows(isOn: boolean): Promise<LendingRow[]> {
    // Without parameters, PostgreSQL plans it once. Planning takes ten times as long as running it.
    const text = `
      WITH concerned AS (${concernedNodes(isOn)})
      SELECT s.id::text, s.node_id::text, n.name AS node, s.drvm_id::text, d.name AS drvm, s.tenant_id::text,
        t.name AS tenant, t.weight, s.cpu_milli AS guaranteed, s.ceiling_cpu_milli AS ceiling,
        s.held_cpu_milli AS held,
        -- Waiting jobs would use more, also where those that run leave their CPUs idle.
        CASE WHEN EXISTS (SELECT FROM slice p WHERE p.drvm_id = s.drvm_id AND p.waiting_jobs > 0)
          THEN s.held_cpu_milli
          ELSE s.used_cpu_milli + coalesce((s.loans #>> '{toClasses,cpuMilli}')::int, 0) END AS used,
        floor((i.total - i.reserved) * i.allocation_ratio)::int AS capacity,
        (s.leaving OR s.certificate IS NULL OR d.state = 'creating' OR EXISTS (
          SELECT FROM slice_change c WHERE c.drvm_id = d.id AND c.ended_at IS NULL) OR EXISTS (
          SELECT FROM operation o WHERE o.drvm_id = d.id AND o.state IN ('queued', 'running') AND o.kind LIKE 'drvm.%'))
          AS is_fixed,
        d.wanted_state = 'stopped' AND d.state = 'stopped' AS is_stopped
      FROM slice s
        JOIN concerned USING (node_id)
        JOIN node n ON n.id = s.node_id
        JOIN drvm d ON d.id = s.drvm_id
        JOIN tenant t ON t.id = s.tenant_id
        JOIN inventory i ON i.node_id = s.node_id AND i.class = 'cpuMilli'
      WHERE NOT s.is_released
      ORDER BY s.node_id, s.id`;
    return this.database.readSystem<LendingRow>({ name: `lending-${isOn}`, text }, []);
  }

  #watchIdle(rows: readonly LendingRow[], now: number): void {
    const seen = new Set<string>();
    for (const { id, used, held, guaranteed } of rows) {
      seen.add(id);
      if (!isIdle({ used, held, guaranteed })) this.#idleSince.delete(id);
      else if (!this.#idleSince.has(id)) this.#idleSince.set(id, now);
    }
    for (const id of this.#idleSince.keys()) if (!seen.has(id)) this.#idleSince.delete(id);
  }

  /** False when the ledger has changed meanwhile: the next check plans again. */
  async #write(
    nodeId: string,
    changes: readonly CpuChange[],
    rows: ReadonlyMap<string, LendingRow>,
  ): Promise<boolean> {
    try {
      await this.database.system(async (tx) => {
        await tx.$queryRaw`SELECT 1 FROM inventory WHERE node_id = ${nodeId}::uuid ORDER BY class FOR UPDATE`;
        // What is returned first makes room for what is lent.
        for (const change of [...changes].sort((a, b) => a.to - a.from - (b.to - b.from))) {
          const row = rows.get(change.id)!;
          const { count } = await sliceRepository.setHeldCpu(
            tx,
            change.id,
            { held: change.from, guaranteed: row.guaranteed, ceiling: row.ceiling },
            change.to,
          );
          if (count === 0) throw new Overtaken();
          await announce(tx, row, change);
        }
      });
      return true;
    } catch (error) {
      if (error instanceof Overtaken || sqlState(error) === CAPACITY_EXCEEDED) return false;
      throw error;
    }
  }

  /** What shrinks first, so that a node is not asked for more than it has. */
  async #push(
    nodeId: string,
    changes: readonly CpuChange[],
    rows: ReadonlyMap<string, LendingRow>,
  ): Promise<void> {
    for (const shrinks of [true, false]) {
      const now = changes.filter(({ from, to }) => to < from === shrinks);
      await this.specs.pushAll(now.map(({ id }) => ({ drvmId: rows.get(id)!.drvm_id, nodeId })));
    }
  }
}

function sliceOf(row: LendingRow, isOn: boolean, idleSinceMs: number | null): CpuSlice {
  const { id, weight, guaranteed, ceiling, held, used, is_fixed: isFixed, is_stopped: isStopped } = row;
  return {
    id,
    nodeId: row.node_id,
    drvmId: row.drvm_id,
    tenantId: row.tenant_id,
    weight,
    guaranteed,
    ceiling,
    held,
    used,
    idleSinceMs,
    // Switched off, everybody gets back to what is guaranteed.
    isFixed: isFixed || !isOn,
    isStopped,
  };
}

const vcpus = (milli: number): string => `${milli / 1000} vCPU`;

/** Events for the start and end of a loan, separately for each side: one tenant learns nothing about the other. */
async function announce(tx: Transaction, row: LendingRow, { from, to }: CpuChange): Promise<void> {
  const { guaranteed, drvm, node } = row;
  const side = (held: number): number => Math.sign(held - guaranteed);
  if (side(from) === side(to)) return;
  const sideOf = (held: number): string => (held > guaranteed ? 'borrower' : 'lender');
  const about = {
    tenantId: row.tenant_id,
    tenant: row.tenant,
    drvmId: row.drvm_id,
    drvm,
    nodeId: row.node_id,
    node,
  };
  const ended = {
    '-1': `${drvm} has all of its ${vcpus(guaranteed)} on ${node} again`,
    '1': `${drvm} has returned the ${vcpus(from - guaranteed)} that it had borrowed on ${node}`,
  }[String(side(from))];
  if (ended !== undefined) {
    const data = { cpu: Math.abs(from - guaranteed) / 1000, side: sideOf(from) };
    await recordEvent(tx, { ...about, kind: 'loan.returned', text: ended, data });
  }
  const begun = {
    '-1': `${vcpus(guaranteed - to)} that ${drvm} does not use on ${node} are lent until it does`,
    '1': `${drvm} borrows ${vcpus(to - guaranteed)} on ${node}: it wants more than its ${vcpus(guaranteed)}`,
  }[String(side(to))];
  if (begun !== undefined) {
    const data = { cpu: Math.abs(to - guaranteed) / 1000, side: sideOf(to) };
    await recordEvent(tx, { ...about, kind: 'loan.lent', text: begun, data });
  }
}
