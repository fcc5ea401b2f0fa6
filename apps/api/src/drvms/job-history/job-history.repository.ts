/** Writes the job history and the queues' metrics, and reads the history for `sacct`. No row-level security applies. */
import type { FinishedJob, HistoryKey, HistoryPage, HistoryQuery, PartitionLoad } from '@drvs/contracts';
import { Prisma } from '../../gen/client.js';
import type { Transaction } from '../../platform/database/database.js';
import { isId } from '../../platform/http/reference.js';
import { type Entry, indexesOf, type NewEntry, type Regrouping, regroup } from './array-entries.js';

/** The upper bounds of the histogram of waits, in seconds. `job_total` stores positions in this list. */
export const WAIT_BOUNDS = [10, 60, 300, 900, 3_600, 14_400, 43_200, 86_400, 259_200, 604_800];
const MAX_TEXT_LENGTH = 255;
/** `sacct` takes times that PostgreSQL does not, such as `now-999999weeks`. */
const LATEST_MS = Date.UTC(9999, 0);
/** A primary parses and prints a page in one turn of its event loop. */
const PAGE_JOBS = 250;
const PAGE_BYTES = 256 * 1_024;

/** By column: the field of `FinishedJob` that fills it, and its type. */
const COLUMNS = Object.entries({
  submitted_at: '"submittedAt" timestamptz',
  submission: 'submission int',
  element: 'element int',
  department_id: '"departmentId" uuid',
  job: 'id text',
  number: 'number int',
  count: 'count int',
  name: 'name text',
  person: '"user" text',
  person_id: '"personId" text',
  project: 'project text',
  partition: 'partition text',
  qos: 'qos text',
  state: 'state text',
  started_at: '"startedAt" timestamptz',
  ended_at: '"endedAt" timestamptz',
  elapsed_seconds: '"elapsedSeconds" float8',
  cpus: 'cpus float8',
  memory_mib: '"memoryMiB" float8',
  gpus: 'gpus float8',
  used_cpu_seconds: '"usedCpuSeconds" float8',
  peak_memory_mib: '"peakMemoryMiB" float8',
  nodes: 'nodes text[]',
  restarts: 'restarts int',
  exit_code: '"exitCode" int',
  record: 'record text',
});
const listOf = (each: (column: string, field: string) => string): string =>
  COLUMNS.map(([column, field]) => each(column, field)).join(', ');

/**
 * One statement stores the jobs, counts the new ones, and keeps the receipt, so a crash loses or repeats none of the three.
 * A job that was requeued replaces its earlier end. The clock of a new primary may be behind, so its restarts count too.
 * An end without a run replaces no run: after a restore, people cancel the held jobs that have run since the backup.
 */
const STORE = `WITH stored AS (
    INSERT INTO job_history AS h (drvm_id, drvm, tenant_id, department, ${listOf((column) => column)})
    SELECT DISTINCT ON (r."submittedAt", r.submission, r.element)
      d.id, d.name, d.tenant_id, coalesce(t.name, ''), ${listOf((_, field) => `r.${field.split(' ')[0]}`)}
    FROM drvm d CROSS JOIN json_to_recordset($2::json) AS r (${listOf((_, field) => field)})
      LEFT JOIN tenant t ON t.id = coalesce(r."departmentId", d.tenant_id)
    WHERE d.id = $1::uuid ORDER BY r."submittedAt", r.submission, r.element, r."endedAt" DESC
    ON CONFLICT (drvm_id, submitted_at, submission, element) DO UPDATE
      SET ${listOf((column) => `${column} = EXCLUDED.${column}`)}
      WHERE EXCLUDED.record <> h.record AND (EXCLUDED.ended_at >= h.ended_at OR EXCLUDED.restarts > h.restarts)
        AND (EXCLUDED.started_at IS NOT NULL OR h.started_at IS NULL)
    RETURNING xmax = 0 AS is_new, submitted_at AS "submittedAt", submission, element,
      split_part(partition, ',', 1) AS partition, state, count, ended_at - submitted_at AS span,
      CASE WHEN started_at IS NOT NULL THEN greatest(0, extract(epoch FROM started_at - submitted_at)::float8) END AS wait
  ), counted AS (
    INSERT INTO job_total AS t
    SELECT $1::uuid, partition, state, coalesce(width_bucket(wait, ARRAY[${WAIT_BOUNDS}]::float8[]), -1),
      sum(count - coalesce(known, 0)), coalesce(sum(wait), 0)
    FROM stored JOIN json_to_recordset($2::json) AS r ("submittedAt" timestamptz, submission int, element int, known int)
      USING ("submittedAt", submission, element)
    WHERE is_new AND count > coalesce(known, 0) GROUP BY 2, 3, 4 ORDER BY 2, 3, 4
    ON CONFLICT (drvm_id, partition, state, wait_bucket) DO UPDATE
      SET jobs = t.jobs + EXCLUDED.jobs, wait_seconds = t.wait_seconds + EXCLUDED.wait_seconds
  )
  INSERT INTO job_queue AS q (drvm_id, receipt, longest_span)
  SELECT id, $3, (SELECT greatest(max(span), '0') FROM stored) FROM drvm WHERE id = $1::uuid
  ON CONFLICT (drvm_id) DO UPDATE
    SET receipt = EXCLUDED.receipt, longest_span = greatest(q.longest_span, EXCLUDED.longest_span)`;

