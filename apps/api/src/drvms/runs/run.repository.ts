import { type ExitStatus, type OffsetRange, RUN_TAIL_BYTES, type RunView } from '@drvs/contracts';
import type { Prisma, Run } from '../../gen/client.js';
import type { Transaction } from '../../platform/database/database.js';

/** Of one DRVM. */
const MAX_DRVM_KEPT_BYTES = 16 * RUN_TAIL_BYTES;
const MAX_DRVM_RUNS = 500;
/** How often the output of a running program is saved. */
const CHECK_EVERY_MS = 60_000;

export type NewRun = Pick<Run, 'drvmId' | 'pid' | 'requestKey' | 'command' | 'startedBy' | 'startedAt'>;

/** The output that followed a run's `outputBytes`. */
export interface MoreOutput {
  bytes: Uint8Array;
  /** The offset of the end of the output. */
  end: number;
  /** Some output before `bytes` is missing. */
  hasGap: boolean;
  /** How much of the output before `end` is in the DRVM's pool. */
  storedBytes: number;
  superseded?: OffsetRange[];
}

const keyOf = ({ drvmId, number }: Run) => ({ drvmId, number });
const OPEN = { checkAt: { not: null } };
const nextCheck = (): Date => new Date(Date.now() + CHECK_EVERY_MS);

