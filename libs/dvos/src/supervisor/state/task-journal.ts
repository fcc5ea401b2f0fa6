/** The task table on the pool: a header line, then one line per change. The last line of a pid is its current record. */
import { join } from 'node:path';
import { DrvsError, msg } from '@drvs/contracts';
import { z } from 'zod';
import { PoolJournal } from '../../processes/journal.js';
import type { StateFolder } from '../../processes/state-folder.js';
import { TaskRecord } from './task-record.js';

const FILE = 'tasks.jsonl';
const VERSION = 1;
const Header = z.object({ version: z.int(), lastPid: z.int().default(0) });

interface StoredTable {
  readonly lastPid: number;
  /** In the order of their last change. */
  readonly records: readonly TaskRecord[];
}

export async function readTaskJournal(state: StateFolder): Promise<StoredTable> {
  let lastPid = 0;
  const records = new Map<number, TaskRecord>();
  await PoolJournal.replay(state, FILE, (entry, position) => {
    if (position === 0) {
      lastPid = requireReadable(join(state.path, FILE), Header.parse(entry), VERSION).lastPid;
      return;
    }
    const record = TaskRecord.parse(entry);
    lastPid = Math.max(lastPid, record.pid);
    records.delete(record.pid);
    records.set(record.pid, record);
  });
  return { lastPid, records: [...records.values()] };
}

/** @throws DrvsError if the journal with this header has a format later than `version` */
export function requireReadable<T extends { version: number }>(path: string, header: T, version: number): T {
  if (header.version <= version) return header;
  throw new DrvsError(
    'StateConflict',
    msg`${path} has format ${header.version}; this node reads ${version}`,
    { hint: 'Upgrade DRVS on this node.' },
  );
}

export class TaskJournal extends PoolJournal<TaskRecord | z.infer<typeof Header>> {
  constructor(state: StateFolder, table: () => StoredTable) {
    super(state, FILE, () => {
      const { lastPid, records } = table();
      return [{ version: VERSION, lastPid }, ...records];
    });
  }
}