/** PostgreSQL refuses NUL and lone surrogates. `record` has the whole text, escaped. */
const storableText = (text: string): string =>
  text.slice(0, MAX_TEXT_LENGTH).replaceAll('\0', '').toWellFormed();

function storable(job: NewEntry): NewEntry {
  const { id, name, user, personId, project, departmentId } = job;
  return {
    ...job,
    id: storableText(id),
    name: storableText(name),
    user: storableText(user),
    personId: personId && storableText(personId),
    project: project && storableText(project),
    departmentId: departmentId !== undefined && isId(departmentId) ? departmentId : undefined,
  };
}

/** The stored entries of several elements in the arrays of these jobs, and the single elements within each job's range. */
async function overlapping(tx: Transaction, drvmId: string, jobs: readonly FinishedJob[]): Promise<Entry[]> {
  const elements = jobs.filter(({ element }) => element >= 0);
  if (elements.length === 0) return [];
  const ranges = elements
    .filter(({ count }) => count > 1)
    .map((job) => ({ at: job.submittedAt, id: job.submission, first: job.element, last: indexesOf(job)[0] }));
  const columns =
    Prisma.raw(`job AS id, submission, element, count, restarts, to_json(submitted_at) AS "submittedAt",
    to_json(started_at) AS "startedAt", to_json(ended_at) AS "endedAt"`);
  return tx.$queryRaw<Entry[]>`
    SELECT ${columns}, record FROM job_history
    WHERE drvm_id = ${drvmId}::uuid AND count > 1 AND submission = ANY (${elements.map(({ submission }) => submission)}::int[])
    UNION ALL
    SELECT DISTINCT ON (submitted_at, submission, element) ${columns}, ''
    FROM json_to_recordset(${JSON.stringify(ranges)}::json) AS r (at timestamptz, id int, first int, last int)
      JOIN job_history ON drvm_id = ${drvmId}::uuid AND submitted_at = r.at AND submission = r.id
        AND element BETWEEN r.first AND r.last AND count = 1`;
}

/** Shrinks each entry to its rest, or deletes it. The key of a rest is one of its own elements, so no other entry has it. */
async function replace(tx: Transaction, drvmId: string, replaced: Regrouping['replaced']): Promise<void> {
  const changes = replaced.map(({ entry, rest }) => ({
    at: entry.submittedAt,
    array_id: entry.submission,
    former: entry.element,
    ...(rest && {
      job: storableText(rest.id),
      element: rest.element,
      count: rest.count,
      record: rest.record,
    }),
  }));
  const isChanged = Prisma.sql`h.drvm_id = ${drvmId}::uuid AND h.submitted_at = c.at AND h.submission = c.array_id AND h.element = c.former`;
  await tx.$executeRaw`WITH c AS (
      SELECT * FROM json_to_recordset(${JSON.stringify(changes)}::json)
        AS r (at timestamptz, array_id int, former int, job text, element int, count int, record text)
    ), deleted AS (DELETE FROM job_history h USING c WHERE ${isChanged} AND c.count IS NULL)
    UPDATE job_history h SET job = c.job, element = c.element, count = c.count, record = c.record
    FROM c WHERE ${isChanged} AND c.count IS NOT NULL`;
}

const PAGE_COLUMNS = Prisma.raw('submitted_at, submission, element, record');
const FIRST_PAGE = Prisma.raw(`ORDER BY submitted_at, submission, element LIMIT ${PAGE_JOBS}`);
/** Before every key. */
const START: HistoryKey = [-1, 0, 0];

const timeOf = (ms: number): Prisma.Sql =>
  Prisma.sql`${new Date(Math.max(-1, Math.min(LATEST_MS, ms)))}::timestamptz`;
const isAfter = ([at, submission, element]: HistoryKey): Prisma.Sql =>
  Prisma.sql`(submitted_at, submission, element) > (${timeOf(at)}, ${submission}::int, ${element}::int)`;

/** All conditions but those on ids and on the position. */
function filterOf(drvmId: string, query: HistoryQuery): Prisma.Sql {
  const { from, to, users, states, names, projects, partitions, elements } = query;
  // Only `=` lets an index give the rows in order.
  const among = (column: string, values: string[]): Prisma.Sql =>
    values.length === 1
      ? Prisma.sql`${Prisma.raw(column)} = ${storableText(values[0]!)}`
      : Prisma.sql`${Prisma.raw(column)} = ANY (${values.map(storableText)}::text[])`;
  const conditions = [
    Prisma.sql`drvm_id = ${drvmId}::uuid AND ended_at >= ${timeOf(from)} AND submitted_at <= ${timeOf(to)}`,
    users && among('person', users),
    states && among('state', states),
    names && among('name', names),
    projects && among("coalesce(project, '')", projects),
    partitions && Prisma.sql`string_to_array(partition, ',') && ${partitions.map(storableText)}::text[]`,
    elements && Prisma.sql`(count > 1 OR element = ANY (${elements}::int[]))`,
  ].filter((condition) => condition !== undefined);
  return Prisma.join(conditions, ' AND ');
}

