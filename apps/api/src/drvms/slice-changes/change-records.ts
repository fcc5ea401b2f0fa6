import { DrvsError, msg, type ResizeChange, type ResourceAmounts } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { z } from 'zod';
import { sliceRepository } from '../../cluster/slices/slice.repository.js';
import { Prisma, type SliceChange } from '../../gen/client.js';
import { operationRepository } from '../../operations/operation.repository.js';
import { requireNotQuarantined } from '../../operations/quarantine-guard.js';
import { Database, type Transaction, toJson } from '../../platform/database/database.js';
import { violates } from '../../platform/database/sql-state.js';
import { NOTHING_MOVED, SliceMove } from '../drain/slice-move.js';
import { CHANGING_DRVM, lockDrvm } from '../model/drvm-view.js';
import type { SliceTerms } from '../specs/container-spec.js';

export type SliceChangeKind = 'resize' | 'add' | 'remove' | 'move' | 'rebuild';

const Terms: z.ZodType<SliceTerms> = z.object({
  guaranteed: z.custom<ResourceAmounts>(),
  ceiling: z.custom<ResourceAmounts>(),
  held: z.custom<ResourceAmounts>(),
});
/** What a change needs to resume after a crash. */
const ChangeDetails = z.object({
  /** Of the slice that stays, comes, or goes. */
  sliceId: z.string(),
  nodeId: z.string(),
  /** Of a move: the slice that goes. */
  sourceId: z.string().optional(),
  sourceNodeId: z.string().optional(),
  /** Of a resize with a `sourceId`, which is an adopted merge: the processes that its rollback returns to the source. */
  pids: z.array(z.int()).optional(),
  /** Of a removal: the slice that everything goes to; by default to all that stay. */
  heirId: z.string().optional(),
  before: Terms.optional(),
  after: Terms.optional(),
  keepsLedger: z.boolean().optional(),
  /** The slice is parked after its removal, or after the rollback of its addition. */
  parks: z.boolean().optional(),
  moved: SliceMove.optional(),
  /** Of a stopped DRVM: the slices whose containers run for the length of the change. */
  starts: z.array(z.string()).optional(),
  /** Of a replicated DRVM: its in-sync replicas when the change began. */
  hadReplicas: z.int().optional(),
});
export type ChangeDetails = z.infer<typeof ChangeDetails>;

export type ChangeRecord = Omit<SliceChange, 'details'> & { details: ChangeDetails };
const parsed = (row: SliceChange): ChangeRecord => ({ ...row, details: ChangeDetails.parse(row.details) });

interface NewChange {
  kind: SliceChangeKind;
  drvmId: string;
  operationId: string;
  /** Names it within its operation. */
  fingerprint: string;
  /** In the transaction that begins it: takes in the ledger what it needs, and returns the details to record. */
  take: (tx: Transaction) => Promise<ChangeDetails>;
}

/**
 * How far each change of a slice has come, in the ledger: another process can go on with it, or take it back. A DRVM
 * has one change under way at a time, and none besides an operation on it that is not the change's own.
 */
@Injectable()
export class ChangeRecords {
  constructor(private readonly database: Database) {}

  /**
   * Begins a change, or finds the one begun before by the same operation, also when that is done.
   * @throws DrvsError OperationUnderWay, NotFound, and what `take` throws
   */
  async begin(change: NewChange): Promise<ChangeRecord> {
    const { kind, drvmId, operationId, fingerprint, take } = change;
    try {
      const row = await this.database.system(async (tx) => {
        const locked = await tx.$queryRaw<
          unknown[]
        >`SELECT 1 FROM drvm WHERE id = ${drvmId}::uuid FOR UPDATE`;
        if (locked.length === 0)
          throw new DrvsError('NotFound', 'The DRVM no longer exists', { hint: 'It was deleted meanwhile.' });
        const known = await tx.sliceChange.findFirst({
          where: { operationId, drvmId, fingerprint, OR: [{ outcome: null }, { outcome: 'done' }] },
        });
        if (known) return known;
        await requireNotQuarantined(tx, drvmId);
        await requireNothingUnderWay(tx, drvmId, operationId);
        const details = toJson(await take(tx));
        const data = { kind, drvmId, operationId, fingerprint, stage: 'taken', details };
        return tx.sliceChange.create({ data });
      });
      return parsed(row);
    } catch (error) {
      if (!violates(error, 'slice_change_one_per_drvm')) throw error;
      throw new DrvsError('OperationUnderWay', 'another change of this DRVM is in progress', {
        hint: 'Wait for it; see `drvs op list`.',
        cause: error,
      });
    }
  }

  /**
   * Reserves a DRVM for a step that moves resources between two of its slices in several changes. Between those the
   * DRVM has the resources twice, so nobody else may compute with its size. The step's output holds the reservation.
   * @throws DrvsError OperationUnderWay
   */
  async reserveForExchange(drvmId: string, operationId: string, position: number): Promise<void> {
    await this.database.system(async (tx) => {
      await lockDrvm(tx, drvmId);
      await requireNothingUnderWay(tx, drvmId, operationId);
      await operationRepository.updateStep(tx, operationId, position, {
        output: { exchangedDrvmId: drvmId },
      });
    });
  }

  /** @throws DrvsError StateConflict for a change of a restored database whose nodes have gone on since */
  requireCurrent({ drvmId }: ChangeRecord): Promise<void> {
    return requireNotQuarantined(this.database.unrestricted, drvmId);
  }

  async open(operationId: string): Promise<ChangeRecord[]> {
    return this.#findOpen({ operationId });
  }

