import { MISSING } from '../primary/exit-reasons.js';
import type { PrimaryTables } from '../primary/primary-state.js';
import { ProcessJournal } from '../processes/process-journal.js';
import { type Change, type PrimaryRows, pidOfRow } from './primary-rows.js';

/** Keeps a replica's process journal current, so that a cold start from it reports each lost process and restarts those that ask for it. */
export class ReplicaJournal {
  readonly #journal: ProcessJournal;

  constructor(
    folder: string,
    private readonly rows: PrimaryRows,
    { table }: PrimaryTables,
  ) {
    this.#journal = new ProcessJournal(folder);
    this.#catchUp(table.entries.map(({ pid }) => pid));
  }

  /** `rows` has taken these changes. */
  changed(changes: readonly Change[]): void {
    this.#catchUp(changes.flatMap(([key]) => pidOfRow(key) ?? []));
  }

  #catchUp(pids: readonly number[]): void {
    const journal = this.#journal;
    const { table, births } = this.rows.rest();
    const mark = { lastPid: table.lastPid, lastGeneration: table.generation };
    for (const pid of pids) {
      const entry = this.rows.process(pid);
      if (entry !== null) journal.catchUp([entry], mark);
      else if (journal.living(pid) !== undefined) journal.ended(pid, MISSING, Date.now());
    }
    // A console does not outlive its primary.
    for (const [pid, params] of births)
      if (!journal.isRestartable(pid) && !this.rows.hasTerminal(pid)) journal.restartable(pid, params);
  }

  sync(): void {
    this.#journal.sync();
  }

  close(): void {
    this.#journal.close();
  }
}
