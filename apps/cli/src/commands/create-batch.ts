import type { RouteBody } from '@drvs/client';
import type { OperationView } from '@drvs/contracts';
import { Failure, usage } from '../failure.js';
import { readInputText } from '../input-file.js';
import { renderColumns } from '../output/table.js';
import type { Shell } from '../shell.js';
import { noteWarnings } from './warnings.js';

/** As many as the API makes together. */
const MAX_BATCH_SIZE = 500;
const MAX_FILE_BYTES = 4 << 20;

export type Batch = RouteBody<'post', '/drvms/batch'>;

interface BatchItem {
  name: string;
  drvm: string;
  operation: string;
  state: OperationView['state'];
  nodes: string[];
  error: string | null;
}

/**
 * The requests of a file (`-` is standard input): a JSON array, or the body of the API, `{tenant, drvms}`.
 * @throws Failure WrongUsage
 */
export async function batchFrom(shell: Shell, file: string): Promise<Batch> {
  return parseBatch(await readInputText(shell, file, MAX_FILE_BYTES), file);
}

export function parseBatch(text: string, file: string): Batch {
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch (error) {
    throw usage(
      `${file} is not JSON: ${(error as Error).message}`,
      'Write [{"name": "a1", "cpu": 0.5, "memoryMiB": 256}]. For a table, use `drvs drvm import`.',
    );
  }
  const whole: Partial<Batch> = Array.isArray(value) ? { drvms: value } : ((value ?? {}) as Partial<Batch>);
  const { drvms, tenant } = whole;
  if (
    !Array.isArray(drvms) ||
    drvms.length === 0 ||
    drvms.some((one) => typeof one !== 'object' || one === null)
  )
    throw usage(
      `${file} does not contain a list of DRVMs`,
      'Write [{"name": "a1", "cpu": 0.5, "memoryMiB": 256}].',
    );
  requireBound(drvms.length);
  const items = drvms as (Batch['drvms'][number] & { tenant?: unknown })[];
  const tenants = new Set(
    [tenant, ...items.map((item) => item.tenant)].filter((name) => typeof name === 'string'),
  );
  if (tenants.size > 1)
    throw usage(
      `${file} names several departments`,
      'DRVMs that are created together belong to one. Split the file.',
    );
  const [only] = tenants;
  return only === undefined
    ? { drvms }
    : { drvms: items.map(({ tenant: _, ...item }) => item), tenant: only };
}

/** `aula` and 3: aula-1, aula-2, aula-3; with leading zeros where there are more than nine. */
export function numbered(
  name: string,
  count: number,
  body: Omit<Batch['drvms'][number], 'name'>,
): Batch['drvms'] {
  requireBound(count);
  const digits = String(count).length;
  return Array.from({ length: count }, (_, at) => ({
    ...body,
    name: `${name}-${String(at + 1).padStart(digits, '0')}`,
  }));
}

function requireBound(count: number): void {
  if (count <= MAX_BATCH_SIZE) return;
  throw usage(
    `${count} DRVMs are too many for one request`,
    `At most ${MAX_BATCH_SIZE} can be created together.`,
  );
}

/** All or none is accepted; then each comes up by an operation of its own, and what became of each is the result. */
export async function createBatch(shell: Shell, batch: Batch, wait: boolean): Promise<void> {
  const { api } = shell;
  const { items } = await api.post('/drvms/batch', { body: batch });
  noteWarnings(
    shell,
    items.find(({ warnings }) => warnings),
  );
  const progress = shell.progress();
  const results: BatchItem[] = [];
  try {
    for (const [at, { operationId, drvm }] of items.entries()) {
      progress.show(`${drvm.name}: ${at + 1} of ${items.length}`, at / items.length);
      const operation = wait ? await api.wait(operationId, {}) : { state: 'queued' as const, error: null };
      results.push({
        name: drvm.name,
        drvm: drvm.id,
        operation: operationId,
        state: operation.state,
        nodes: drvm.nodes.map(({ node }) => node),
        error: operation.error?.message ?? null,
      });
    }
  } finally {
    progress.clear();
  }
  shell.result(results, renderItems);
  const failed = results.filter(({ state }) => wait && state !== 'succeeded');
  if (failed.length === 0) return;
  throw new Failure(
    'OperationFailed',
    `${failed.length} of ${results.length} failed to start: ${failed.map(({ name }) => name).join(', ')}`,
    {
      hint: 'See each with `drvs op show ID`. The DRVMs that started are kept.',
      details: { failed: failed.map(({ operation }) => operation) },
    },
  );
}

const renderItems = (items: readonly BatchItem[]): string =>
  renderColumns(items, {
    NAME: 'name',
    STATE: 'state',
    NODES: ({ nodes }) => nodes.join(','),
    OPERATION: 'operation',
    ERROR: ({ error }) => error ?? '',
  });
