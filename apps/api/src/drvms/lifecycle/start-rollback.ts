import { messageOf, msg, type ProcessRow } from '@drvs/contracts';
import { Injectable, Logger } from '@nestjs/common';
import { AgentLinks } from '../../cluster/agents/agent-links.js';
import { whileUp } from '../../cluster/nodes/while-up.js';
import { sliceRepository } from '../../cluster/slices/slice.repository.js';
import type { OperationContext, Rollback } from '../../operations/step-executor.js';
import { transferTimeMs } from '../../operations/transfer-time.js';
import type { NodeJobOptions } from '../../platform/background-jobs/node-jobs.js';
import { Database } from '../../platform/database/database.js';
import { primarySliceOf } from '../model/primary-slice.js';
import { drvmRepository } from '../repositories/drvm.repository.js';
import { recordFailedCreation } from '../repositories/tombstones.js';
import { SliceChanges } from '../slice-changes/slice-changes.js';
import { DEADLINE_MS } from './lifecycle-steps.js';
import { AWAY_GRACE_MS, ids, SliceJobs, STOP_GRACE_MS } from './slice-jobs.js';
import { StopSteps } from './stop-steps.js';

/** An agent that does not respond is not waited for longer: what is left there is removed at its next report. */
const UNDO_MS = 10_000;

/** Rolls back a creation or a start that failed or was cancelled. */
@Injectable()
export class StartRollback {
  readonly #logger = new Logger('Operations');

  constructor(
    private readonly database: Database,
    private readonly links: AgentLinks,
    private readonly changes: SliceChanges,
    private readonly slices: SliceJobs,
    private readonly stops: StopSteps,
  ) {}

  /**
   * Undoes a creation (nothing of the DRVM is left) or the start of a stopped DRVM (it is stopped again). Null when
   * there is nothing to undo: the start of a DRVM that was to run leaves up what is up. What was wanted counts, not what
   * a report on its way when the DRVM stopped made of its state.
   */
  async undo(context: OperationContext, signal: AbortSignal): Promise<Rollback | null> {
    const creation = context.kind === 'drvm.create' || context.kind === 'drvm.import';
    if (!creation && context.params.wantedBefore !== 'stopped') return null;
    if (creation) await recordFailedCreation(this.database.unrestricted, context.drvmId);
    const { operationId, params } = context;
    if (params.needsRoom) {
      const options = { key: `${operationId}.undo`, withinMs: DEADLINE_MS['make-room'], signal };
      await this.changes.rollBackOpen({ ...options, operationId }).catch((error: Error) => {
        signal.throwIfAborted();
        context.log(msg`a move is rolled back later: ${messageOf(error)}`);
      });
    }
    if (params.isResume && !(await this.#suspendAgain(context, signal)))
      return (tx) => drvmRepository.revise(tx, context.drvmId, { wantedState: 'running', suspendedAt: null });
    await Promise.all(
      (params.needsRoom ? await this.slices.slicesNow(context) : context.slices).map(async (slice) => {
        const key = `${context.operationId}.undo.${slice.index}.${Date.now()}`;
        try {
          const options = { key, signal, withinMs: UNDO_MS };
          const work = (own: NodeJobOptions) =>
            creation
              ? this.slices.run(slice, 'drvm.delete', ids(context), own)
              : this.slices.run(slice, 'drvm.stop', { ...ids(context), graceMs: STOP_GRACE_MS }, own);
          await whileUp(this.database, slice.nodeId, options, work, AWAY_GRACE_MS);
        } catch (error) {
          if (signal.aborted) throw error;
          // Nothing is lost: what a node still holds against the ledger is removed at its next heartbeat.
          this.#logger.warn(`rolling back on ${slice.nodeName}: ${(error as Error).message}`);
          context.log(
            msg`${slice.nodeName} did not roll back its part (${messageOf(error)}); it is reconciled at its next report`,
          );
        }
      }),
    );
    if (creation) {
      await this.stops
        .deletePoolFolder(context)
        .catch((error: Error) =>
          context.log(msg`its folder in the storage pool was not deleted (${messageOf(error)})`),
        );
      return (tx) => drvmRepository.remove(tx, context.drvmId);
    }
    return async (tx) => {
      await drvmRepository.setState(tx, context.drvmId, { wantedState: 'stopped', state: 'stopped' });
      await sliceRepository.markStopped(tx, { drvmId: context.drvmId });
      await drvmRepository.release(tx, context.drvmId, params.wasReleased === true);
    };
  }

  /** The programs may be running again by the time that a resume is rolled back. @returns false when a stop would end them */
  async #suspendAgain(context: OperationContext, signal: AbortSignal): Promise<boolean> {
    const memoryBytes = context.params.memoryBytes as number;
    const withinMs = DEADLINE_MS.suspend + transferTimeMs(memoryBytes);
    const options = { key: `${context.operationId}.undo.suspend.${Date.now()}`, signal, withinMs };
    try {
      await this.stops.saveAtPrimary(context, memoryBytes, options);
      return true;
    } catch (error) {
      signal.throwIfAborted();
      const haveResumed = await this.#processes(context, signal).then(
        (rows) => rows.length > 0,
        () => false,
      );
      const outcome = haveResumed
        ? msg`its programs have resumed, and keep running`
        : msg`its containers are stopped`;
      context.log(msg`it was not suspended again (${messageOf(error)}): ${outcome}`);
      return !haveResumed;
    }
  }

  /** @throws DrvsError unless the primary runs programs: one that has an image refuses */
  async #processes({ drvmId }: OperationContext, signal: AbortSignal): Promise<ProcessRow[]> {
    const { node } = primarySliceOf(await this.slices.drvm(drvmId));
    const options = { timeoutMs: UNDO_MS, signal };
    return (await this.links.callContainer(node, drvmId, 'process.list', {}, options)).result;
  }
}
