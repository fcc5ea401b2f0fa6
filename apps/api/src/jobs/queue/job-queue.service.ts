import { randomUUID } from 'node:crypto';
import {
  type JobAction,
  JobFilter,
  type JobOutput,
  type JobReport,
  type JobRow,
  type JobScript,
  JobStream,
  type JobUsage,
  type Page,
  type RpcCallOptions,
  requireFeature,
  type SubmitJob,
} from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { z } from 'zod';
import { personOf, submitterOf } from '../../drvms/access/person.js';
import { type DrvmRow, onDrvm } from '../../drvms/model/drvm-view.js';
import { PrimaryService } from '../../drvms/processes/primary.service.js';
import { ASK_FOR_MS, submitOnce } from '../../drvms/processes/submit-once.js';
import type { Actor } from '../../platform/access/actor.js';
import { requirePermission } from '../../platform/access/permissions.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { decodeCursor, PageQuery, pageOf } from '../../platform/http/paging.js';

export const JobQuery = PageQuery.extend(JobFilter.shape);
export type JobQuery = z.infer<typeof JobQuery>;
export const JobOutputQuery = z.object({ stream: JobStream.default('stdout') });
export type JobOutputQuery = z.infer<typeof JobOutputQuery>;

/** The jobs of a DRVM. Its primary keeps them, so they run while the API is down. */
@Injectable()
export class JobQueueService {
  constructor(
    private readonly primary: PrimaryService,
    private readonly audit: AuditService,
  ) {}

  async list(actor: Actor, drvm: string, { cursor, limit, ...filter }: JobQuery): Promise<Page<JobRow>> {
    const params = { ...filter, before: decodeCursor(cursor, z.coerce.number().int()), limit: limit + 1 };
    const { result } = await this.primary.call(await this.toRead(actor, drvm), 'job.list', params);
    return pageOf(
      result,
      limit,
      ({ number }) => String(number),
      (row) => row,
    );
  }

  async show(actor: Actor, drvm: string, job: string): Promise<JobRow> {
    return (await this.primary.call(await this.toRead(actor, drvm), 'job.show', { job })).result;
  }

  async report(actor: Actor, drvm: string, job: string): Promise<JobReport> {
    return (await this.primary.call(await this.toRead(actor, drvm), 'job.report', { job })).result;
  }

  async script(actor: Actor, drvm: string, job: string): Promise<JobScript> {
    requirePermission(actor, 'file:read');
    const found = await this.toRead(actor, drvm);
    return (await this.primary.call(found, 'job.script', { job, user: personOf(actor) })).result;
  }

  async output(actor: Actor, drvm: string, job: string, { stream }: JobOutputQuery): Promise<JobOutput> {
    requirePermission(actor, 'file:read');
    return (await this.primary.call(await this.toRead(actor, drvm), 'job.output', { job, stream })).result;
  }

  async usage(actor: Actor, drvm: string): Promise<JobUsage[]> {
    return (await this.primary.call(await this.toRead(actor, drvm), 'job.usage', {})).result;
  }

  async submit(
    actor: Actor,
    drvm: string,
    { requestKey = randomUUID(), like, ...request }: SubmitJob,
    signal?: AbortSignal,
  ): Promise<JobRow> {
    const found = await this.toChange(actor, drvm);
    const params = { ...request, requestKey, ...submitterOf(actor) };
    const send = async (options: RpcCallOptions): Promise<JobRow> => {
      const reply =
        like === undefined
          ? this.primary.call(found, 'job.submit', params, options)
          : this.primary.call(
              found,
              'job.submitLike',
              {
                ...params,
                like,
                options: [...elementOptions(like), ...params.options],
              },
              options,
            );
      return (await reply).result;
    };
    return this.audit.around(
      actor,
      'job.submit',
      onDrvm(found),
      {},
      () => submitOnce(send, { requestKey, timeoutMs: ASK_FOR_MS, signal }),
      ({ number, name }) => ({ job: number, name }),
    );
  }

  async control(actor: Actor, drvm: string, job: string, action: JobAction): Promise<JobRow> {
    const found = await this.toChange(actor, drvm);
    const control = async (): Promise<JobRow> =>
      (await this.primary.call(found, 'job.control', { job, action, user: personOf(actor) })).result;
    return this.audit.around(actor, `job.${action}`, onDrvm(found), { job }, control, ({ state }) => ({
      job,
      state,
    }));
  }

  async toRead(actor: Actor, drvm: string): Promise<DrvmRow> {
    const found = await this.primary.authorize(actor, drvm, 'view');
    requireFeature(found.dvos, 'slurmJobs');
    return found;
  }

  async toChange(actor: Actor, drvm: string): Promise<DrvmRow> {
    requirePermission(actor, 'process:write');
    const found = await this.primary.use(actor, drvm);
    requireFeature(found.dvos, 'slurmJobs');
    return found;
  }
}

/** Limits a new submission to the elements that `12_3` or `12_[3-5]` names. The output of the others stays. */
function elementOptions(job: string): string[] {
  const indexes = /^\d+_\[?(\d[^\]]*)\]?$/.exec(job)?.[1];
  return indexes === undefined ? [] : [`--array=${indexes}`];
}
