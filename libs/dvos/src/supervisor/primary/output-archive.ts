/** The kept output of runs that the task table no longer has. Its files stay where they are, and a journal says whose they are. */
import { z } from 'zod';
import { PoolJournal } from '../../processes/journal.js';
import { listSegments, OutputLog, storeSegment } from '../../processes/output-log.js';
import type { StateFolder } from '../../processes/state-folder.js';

const FILE = 'outputs.jsonl';

/** The last line of a pid counts. Without bytes, its output is deleted. */
const Entry = z.object({ pid: z.int(), uid: z.int().optional(), bytes: z.number() });
type Entry = z.infer<typeof Entry>;

export class OutputArchive {
  readonly #entries = new Map<number, Entry>();
  /** By pid, the offsets of its segments. */
  readonly #starts = new Map<number, number[]>();
  readonly #journal: PoolJournal<Entry>;
  #loading: Promise<void> | undefined;

  constructor(private readonly state: StateFolder) {
    this.#journal = new PoolJournal(state, FILE, () => [...this.#entries.values()]);
  }

  async list(): Promise<Entry[]> {
    await this.#load();
    return [...this.#entries.values()];
  }

  async logOf(pid: number): Promise<OutputLog | undefined> {
    await this.#load();
    return this.#entries.has(pid) ? new OutputLog(this.state, pid, this.#starts.get(pid)) : undefined;
  }

  /** Resolves when that is durable. */
  async add(pid: number, uid: number | undefined, log: OutputLog): Promise<void> {
    await this.#load();
    this.#starts.set(pid, log.starts);
    await this.#save({ pid, uid, bytes: log.keptBytes });
  }

  /** Stores the next piece of an output from a backup. A repeated piece replaces itself. */
  async import(pid: number, uid: number | undefined, offset: number, bytes: Uint8Array): Promise<void> {
    await this.#load();
    const [earlier = [], later = []] = [true, false].map((isEarlier) =>
      this.#starts.get(pid)?.filter((start) => start < offset === isEarlier),
    );
    // An earlier attempt may have cut the output into other pieces.
    await new OutputLog(this.state, pid, later).clear();
    await storeSegment(this.state, pid, offset, bytes);
    await this.add(pid, uid, new OutputLog(this.state, pid, [...earlier, offset], offset + bytes.length));
  }

  async delete(pid: number): Promise<void> {
    const log = await this.logOf(pid);
    if (!log) return;
    await log.clear();
    this.#starts.delete(pid);
    await this.#save({ pid, bytes: 0 });
  }

  #save(entry: Entry): Promise<void> {
    this.#apply(entry);
    return this.#journal.append(entry);
  }

  #apply(entry: Entry): void {
    if (entry.bytes > 0) this.#entries.set(entry.pid, entry);
    else this.#entries.delete(entry.pid);
  }

  #load(): Promise<void> {
    this.#loading ??= this.#read().catch((error: unknown) => {
      this.#loading = undefined;
      throw error;
    });
    return this.#loading;
  }

  async #read(): Promise<void> {
    await PoolJournal.replay(this.state, FILE, (entry) => this.#apply(Entry.parse(entry)));
    if (this.#entries.size === 0) return;
    for (const [pid, starts] of await listSegments(this.state))
      if (this.#entries.has(pid)) this.#starts.set(pid, starts);
  }
}