function pageOfPeriod(drvmId: string, query: HistoryQuery): Prisma.Sql {
  const start = query.after
    ? isAfter(query.after)
    : Prisma.sql`submitted_at >= ${timeOf(query.from)} - (SELECT longest_span FROM job_queue WHERE drvm_id = ${drvmId}::uuid)`;
  return Prisma.sql`SELECT ${PAGE_COLUMNS} FROM job_history WHERE ${filterOf(drvmId, query)} AND ${start} ${FIRST_PAGE}`;
}

/** An id is that of a submission, of which at most a page is read, or the number of one element of an array. */
function pageOfIds(drvmId: string, query: HistoryQuery): Prisma.Sql {
  const { ids, to, after = START } = query;
  const filter = filterOf(drvmId, query);
  const position = Prisma.sql`(${timeOf(after[0])}, ${after[1]}::int)`;
  const latestOf = (id: string): Prisma.Sql => Prisma.sql`SELECT submitted_at AS at FROM job_history
    WHERE drvm_id = ${drvmId}::uuid AND submission = ${Prisma.raw(id)} AND submitted_at <= ${timeOf(to)}
    ORDER BY submitted_at DESC LIMIT 1`;
  return Prisma.sql`
    SELECT own.* FROM (SELECT DISTINCT unnest(${ids}::bigint[]) AS id) named, LATERAL (${latestOf('named.id')}) latest,
      LATERAL (
        SELECT ${PAGE_COLUMNS} FROM job_history
        WHERE ${filter} AND (latest.at, named.id) >= ${position} AND submitted_at = latest.at AND submission = named.id
          AND element >= CASE WHEN (latest.at, named.id) = ${position} THEN ${after[2] + 1}::int ELSE -1 END
        ${FIRST_PAGE}) own
    UNION ALL
    SELECT ${PAGE_COLUMNS} FROM (
      SELECT * FROM job_history WHERE drvm_id = ${drvmId}::uuid AND number = ANY (${ids}::bigint[]) OFFSET 0) h
    WHERE ${filter} AND ${isAfter(after)} AND submission <> ALL (${ids}::bigint[])
      AND submitted_at = (${latestOf('h.submission')})
    ${FIRST_PAGE}`;
}

export const jobHistoryRepository = {
  /** Undefined for a DRVM whose queue has never been used. */
  async queueOf(tx: Transaction, drvmId: string): Promise<{ receipt: string | null } | undefined> {
    const [queue] = await tx.$queryRaw<{ receipt: string | null }[]>`
      SELECT receipt FROM job_queue WHERE drvm_id = ${drvmId}::uuid`;
    return queue;
  },

  /** @param tx a transaction */
  async store(tx: Transaction, drvmId: string, jobs: FinishedJob[], receipt: string): Promise<void> {
    await tx.$executeRaw`SELECT pg_advisory_xact_lock(hashtext('drvs.job-history'), hashtext(${drvmId}))`;
    const { added, replaced } = regroup(jobs, await overlapping(tx, drvmId, jobs));
    if (replaced.length > 0) await replace(tx, drvmId, replaced);
    await tx.$executeRawUnsafe(STORE, drvmId, JSON.stringify(added.map(storable)), receipt);
  },

  async setLoads(tx: Transaction, drvmId: string, partitions: readonly PartitionLoad[]): Promise<void> {
    await tx.$executeRaw`INSERT INTO job_queue (drvm_id, partitions)
      SELECT id, ${JSON.stringify(partitions)}::jsonb FROM drvm WHERE id = ${drvmId}::uuid
      ON CONFLICT (drvm_id) DO UPDATE SET partitions = EXCLUDED.partitions`;
  },

  /** @param tx a transaction, whose planner settings it changes */
  async page(tx: Transaction, drvmId: string, query: HistoryQuery): Promise<HistoryPage> {
    // The statistics do not know an array that has just ended, and the planner would sort all of it for each page.
    // The sorts that remain then seem costly enough for the JIT compiler.
    await tx.$queryRaw`SELECT set_config('enable_sort', 'off', true), set_config('jit', 'off', true)`;
    const rows = await tx.$queryRaw<
      { at: Date; submission: number; element: number; record: string; found: number }[]
    >`SELECT submitted_at AS at, submission, element, record, found FROM (
        SELECT *, count(*) OVER ()::int AS found,
          sum(octet_length(record)) OVER (ORDER BY submitted_at, submission, element) - octet_length(record) AS before
        FROM (${(query.ids ? pageOfIds : pageOfPeriod)(drvmId, query)}) matching
      ) measured WHERE before < ${PAGE_BYTES} ORDER BY submitted_at, submission, element`;
    const last = rows.at(-1);
    const hasMore = last !== undefined && (last.found === PAGE_JOBS || last.found > rows.length);
    return {
      records: rows.map(({ record }) => record),
      next: hasMore ? [last.at.getTime(), last.submission, last.element] : undefined,
    };
  },
};
