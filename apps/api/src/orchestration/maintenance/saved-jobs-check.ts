import { setTimeout as delay } from 'node:timers/promises';
import { capabilitiesOf, DrvsError, msg } from '@drvs/contracts';
import { Deadline } from '@drvs/drvmm-core/async';
import { Injectable } from '@nestjs/common';
import { AgentsService } from '../../drvms/agent-channel/agents.service.js';
import { Database } from '../../platform/database/database.js';

const POLL_INTERVAL_MS = 500;
/** A saved job that has not begun to resume by then is waiting for other jobs to end. */
const SCHEDULING_MS = 10_000;

/** Stops a rolling maintenance after which saved jobs cannot continue, before it saves those of the next node. */
@Injectable()
export class SavedJobsCheck {
  constructor(
    private readonly database: Database,
    private readonly agents: AgentsService,
  ) {}

  /** Waits for the jobs that are resuming in the node's DRVMs. @throws DrvsError StateConflict if one is held */
  async requireResumed(nodeId: string, signal: AbortSignal): Promise<void> {
    const primaries = await this.database.unrestricted.slice.findMany({
      where: { isHome: true, drvm: { wantedState: 'running', slices: { some: { nodeId } } } },
      select: { drvm: { select: { id: true, name: true, dvos: true } } },
    });
    const scheduling = new Deadline(SCHEDULING_MS);
    for (const { drvm } of primaries)
      if (capabilitiesOf(drvm.dvos).slurmJobs) await this.#await(drvm, scheduling, signal);
  }

  async #await(
    { id, name }: { id: string; name: string },
    scheduling: Deadline,
    signal: AbortSignal,
  ): Promise<void> {
    for (;;) {
      const { result: jobs } = await this.agents.containerCall(id, 'primary', 'job.saved', {});
      const held = jobs.find(({ state }) => state === 'held');
      if (held)
        throw new DrvsError(
          'StateConflict',
          msg`job ${held.job} of ${name} did not resume: ${held.detail ?? ''}`,
          {
            hint: 'It is held with its checkpoint. Fix the cause and release the job, or cancel it; then retry the operation.',
          },
        );
      if (jobs.every(({ state }) => state === 'waiting' && scheduling.hasPassed)) return;
      await delay(POLL_INTERVAL_MS, undefined, { signal });
    }
  }
}
