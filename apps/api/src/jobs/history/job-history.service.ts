import { DrvsError, type Page, type PastJob, PastJobFilter, requireFeature } from '@drvs/contracts';
import { forEachConcurrently } from '@drvs/drvmm-core/async';
import { Injectable } from '@nestjs/common';
import { z } from 'zod';
import { AgentsService } from '../../drvms/agent-channel/agents.service.js';
import { PrimaryService } from '../../drvms/processes/primary.service.js';
import { Prisma } from '../../gen/client.js';
import type { Actor } from '../../platform/access/actor.js';
import { requirePermission } from '../../platform/access/permissions.js';
import { Database } from '../../platform/database/database.js';
import { decodeCursor, PageQuery, pageOf } from '../../platform/http/paging.js';
import { isId } from '../../platform/http/reference.js';

export const PastJobQuery = PageQuery.extend(PastJobFilter.shape);
export type PastJobQuery = z.infer<typeof PastJobQuery>;

const DAY_MS = 86_400_000;
const PRIMARIES_AT_ONCE = 16;
const ASK_PRIMARY_MS = 1_000;

/** `PastJob.key`: the time of the submission in ms, the submission, the element and the DRVM. */
const Key = z
  .string()
  .transform((key) => key.split('/'))
  .pipe(
    z.tuple([
      z.string().regex(/^\d{1,13}$/),
      z.string().regex(/^\d{1,9}$/),
      z.string().regex(/^-?\d{1,9}$/),
      z.string().refine(isId),
    ]),
  );

type Row = Omit<PastJob, 'submittedAt' | 'startedAt' | 'endedAt' | 'hasPage' | 'key'> & {
  submittedAt: Date;
  startedAt: Date | null;
  endedAt: Date;
  submission: number;
  element: number;
};

const keyOf = ({ submittedAt, submission, element, drvmId }: Row): string =>
  [submittedAt.getTime(), submission, element, drvmId].join('/');

/** Searches the job history. It works while a DRVM is stopped, and never starts one. */
@Injectable()
export class JobHistoryService {
  constructor(
    private readonly database: Database,
    private readonly primary: PrimaryService,
    private readonly agents: AgentsService,
  ) {}

  async list(actor: Actor, { drvm, limit, ...query }: PastJobQuery): Promise<Page<PastJob>> {
    requirePermission(actor, 'process:read');
    const conditions = [await this.#ofDrvm(actor, drvm), ...conditionsOf(query)];
    const rows = await this.database.as(
      actor,
      (tx) => tx.$queryRaw<Row[]>`
        SELECT drvm_id::text AS "drvmId", drvm, department, job AS id, number, submission, element, count, name,
          person AS "user", person_id AS "personId", project, partition, qos, state, submitted_at AS "submittedAt",
          started_at AS "startedAt", ended_at AS "endedAt", elapsed_seconds AS "elapsedSeconds", cpus,
          memory_mib AS "memoryMiB", gpus, used_cpu_seconds AS "usedCpuSeconds", peak_memory_mib AS "peakMemoryMiB",
          nodes, restarts, exit_code AS "exitCode"
        FROM job_history WHERE ${Prisma.join(conditions, ' AND ')}
        ORDER BY submitted_at DESC, submission DESC, element DESC, drvm_id DESC LIMIT ${limit + 1}`,
    );
    const page = pageOf(rows, limit, keyOf, viewOf);
    await this.#markKept(page.items);
    return page;
  }

  /** A name that no DRVM has now may be that of a deleted one. */
  async #ofDrvm(actor: Actor, reference: string | undefined): Promise<Prisma.Sql> {
    if (reference === undefined) return Prisma.sql`true`;
    try {
      const { id, dvos } = await this.primary.authorize(actor, reference, 'view');
      requireFeature(dvos, 'slurmJobs');
      return Prisma.sql`drvm_id = ${id}::uuid`;
    } catch (error) {
      if (DrvsError.from(error).code !== 'NotFound') throw error;
      const former = isId(reference)
        ? Prisma.sql`drvm_id = ${reference}::uuid`
        : Prisma.sql`drvm = ${reference}`;
      const found = await this.database.as(
        actor,
        (tx) => tx.$queryRaw<unknown[]>`SELECT 1 AS found FROM job_history WHERE ${former} LIMIT 1`,
      );
      if (found.length === 0) throw error;
      return former;
    }
  }

  /** A primary that does not respond at once cannot show a job's page either. */
  async #markKept(jobs: PastJob[]): Promise<void> {
    const byDrvm = Map.groupBy(jobs, ({ drvmId }) => drvmId);
    const running = await this.database.unrestricted.drvm.findMany({
      where: { id: { in: [...byDrvm.keys()] }, wantedState: 'running' },
      select: { id: true },
    });
    await forEachConcurrently(PRIMARIES_AT_ONCE, running, async ({ id }) => {
      const own = byDrvm.get(id)!;
      const params = { jobs: own.map(({ number, submittedAt }) => ({ number, submittedAt })) };
      try {
        const { result } = await this.agents.containerCall(id, 'primary', 'job.areKept', params, {
          timeoutMs: ASK_PRIMARY_MS,
        });
        for (const [position, job] of own.entries()) job.hasPage = result[position] === true;
      } catch (error) {
        if (!(error instanceof DrvsError)) throw error;
      }
    });
  }
}

function conditionsOf(query: Omit<PastJobQuery, 'drvm' | 'limit'>): Prisma.Sql[] {
  const { user, project, partition, state, name, from, to } = query;
  const after = decodeCursor(query.cursor, Key);
  const until = to && new Date(Date.parse(to) + (to.includes('T') ? 0 : DAY_MS - 1));
  const afterAt = after && new Date(Number(after[0]));
  return [
    user && Prisma.sql`person = ${user}`,
    // A personal project takes its member's jobs for the project above it.
    project && Prisma.sql`project IN (${project}, ${project} || '.' || person)`,
    partition && Prisma.sql`${partition} = ANY (string_to_array(partition, ','))`,
    state && Prisma.sql`state = ${state}`,
    name && Prisma.sql`strpos(lower(name), lower(${name})) > 0`,
    from && Prisma.sql`ended_at >= ${new Date(from)}`,
    until && Prisma.sql`submitted_at <= ${until}`,
    after &&
      Prisma.sql`submitted_at <= ${afterAt} AND (submitted_at, submission, element, drvm_id)
        < (${afterAt}::timestamptz, ${Number(after[1])}::int, ${Number(after[2])}::int, ${after[3]}::uuid)`,
  ].flatMap((condition) => condition || []);
}

function viewOf(row: Row): PastJob {
  const { submission: _submission, element: _element, submittedAt, startedAt, endedAt, ...rest } = row;
  return {
    ...rest,
    key: keyOf(row),
    submittedAt: submittedAt.toISOString(),
    startedAt: startedAt?.toISOString() ?? null,
    endedAt: endedAt.toISOString(),
    hasPage: false,
  };
}
