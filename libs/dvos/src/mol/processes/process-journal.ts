import {
  closeSync,
  fsyncSync,
  mkdirSync,
  openSync,
  readFileSync,
  renameSync,
  writeFileSync,
  writeSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { StartProcess } from '@drvs/contracts';
import type { Ending } from '../../abi/ending.js';
import type { LedgerStart } from '../slots/ledger.js';

/** What is told of processes of a former life of the home container. */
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
  /** When it began again after the latest crashes of the primary. */
  readonly times: readonly number[];
}

/** A process that has seen so many crashes of the primary in this time may be their cause, and ends. */
const MAX_RESTARTS = 5;
const RESTARTS_WITHIN_MS = 10 * 60_000;

/** Former processes remembered over a restart. */
const FORMER_MOST = 1_000;
/** The journal is written anew when it has grown by so many lines. */
const LINES_MOST = 20_000;

/**
 * Which processes there were, in `processes.jsonl`: so that after a restart of the home container no pid is given
 * again, and who asks for a process of the former life hears how it ended. A line cut short by a crash is dropped.
 */
export class ProcessJournal {
  readonly #path: string;
  #file = -1;
  #lines = 0;
  readonly #former = new Map<number, FormerProcess>();
  readonly #restarts = new Map<number, Restart>();
  lastPid = 0;
  lastGeneration = 0;

  constructor(dataFolder: string) {
    this.#path = join(dataFolder, 'processes.jsonl');
    mkdirSync(dirname(this.#path), { recursive: true });
    this.#read();
    this.#rewrite();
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

  /** The process is to begin again should the primary crash. Durable when this returns. */
  restartable(pid: number, params: StartProcess): void {
    if (this.#restarts.has(pid) || this.living(pid) === undefined) return;
    this.#note({ t: 'restart', pid, params, times: [] });
    this.sync();
  }

  isRestartable(pid: number): boolean {
    return this.#restarts.has(pid);
  }

  sync(): void {
    if (this.#file >= 0) fsyncSync(this.#file);
  }

  /** The processes that begin again now; each such call counts against their limit. */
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

  close(): void {
    if (this.#file < 0) return;
    closeSync(this.#file);
    this.#file = -1;
  }

  #note(line: Line): void {
    if (this.#file < 0) return;
    this.#apply(line);
    writeSync(this.#file, `${JSON.stringify(line)}\n`);
    if (++this.#lines >= LINES_MOST) this.#rewrite();
  }

  #read(): void {
    let text = '';
    try {
      text = readFileSync(this.#path, 'utf8');
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
    }
    for (const line of text.split('\n')) {
      if (line === '') continue;
      try {
        this.#apply(JSON.parse(line) as Line);
      } catch {
        // The tail of a write that a crash cut short; what it said is lost, nothing else.
      }
    }
  }

  #apply(line: Line): void {
    if (line.t === 'start') {
      this.lastPid = line.lastPid ?? line.pid;
      this.lastGeneration = Math.max(this.lastGeneration, line.generation);
      const { pid, ppid, command, index, at } = line;
      this.#former.set(pid, { pid, ppid, command, index, startedAt: at, ending: null, endedAt: 0 });
      for (const [oldest, { ending }] of this.#former) {
        if (this.#former.size <= FORMER_MOST) break;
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

  #rewrite(): void {
    this.close();
    const lines: Line[] = [];
    const { lastPid, lastGeneration: generation } = this;
    for (const { pid, ppid, command, index, startedAt, ending, endedAt } of this.#former.values()) {
      lines.push({ t: 'start', pid, ppid, command, index, at: startedAt, generation, lastPid });
      if (ending) lines.push({ t: 'end', pid, ending, at: endedAt });
    }
    for (const [pid, restart] of this.#restarts) lines.push({ t: 'restart', pid, ...restart });
    const half = `${this.#path}.half`;
    writeFileSync(half, lines.map((line) => `${JSON.stringify(line)}\n`).join(''));
    const file = openSync(half, 'r+');
    fsyncSync(file);
    closeSync(file);
    renameSync(half, this.#path);
    this.#file = openSync(this.#path, 'a');
    this.#lines = lines.length;
  }
}