  /** Open ones whose operation has ended: nobody goes on with them. */
  async orphans(): Promise<ChangeRecord[]> {
    return this.#findOpen({ operation: { state: { notIn: ['queued', 'running'] } } });
  }

  async #findOpen(where: Prisma.SliceChangeWhereInput): Promise<ChangeRecord[]> {
    const rows = await this.database.unrestricted.sliceChange.findMany({
      where: { ...where, endedAt: null },
    });
    return rows.map(parsed);
  }

  /** A slice on its way out is no peer any more. */
  async setLeaving(sliceId: string, leaving: boolean): Promise<void> {
    await sliceRepository.setDeparture(
      this.database.unrestricted,
      { id: sliceId },
      { leaving, retiring: false },
    );
  }

  async park(sliceId: string): Promise<void> {
    await sliceRepository.setParking(this.database.unrestricted, { id: sliceId }, 'empty');
  }

  /** A retiring slice is still a peer, but gets no new program, replica or vote. */
  async setRetiring(sliceId: string, retiring: boolean): Promise<void> {
    await sliceRepository.setDeparture(this.database.unrestricted, { id: sliceId }, { retiring });
  }

  async note(change: ChangeRecord, stage: string, details?: ChangeDetails): Promise<void> {
    const written = await this.database.unrestricted.sliceChange.update({
      where: { id: change.id },
      data: { stage, details: details && toJson(details) },
    });
    Object.assign(change, parsed(written));
  }

  async isOpen({ id }: ChangeRecord): Promise<boolean> {
    const now = await this.database.unrestricted.sliceChange.findUnique({
      where: { id },
      select: { endedAt: true },
    });
    return now?.endedAt === null;
  }

  /** @returns null unless it has ended as done */
  async resultIfDone({ id }: ChangeRecord): Promise<unknown> {
    const now = await this.database.unrestricted.sliceChange.findUnique({ where: { id } });
    return now?.outcome === 'done' ? now.result : null;
  }

  /**
   * Ends it in the transaction that makes it true in the ledger.
   * @throws DrvsError StateConflict when a change that is to end as done was rolled back meanwhile
   */
  async end(
    change: ChangeRecord,
    outcome: 'done' | 'given-back',
    result: object | null = null,
    settle?: (tx: Transaction) => Promise<void>,
  ): Promise<void> {
    await this.database.system(async (tx) => {
      const { count } = await tx.sliceChange.updateMany({
        where: { id: change.id, endedAt: null },
        data: { outcome, endedAt: new Date(), result: result === null ? Prisma.DbNull : toJson(result) },
      });
      if (count === 1) return settle?.(tx);
      const now = await tx.sliceChange.findUnique({ where: { id: change.id }, select: { outcome: true } });
      if (outcome === 'given-back' || now?.outcome === 'done') return;
      throw new DrvsError('StateConflict', msg`the ${change.kind} of a slice was rolled back meanwhile`, {
        hint: 'Its operation had ended. Request the change again.',
      });
    });
  }
}

/** Ends the open changes of a DRVM whose operations have ended, without a rollback. The caller records its slices anew. */
export async function abandonOrphans(tx: Transaction, drvmId: string): Promise<void> {
  await tx.sliceChange.updateMany({
    where: { drvmId, endedAt: null, operation: { state: { notIn: ['queued', 'running'] } } },
    data: { outcome: 'given-back', endedAt: new Date() },
  });
}

/** Records a change of an operation that has ended, so that `endOrphans` rolls it back. */
export async function recordOrphan(
  tx: Transaction,
  change: Pick<ChangeRecord, 'drvmId' | 'operationId' | 'stage' | 'details'> & { kind: SliceChangeKind },
): Promise<void> {
  const details = toJson(change.details);
  await tx.sliceChange.create({ data: { ...change, fingerprint: 'adopted', details } });
}

/** Records that an operation has already added or removed a slice, so that its step is not repeated and can be undone. */
export async function recordDone(
  tx: Transaction,
  drvmId: string,
  operationId: string,
  { kind, sliceId, nodeId }: ResizeChange,
): Promise<void> {
  const change = {
    kind,
    drvmId,
    operationId,
    fingerprint: `${kind} ${nodeId}`,
    details: { sliceId, nodeId },
  };
  await tx.sliceChange.create({
    data: { ...change, stage: 'taken', outcome: 'done', result: NOTHING_MOVED, endedAt: new Date() },
  });
}

/** @throws DrvsError OperationUnderWay */
export async function requireNothingUnderWay(
  tx: Transaction,
  drvmId: string,
  besides: string | null,
): Promise<void> {
  const other = besides === null ? undefined : { not: besides };
  const operation = await tx.operation.findFirst({ where: { drvmId, ...CHANGING_DRVM, id: other } });
  const change = await tx.sliceChange.findFirst({ where: { drvmId, endedAt: null, operationId: other } });
  const exchange = await tx.operationStep.findFirst({
    where: {
      state: 'running',
      output: { path: ['exchangedDrvmId'], equals: drvmId },
      operation: { state: 'running', id: other },
    },
  });
  const id = operation?.id ?? change?.operationId ?? exchange?.operationId;
  if (id === undefined) return;
  throw new DrvsError(
    'OperationUnderWay',
    msg`${operation?.kind ?? 'a change'} of this DRVM is in progress`,
    {
      hint: msg`Wait for it (\`drvs op show ${id}\`), or cancel it (\`drvs op cancel ${id}\`).`,
      details: { operation: id, kind: operation?.kind ?? change?.kind ?? 'move' },
    },
  );
}
