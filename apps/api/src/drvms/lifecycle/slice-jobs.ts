import { type AgentJob, DrvsError, msg } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { type PlannedSlice } from '../../operations/operation-plan.js';
import { reworded } from '../../operations/reworded.js';
import type { OperationContext } from '../../operations/step-executor.js';
import { JobsService } from '../../platform/background-jobs/jobs.service.js';
import type { AgentJobData, NodeJobOptions } from '../../platform/background-jobs/node-jobs.js';
import { TRANSIENT_ERRORS } from '../../platform/background-jobs/transient-errors.js';
import { Database } from '../../platform/database/database.js';
import { isPresent } from '../../platform/resources/parking.js';
import { specifiedDrvm } from '../specs/container-spec.js';

/** Guests get this long to end on SIGTERM. */
export const STOP_GRACE_MS = 5_000;
/** A stop or deletion does not wait for a node that is down: the node is reconciled when it comes back. */
export const AWAY_GRACE_MS = 3_000;

export const ids = ({ operationId, drvmId }: OperationContext) => ({ operationId, drvmId });

/** Reads a DRVM's slices, and runs the jobs of lifecycle steps on their nodes. */
@Injectable()
export class SliceJobs {
  constructor(
    private readonly database: Database,
    private readonly jobs: JobsService,
  ) {}

  drvm(drvmId: string) {
    return specifiedDrvm(this.database.unrestricted, drvmId);
  }

  async slicesNow({ drvmId }: OperationContext): Promise<OperationContext['slices']> {
    const { slices } = await this.drvm(drvmId);
    return slices
      .filter(isPresent)
      .map(({ id, index, nodeId, node }) => ({ sliceId: id, index, nodeId, nodeName: node.name }));
  }

  /** @param about the node that an error is about, unless it is one of reaching `slice` */
  async run<J extends AgentJob>(
    slice: PlannedSlice,
    job: J,
    data: AgentJobData<J>,
    options: NodeJobOptions,
    about: string | null = slice.nodeName,
  ): Promise<unknown> {
    try {
      return await this.jobs.nodes.run(slice.nodeId, job, data, options);
    } catch (error) {
      if (!(error instanceof DrvsError) || options.signal.aborted) throw error;
      const node = TRANSIENT_ERRORS.has(error.code) ? slice.nodeName : about;
      throw node === null ? error : reworded(error, msg`${node}: ${error.texts.message}`);
    }
  }
}
