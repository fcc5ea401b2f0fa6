import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { StartProcess } from '@drvs/contracts';
import type { Ending } from '@drvs/dvos/processes';
import { LocalJournal } from '@drvs/dvos/processes';
import type { LedgerStart } from '../slots/ledger.js';

/** A process of an earlier run of the primary container. */
export interface FormerProcess {
  readonly pid: number;
  readonly ppid: number;
  readonly command: string;
  readonly startedAt: number;
  readonly index: number;
  /** Null: it was alive when the container went. */
  readonly ending: Ending | null;
  readonly endedAt: number;
}

type Line =
  | {
      t: 'start';
      pid: number;
      ppid: number;
      command: string;
      at: number;
      index: number;
      generation: number;
      lastPid?: number;
    }
  | { t: 'end'; pid: number; ending: Ending; at: number }
  | ({ t: 'restart'; pid: number } & Restart);

interface Restart {
  readonly params: StartProcess;
  /** When it restarted after the latest crashes of the primary. */
  readonly times: readonly number[];
}

/** A process that has seen so many crashes of the primary in this time may be their cause, and ends. */
const MAX_RESTARTS = 5;
const RESTARTS_WITHIN_MS = 10 * 60_000;

/** Former processes remembered over a restart. */
const MAX_FORMER_PROCESSES = 1_000;

/** Which processes there were, so that after a restart of the primary no pid is reused, and each one's end is still known. */
export class ProcessJournal extends LocalJournal<Line> {
  readonly #former = new Map<number, FormerProcess>();
  readonly #restarts = new Map<number, Restart>();
  lastPid = 0;
  lastGeneration = 0;

  constructor(dataFolder: string) {
    super(join(dataFolder, 'processes.jsonl'), () => this.#snapshot());
    mkdirSync(dataFolder, { recursive: true });
    this.open((line) => this.#apply(line));
  }

  get former(): FormerProcess[] {
    return [...this.#former.values()];
  }

  /** One that has not ended, as far as is known here. */
  living(pid: number): FormerProcess | undefined {
    const former = this.#former.get(pid);
    return former?.ending === null ? former : undefined;
  }

  /** `mark`: how far pids and endpoints are given out; nodes use theirs in any order. */
  started(entry: Omit<FormerProcess, 'ending' | 'endedAt'>, mark: LedgerStart): void {
    const { pid, ppid, command, startedAt: at, index } = entry;
    this.#note({
      t: 'start',
      pid,
      ppid,
      command,
      at,
      index,
      generation: mark.lastGeneration,
      lastPid: mark.lastPid,
    });
  }

  ended(pid: number, ending: Ending, at: number): void {
    this.#note({ t: 'end', pid, ending: { ...ending }, at });
  }

  /** The process is to restart should the primary crash. Durable when this returns. */
  restartable(pid: number, params: StartProcess): void {
    if (this.#restarts.has(pid) || this.living(pid) === undefined) return;
    this.#note({ t: 'restart', pid, params, times: [] });
    this.sync();
  }

  isRestartable(pid: number): boolean {
    return this.#restarts.has(pid);
  }

  /** The processes that restart now; each such call counts against their limit. */
  takeRestarts(now: number): { process: FormerProcess; params: StartProcess }[] {
    return [...this.#restarts].flatMap(([pid, { params, times }]) => {
      const recent = times.filter((at) => now - at < RESTARTS_WITHIN_MS);
      if (recent.length >= MAX_RESTARTS) return [];
      this.#note({ t: 'restart', pid, params, times: [...recent, now] });
      return [{ process: this.#former.get(pid)!, params }];
    });
  }

  /** What the primary knows of processes, and this journal does not. */
  catchUp(entries: readonly FormerProcess[], mark: LedgerStart): void {
    for (const entry of entries) {
      if (!this.#former.has(entry.pid)) this.started(entry, mark);
      if (entry.ending !== null && this.#former.get(entry.pid)?.ending === null)
        this.ended(entry.pid, entry.ending, entry.endedAt);
    }
  }

  #note(line: Line): void {
    if (!this.isOpen) return;
    this.#apply(line);
    this.append(line);
  }

  #apply(line: Line): void {
    if (line.t === 'start') {
      this.lastPid = line.lastPid ?? line.pid;
      this.lastGeneration = Math.max(this.lastGeneration, line.generation);
      const { pid, ppid, command, index, at } = line;
      this.#former.set(pid, { pid, ppid, command, index, startedAt: at, ending: null, endedAt: 0 });
      for (const [oldest, { ending }] of this.#former) {
        if (this.#former.size <= MAX_FORMER_PROCESSES) break;
        if (ending !== null) this.#former.delete(oldest);
      }
    } else if (line.t === 'restart') {
      const params = StartProcess.parse(line.params);
      if (this.living(line.pid) !== undefined) this.#restarts.set(line.pid, { params, times: line.times });
    } else {
      this.#restarts.delete(line.pid);
      const former = this.#former.get(line.pid);
      if (former) this.#former.set(line.pid, { ...former, ending: line.ending, endedAt: line.at });
    }
  }

  #snapshot(): Line[] {
    const lines: Line[] = [];
    const { lastPid, lastGeneration: generation } = this;
    for (const { pid, ppid, command, index, startedAt, ending, endedAt } of this.#former.values()) {
      lines.push({ t: 'start', pid, ppid, command, index, at: startedAt, generation, lastPid });
      if (ending) lines.push({ t: 'end', pid, ending, at: endedAt });
    }
    for (const [pid, restart] of this.#restarts) lines.push({ t: 'restart', pid, ...restart });
    return lines;
  }
}
