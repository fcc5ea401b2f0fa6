import type { LostProcess, OperationState } from '@drvs/contracts';
import { type Operation, Prisma } from '../gen/client.js';
import type { Transaction } from '../platform/database/database.js';
import { statesBefore } from './state-machine.js';

export const MAX_LOST_PROCESSES = 1_000;
const CANCELLED = { code: 'Cancelled', message: 'It was cancelled before it began' };

type StepChange = Prisma.OperationStepUpdateManyMutationInput;

/** The writes to the tables `operation` and `operation_step`. The caller owns the transaction. */
export const operationRepository = {
  create(tx: Transaction, data: Prisma.OperationUncheckedCreateInput): Promise<Operation> {
    return tx.operation.create({ data });
  },

  async markAdmitted(tx: Transaction, ids: string[]): Promise<void> {
    await tx.$executeRaw`UPDATE operation SET admitted_at = clock_timestamp() WHERE id = ANY(${ids}::uuid[])`;
  },

  /** False when the state machine does not allow it from the current state. */
  async transition(
    tx: Transaction,
    id: string,
    state: OperationState,
    data: Prisma.OperationUpdateManyMutationInput,
  ): Promise<boolean> {
    const where = { id, state: { in: statesBefore(state) } };
    return (await tx.operation.updateMany({ where, data: { ...data, state } })).count === 1;
  },

  async setError(tx: Transaction, id: string, error: Prisma.InputJsonValue): Promise<void> {
    await tx.operation.update({ where: { id }, data: { error } });
  },

  async raiseProgress(tx: Transaction, id: string, progress: number): Promise<void> {
    await tx.operation.updateMany({ where: { id, progress: { lt: progress } }, data: { progress } });
  },

  /** @returns 0 when it has ended or does not match */
  async requestCancel(
    tx: Transaction,
    where: { id: string; cancelRequestedAt?: null },
    at: Date,
  ): Promise<number> {
    const open: Prisma.OperationWhereInput = { ...where, state: { in: ['queued', 'running'] } };
    return (await tx.operation.updateMany({ where: open, data: { cancelRequestedAt: at } })).count;
  },

  async cancelQueued(tx: Transaction, id: string, at: Date): Promise<number> {
    const data = { state: 'cancelled', cancelRequestedAt: at, endedAt: at, error: CANCELLED } as const;
    return (await tx.operation.updateMany({ where: { id, state: 'queued' }, data })).count;
  },

  /** Resets the steps that did not succeed, too. False unless the operation has failed. */
  async requeue(
    tx: Transaction,
    id: string,
    request: { deadlineAt: Date | null; requestId?: string },
  ): Promise<boolean> {
    const cleared = { error: Prisma.DbNull, endedAt: null, cancelRequestedAt: null, admittedAt: null };
    if (!(await operationRepository.transition(tx, id, 'queued', { ...cleared, ...request }))) return false;
    await tx.operationStep.updateMany({
      where: { operationId: id, state: { in: ['failed', 'running', 'skipped'] } },
      data: { state: 'pending', error: null, endedAt: null },
    });
    return true;
  },

  async renewRequestKey(tx: Transaction, id: string): Promise<void> {
    await tx.$executeRaw`UPDATE operation SET params = params || jsonb_build_object('requestKey', gen_random_uuid()) WHERE id = ${id}::uuid`;
  },

  /** Records that the DRVM's files have changed since the backups that were made while it was stopped. */
  async outdateBackups(tx: Transaction, drvmId: string): Promise<void> {
    await tx.$executeRaw`UPDATE operation SET params = params || '{"isOutdated": true}'
      WHERE drvm_id = ${drvmId}::uuid AND kind = 'drvm.backup' AND params -> 'isOutdated' IS NULL`;
  },

  /** @param confirmations by node id */
  async addConfirmations(tx: Transaction, id: string, confirmations: Record<string, object>): Promise<void> {
    await tx.$executeRaw`UPDATE operation SET answers = answers || ${JSON.stringify(confirmations)}::jsonb WHERE id = ${id}::uuid`;
  },

  async removeConfirmation(tx: Transaction, id: string, nodeId: string): Promise<void> {
    await tx.$executeRaw`UPDATE operation SET answers = answers - ${nodeId} WHERE id = ${id}::uuid`;
  },

  async addLostProcess(tx: Transaction, drvmId: string, lost: LostProcess): Promise<void> {
    await tx.$executeRaw`
      UPDATE operation SET lost_processes = lost_processes || ${JSON.stringify([lost])}::jsonb
      WHERE state = 'running' AND jsonb_array_length(lost_processes) < ${MAX_LOST_PROCESSES}
        AND EXISTS (SELECT FROM drvm WHERE id = ${drvmId}::uuid AND wanted_state = 'running')
        AND ((drvm_id = ${drvmId}::uuid AND (kind IN ('drvm.resize', 'drvm.reconfigure')
            OR (kind = 'process.migrate' AND params @> ${JSON.stringify({ pid: lost.pid })}::jsonb)))
          OR (kind = 'plan.apply'
            AND EXISTS (SELECT FROM jsonb_array_elements(params -> 'work') step WHERE step ->> 'drvmId' = ${drvmId}::text
              AND (step ->> 'action' <> 'migrate-process' OR step ->> 'pid' = ${String(lost.pid)}))
            AND NOT params @> ${JSON.stringify({ kind: 'evacuate', node: lost.node })}::jsonb))`;
  },

  async updateStep(tx: Transaction, operationId: string, position: number, data: StepChange): Promise<void> {
    await tx.operationStep.update({ where: { operationId_position: { operationId, position } }, data });
  },

  async compensateSteps(
    tx: Transaction,
    where: Prisma.OperationStepWhereInput & { operationId: string },
  ): Promise<void> {
    await tx.operationStep.updateMany({ where, data: { state: 'compensated' } });
  },
};
