/**
 * The task table on the pool: a header line, then one JSON line per change. The last line of a pid is its current record.
 * Changes that arrive during a write share the next one.
 */
import { copyFile, open, readFile, rename } from 'node:fs/promises';
import { join } from 'node:path';
import { DrvsError } from '@drvs/contracts';
import { z } from 'zod';
import { ifMissing, type StateFolder } from './state-folder.js';
import { TaskRecord } from './task-record.js';

const VERSION = 1;
const Header = z.object({ version: z.int(), lastPid: z.int().default(0) });
/** The file is rewritten when this much has been appended. */
const COMPACT_AFTER_BYTES = 4 * 1_048_576;

export interface StoredTable {
  readonly lastPid: number;
  /** In the order of their last change. */
  readonly records: readonly TaskRecord[];
}

const pathOf = (state: StateFolder): string => join(state.path, 'tasks.jsonl');

function parseLine<T>(shape: z.ZodType<T>, line: string): T | undefined {
  try {
    return shape.parse(JSON.parse(line));
  } catch {
    return undefined;
  }
}

/** A line that a crash cut short was never acknowledged, and is dropped. A file with other damage is kept as a copy. */
export async function readTaskJournal(state: StateFolder): Promise<StoredTable> {
  const path = pathOf(state);
  const text = await state.guard(() => readFile(path, 'utf8').catch(ifMissing(null)));
  if (text === null) return { lastPid: 0, records: [] };
  const [first = '', ...lines] = text.split('\n').slice(0, -1);
  const header = parseLine(Header, first);
  if (header !== undefined && header.version > VERSION) {
    throw new DrvsError('StateConflict', `${path} has format ${header.version}; this node reads ${VERSION}`, {
      hint: 'Upgrade DRVS on this node.',
    });
  }
  let lastPid = header?.lastPid ?? 0;
  let isDamaged = header === undefined;
  const records = new Map<number, TaskRecord>();
  for (const line of lines) {
    const record = parseLine(TaskRecord, line);
    if (record === undefined) isDamaged = true;
    else {
      lastPid = Math.max(lastPid, record.pid);
      records.delete(record.pid);
      records.set(record.pid, record);
    }
  }
  if (isDamaged) {
    console.error(`${path} has unreadable lines; it is kept as ${path}.damaged`);
    await state.guard(() => copyFile(path, `${path}.damaged`));
  }
  return { lastPid, records: [...records.values()] };
}

export class TaskJournal {
  readonly #changed = new Set<TaskRecord>();
  #next: Promise<void> | null = null;
  #last: Promise<unknown> = Promise.resolve();
  /** Infinite at first and after a failure, as the file may then end in a partial line. */
  #appendedBytes = Number.POSITIVE_INFINITY;

  constructor(
    private readonly state: StateFolder,
    private readonly table: () => StoredTable,
  ) {}

  /** Resolves when the record is durable. */
  save(record: TaskRecord): Promise<void> {
    this.#changed.delete(record);
    this.#changed.add(record);
    return this.flush();
  }

  /** Resolves when everything saved so far is durable, including what failed before. */
  flush(): Promise<void> {
    this.#next ??= this.#last.then(() => this.#write());
    this.#last = Promise.allSettled([this.#next]);
    return this.#next;
  }

  async #write(): Promise<void> {
    this.#next = null;
    const path = pathOf(this.state);
    const isRewrite = this.#appendedBytes > COMPACT_AFTER_BYTES;
    const { lastPid, records } = isRewrite ? this.table() : { lastPid: 0, records: [...this.#changed] };
    const lines = isRewrite ? [{ version: VERSION, lastPid }, ...records] : records;
    const text = lines.map((line) => `${JSON.stringify(line)}\n`).join('');
    this.#changed.clear();
    if (text === '') return;
    const appendedBytes = isRewrite ? 0 : this.#appendedBytes + text.length;
    this.#appendedBytes = Number.POSITIVE_INFINITY;
    await this.state.guard(async () => {
      await writeDurably(isRewrite ? `${path}.new` : path, isRewrite ? 'w' : 'a', text);
      if (!isRewrite) return;
      await rename(`${path}.new`, path);
      await syncFolder(this.state.path);
    });
    this.#appendedBytes = appendedBytes;
  }
}

async function writeDurably(path: string, flags: string, text: string): Promise<void> {
  const file = await open(path, flags, 0o600);
  try {
    await file.writeFile(text);
    await file.datasync();
  } finally {
    await file.close();
  }
}

async function syncFolder(path: string): Promise<void> {
  const folder = await open(path, 'r');
  await folder.sync().finally(() => folder.close());
}