/** A run is open while its DRVM may still have something to report about it. */
export const runRepository = {
  /** @returns null for a repeated request, which has started nothing */
  async add(tx: Transaction, run: NewRun): Promise<Run | null> {
    const { drvmId, pid, requestKey } = run;
    await tx.$executeRaw`SELECT pg_advisory_xact_lock(hashtextextended(${`run/${drvmId}`}, 0))`;
    const [known] = await tx.$queryRaw<{ last: number | null; isRepeated: boolean; isPidReused: boolean }[]>`
      SELECT max(number) AS last, bool_or(pid = ${pid} AND request_key = ${requestKey}) AS "isRepeated",
        bool_or(pid = ${pid} AND check_at IS NOT NULL) AS "isPidReused"
      FROM run WHERE drvm_id = ${drvmId}::uuid`;
    if (known?.isRepeated) return null;
    if (known?.isPidReused) await runRepository.abandon(tx, { drvmId, pid });
    return tx.run.create({ data: { ...run, number: (known?.last ?? 0) + 1, checkAt: nextCheck() } });
  },

  /** A final record from a backup, unless it is there already. @param tail its output, if the pool does not have it */
  async restore(tx: Transaction, run: Prisma.RunCreateManyInput, tail: Uint8Array): Promise<void> {
    const { count } = await tx.run.createMany({
      data: { ...run, keptBytes: tail.length },
      skipDuplicates: true,
    });
    if (count > 0 && tail.length > 0)
      await tx.$executeRaw`INSERT INTO run_output VALUES (${run.drvmId}::uuid, ${run.number}, ${tail})`;
  },

  /** Newest first. */
  open(tx: Transaction, where: { drvmId: string; pid?: number; number?: number }): Promise<Run[]> {
    return tx.run.findMany({ where: { ...where, ...OPEN }, orderBy: { number: 'desc' } });
  },

  /** The open runs of running DRVMs whose turn it is. No other API process gets the same. */
  async claimDue(tx: Transaction, limit: number): Promise<Run[]> {
    const keys = await tx.$queryRaw<{ drvmId: string; number: number }[]>`
      UPDATE run SET check_at = ${nextCheck()} WHERE (drvm_id, number) IN (
        SELECT r.drvm_id, r.number FROM run r JOIN drvm d ON d.id = r.drvm_id
        WHERE r.check_at <= ${new Date()} AND d.state IN ('running', 'degraded') AND d.wanted_state = 'running'
          AND d.suspended_at IS NULL
        ORDER BY r.check_at LIMIT ${limit} FOR UPDATE OF r SKIP LOCKED)
      RETURNING drvm_id::text AS "drvmId", number`;
    return keys.length === 0 ? [] : tx.run.findMany({ where: { OR: keys } });
  },

  /** Dates the end of the latest run with this pid. A node's clock may be wrong, so the time is kept within bounds. */
  async setEnd(tx: Transaction, drvmId: string, pid: number, at: Date): Promise<void> {
    await tx.$executeRaw`
      UPDATE run SET ended_at = greatest(started_at, least(${at}::timestamptz, ${new Date()}::timestamptz))
      WHERE drvm_id = ${drvmId}::uuid AND ended_at IS NULL
        AND number = (SELECT max(number) FROM run WHERE drvm_id = ${drvmId}::uuid AND pid = ${pid})`;
  },

  /** @param run as it was when the reading began. Others may have saved a part of the same output since. */
  async appendOutput(
    tx: Transaction,
    run: Run,
    { bytes, end, hasGap, storedBytes, superseded }: MoreOutput,
  ): Promise<void> {
    const { drvmId, number } = run;
    const [row] = await tx.$queryRaw<{ saved: bigint }[]>`
      SELECT output_bytes AS saved FROM run
      WHERE drvm_id = ${drvmId}::uuid AND number = ${number} AND check_at IS NOT NULL FOR UPDATE`;
    if (!row || end <= row.saved) return;
    const fresh = bytes.subarray(Math.max(0, bytes.length - (end - Number(row.saved))));
    const where = { drvmId_number: keyOf(run) };
    const isAdjacent = !hasGap || fresh.length === 0 || fresh.length < bytes.length;
    const before = isAdjacent && row.saved > 0 ? await tx.runOutput.findUnique({ where }) : null;
    const kept = Buffer.concat([before?.bytes ?? new Uint8Array(), fresh]).subarray(-RUN_TAIL_BYTES);
    await tx.$executeRaw`
      INSERT INTO run_output VALUES (${drvmId}::uuid, ${number}, ${kept})
      ON CONFLICT (drvm_id, number) DO UPDATE SET bytes = excluded.bytes`;
    await tx.run.updateMany({
      where: keyOf(run),
      data: { outputBytes: end, keptBytes: kept.length, storedBytes, superseded },
    });
  },

  async deleteOutput(tx: Transaction, run: Run): Promise<void> {
    await tx.run.updateMany({ where: keyOf(run), data: { keptBytes: 0, storedBytes: 0 } });
    await tx.runOutput.deleteMany({ where: keyOf(run) });
  },

  /** The pool no longer has the output of these runs. */
  async forgetStored(tx: Transaction, where: { drvmId: string; number?: number }): Promise<void> {
    await tx.run.updateMany({ where, data: { storedBytes: 0 } });
  },

  /** A program that exits when its DRVM's stop signals it has still been cut off. */
  async finish(tx: Transaction, run: Run, state: RunView['state'], exit: ExitStatus): Promise<void> {
    await tx.$executeRaw`
      UPDATE run SET state = CASE state WHEN 'stopped' THEN state ELSE ${state} END, check_at = NULL,
        exit_code = ${exit.exitCode}, signal = ${exit.signal}, reason = ${exit.reason}, cause = ${exit.cause ?? null}
      WHERE drvm_id = ${run.drvmId}::uuid AND number = ${run.number} AND check_at IS NOT NULL`;
  },

  /** The runs stay open: after its next start, the DRVM may have their last output. */
  async cutOff(tx: Transaction, drvmId: string, state: 'stopped' | 'lost'): Promise<void> {
    const now = new Date();
    await tx.run.updateMany({
      where: { drvmId, state: 'running', endedAt: null },
      data: { state, checkAt: now, endedAt: state === 'stopped' ? now : null },
    });
  },

  /** The DRVM no longer knows these runs. */
  async abandon(tx: Transaction, where: { drvmId: string; pid?: number; number?: number }): Promise<void> {
    await tx.$executeRaw`
      UPDATE run SET state = CASE state WHEN 'running' THEN 'lost' ELSE state END, check_at = NULL
      WHERE drvm_id = ${where.drvmId}::uuid AND check_at IS NOT NULL
        AND pid = coalesce(${where.pid ?? null}::int, pid) AND number = coalesce(${where.number ?? null}::int, number)`;
  },

  /**
   * Enforces the limits of one DRVM on its final records. The newest stay, up to half of each limit. Of the rest, the person
   * who holds the most loses their oldest first. A run stays while the pool has its output.
   * Rows that others are changing are left to the next time.
   */
  async prune(tx: Transaction, drvmId: string): Promise<void> {
    await tx.$executeRaw`
      WITH held AS (
        SELECT number, kept_bytes,
          CASE WHEN count(*) OVER newer > ${MAX_DRVM_RUNS / 2} THEN count(*) OVER own ELSE 0 END AS own_runs,
          CASE WHEN sum(kept_bytes) OVER newer > ${MAX_DRVM_KEPT_BYTES / 2} THEN sum(kept_bytes) OVER own ELSE 0 END AS own_bytes
        FROM run WHERE drvm_id = ${drvmId}::uuid AND check_at IS NULL
        WINDOW newer AS (ORDER BY number DESC), own AS (PARTITION BY person_id ORDER BY number DESC)
      ), ranked AS (
        SELECT number, row_number() OVER (ORDER BY own_runs, number DESC) AS place,
          sum(kept_bytes) OVER (ORDER BY own_bytes, number DESC) AS bytes FROM held
      ), excess AS (
        SELECT r.drvm_id, r.number, place > ${MAX_DRVM_RUNS} AND r.stored_bytes = 0 AS is_surplus
        FROM run r JOIN ranked USING (number)
        WHERE r.drvm_id = ${drvmId}::uuid
          AND ((place > ${MAX_DRVM_RUNS} AND r.stored_bytes = 0) OR (bytes > ${MAX_DRVM_KEPT_BYTES} AND r.kept_bytes > 0))
        FOR UPDATE OF r SKIP LOCKED
      ), emptied AS (
        UPDATE run SET kept_bytes = 0 WHERE (drvm_id, number, false) IN (SELECT * FROM excess)
      ), dropped AS (
        DELETE FROM run_output WHERE (drvm_id, number, false) IN (SELECT * FROM excess)
      )
      DELETE FROM run WHERE (drvm_id, number, true) IN (SELECT * FROM excess)`;
  },
};
