import { DrvsError, includesAccess, JobFilter, type JobQueueView, type Page } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { z } from 'zod';
import { PrimaryService } from '../../drvms/processes/primary.service.js';
import type { Actor } from '../../platform/access/actor.js';
import { requirePermission } from '../../platform/access/permissions.js';
import { Database } from '../../platform/database/database.js';
import { accessTo, includeAdmitted } from '../../platform/grants/drvm-access.js';
import { errorSummary } from '../../platform/http/error-summary.js';
import { keyset, PageQuery } from '../../platform/http/paging.js';

/** Each DRVM of a page is asked for its jobs. */
const MAX_DRVMS_PER_PAGE = 25;
const JOBS_PER_DRVM = 20;
const LIST_TIMEOUT_MS = 5_000;

export const JobQueuesQuery = PageQuery.extend(JobFilter.pick({ search: true }).shape);
export type JobQueuesQuery = z.infer<typeof JobQueuesQuery>;

/** The jobs of all DRVMs. The heartbeats say which DRVMs have any, so the others are not asked. */
@Injectable()
export class JobOverviewService {
  constructor(
    private readonly database: Database,
    private readonly primary: PrimaryService,
  ) {}

  async list(actor: Actor, { search, ...query }: JobQueuesQuery): Promise<Page<JobQueueView>> {
    requirePermission(actor, 'process:read');
    const page = keyset(
      { ...query, limit: Math.min(query.limit, MAX_DRVMS_PER_PAGE) },
      'id',
      'asc',
      z.uuid(),
    );
    const { items, nextCursor } = await this.database.as(actor, async (tx) => {
      await includeAdmitted(tx);
      const withJobs = { activeJobs: { gt: 0 } };
      const rows = await tx.drvm.findMany({
        ...page.args,
        where: { slices: { some: withJobs }, wantedState: 'running', ...page.where },
        select: {
          id: true,
          name: true,
          tenant: { select: { name: true } },
          slices: { where: withJobs, select: { activeJobs: true } },
        },
      });
      const access = await accessTo(
        tx,
        actor,
        rows.map(({ id }) => id),
      );
      const found = page.of(rows, (row) => row);
      return { ...found, items: found.items.filter(({ id }) => includesAccess(access(id), 'view')) };
    });
    const views = items.map(async ({ id, name, tenant, slices }) => ({
      drvm: name,
      drvmId: id,
      tenant: tenant.name,
      active: Math.max(0, ...slices.map(({ activeJobs }) => activeJobs)),
      ...(await this.#jobsOf(actor, id, search)),
    }));
    return { items: await Promise.all(views), nextCursor };
  }

  async #jobsOf(
    actor: Actor,
    drvmId: string,
    search?: string,
  ): Promise<Pick<JobQueueView, 'jobs' | 'error'>> {
    const params = { phase: 'active' as const, search, before: null, limit: JOBS_PER_DRVM };
    try {
      const drvm = await this.primary.find(actor, drvmId, 'view');
      const { result } = await this.primary.call(drvm, 'job.list', params, {
        timeoutMs: LIST_TIMEOUT_MS,
      });
      return { jobs: result, error: null };
    } catch (error) {
      if (!(error instanceof DrvsError)) throw error;
      return { jobs: [], error: errorSummary(error) };
    }
  }
}
