import type { Endpoint } from '@drvs/drvmm-core';
import { type Ending, EndingShape, waitStatusOf } from '@drvs/dvos/processes';
import { z } from 'zod';
import { Credentials, ROOT, ROOT_UID } from '../../../abi/credentials.js';
import { CHILD_DEFAULT, CHILD_IGNORED } from '../../../abi/pm-calls.js';
import { DEFAULT_TERMS, ProcessTerms, softLimitOf } from '../../../abi/process-terms.js';
import { ReplicationRow } from '../../process-replication/protocol.js';
import { LedgerSnapshot, type LedgerStart, SlotLedger } from '../../slots/ledger.js';
import type { Slot } from '../../slots/protocol.js';

/** A process as PM knows it, from its start until its row is forgotten. */
export interface ProcessEntry {
  readonly pid: number;
  /** Who made it. 0 is the DRVM itself: it starts what users ask for, and takes orphans in. */
  ppid: number;
  /** Its process group and its session, named by the pids of those who founded them. */
  pgid: number;
  sid: number;
  /** The process that a user started and from which this one descends: its user is charged for it. */
  readonly origin: number;
  readonly endpoint: Endpoint;
  command: string;
  programHash: string;
  /** Milliseconds since 1970. */
  readonly startedAt: number;
  /** The container that has it. */
  index: number;
  /** Somebody has chosen that node, for it or for the process that it was forked from: SCHED leaves it there. */
  isPlaced: boolean;
  state: 'starting' | 'alive' | 'migrating' | 'ended';
  cpuMs: number;
  /** Of the children that it has waited for, and of theirs. */
  childrenCpuMs: number;
  memoryBytes: number;
  ending: Ending | null;
  endedAt: number;
  /** A status that `wait` has not yet reported to its parent. While an ended process has one, it is a zombie. */
  news: number | null;
  /** What it does about the signal that a child has changed: PM_SIGACTION's numbers. */
  onChild: number;
  terms: ProcessTerms;
  credentials: Credentials;
  /** Of a replicated process. */
  replication?: ReplicationRow;
}

/** What a row begins with; the rest follows from its parent, or is counted. */
export type NewProcess = Pick<ProcessEntry, 'command' | 'programHash' | 'startedAt' | 'index'> & {
  isPlaced?: boolean;
};

/** Live processes of a DRVM at most; slots go round too, and a free one must be found at once. */
export const MAX_PROCESSES = 65_536;
/** Of these, processes leave so many to users, who must be able to start something when all others are taken. */
export const PROCESSES_RESERVED = 1_024;
/** Processes, zombies among them, that may descend from one that a user has started. */
export const MAX_DESCENDANTS = 16_384;
/** Rows of ended processes are kept at least so many, and all of them so long... */
export const ENDED_KEPT = 1_000;
export const ENDED_KEPT_MS = 10 * 60_000;
/** ...but never more than this. */
export const MAX_ENDED = 20_000;

/** The whole table, as it goes from one primary to the next. */
export const TableSnapshot = LedgerSnapshot.extend({
  entries: z.array(
    z.object({
      pid: z.int().min(1),
      ppid: z.int(),
      pgid: z.int().min(0).default(0),
      sid: z.int().min(0).default(0),
      origin: z.int().min(0).default(0),
      endpoint: z.int().min(0),
      command: z.string(),
      programHash: z.string(),
      startedAt: z.number(),
      index: z.int(),
      isPlaced: z.boolean().default(true),
      state: z.enum(['starting', 'alive', 'migrating', 'ended']),
      cpuMs: z.number(),
      childrenCpuMs: z.number().default(0),
      memoryBytes: z.number(),
      ending: EndingShape.nullable(),
      endedAt: z.number(),
      news: z.int().nullable().default(null),
      onChild: z.int().default(0),
      terms: ProcessTerms.default(DEFAULT_TERMS),
      credentials: Credentials.default(ROOT),
      replication: ReplicationRow.optional(),
    }),
  ),
});
export type TableSnapshot = z.infer<typeof TableSnapshot>;

/** The process table of a DRVM: one space of pids and endpoints over all its nodes. */
export class ProcessTable {
  readonly #byPid = new Map<number, ProcessEntry>();
  readonly #byEndpoint = new Map<Endpoint, ProcessEntry>();
  /** Pids of ended processes of which nobody need be notified, in the order of their ends. */
  readonly #ended = new Set<number>();
  /** By their parents' pids: those who live, and zombies. */
  readonly #children = new Map<number, Set<ProcessEntry>>();
  readonly #descendants = new Map<number, number>();
  readonly #slots: SlotLedger;

  /** Called when the result of a process's `wait` may have changed. */
  onNews: (parent: ProcessEntry) => void = () => {};
  /** Of a table that is observed: called when a row is made, written to or removed. */
  onChange: (entry: ProcessEntry) => void = () => {};
  /** Rows are written from everywhere, so each one reports its own changes. */
  readonly #observer: ProxyHandler<ProcessEntry> = {
    set: (row, field, value, entry: ProcessEntry) => {
      this.onChange(entry);
      return Reflect.set(row, field, value);
    },
  };

  /** @param isObserved replicas follow it. That makes every access to a row slower. */
  constructor(
    start: LedgerStart,
    readonly isObserved = false,
  ) {
    this.#slots = new SlotLedger(start, (pid) => this.#byPid.has(pid));
  }

  /** In the order in which rows were made, those that ended in the order of their ends. */
  snapshot(isDamaged = false): TableSnapshot {
    const ended = [...this.#ended].flatMap((pid) => this.#byPid.get(pid) ?? []);
    return {
      entries: [...ended, ...this.#zombies(), ...this.#byEndpoint.values()].map((entry) => ({
        ...entry,
        ending: entry.ending && { ...entry.ending },
      })),
      ...this.#slots.snapshot(isDamaged),
    };
  }

  static restore(snapshot: TableSnapshot, isObserved = false): ProcessTable {
    const table = new ProcessTable({ lastPid: snapshot.lastPid, lastGeneration: 0 }, isObserved);
    for (const row of snapshot.entries) {
      const entry: ProcessEntry = {
        ...row,
        endpoint: row.endpoint as Endpoint,
        // 0: not known.
        pgid: row.pgid || row.pid,
        sid: row.sid || row.pid,
        origin: row.origin || row.pid,
      };
      if (entry.ending !== null && entry.news === null) {
        table.addEnded(entry);
        continue;
      }
      const live = table.#observed(entry);
      table.#enter(live);
      if (entry.ending === null) table.#byEndpoint.set(entry.endpoint, live);
    }
    // A parent's row may have been lost with a failed PM.
    for (const [ppid, children] of table.#children)
      if (!table.#byPid.has(ppid)) for (const child of [...children]) table.#orphan(child);
    table.#slots.restore(snapshot, table.#byEndpoint.keys());
    return table;
  }

  #observed(row: ProcessEntry): ProcessEntry {
    return this.isObserved ? new Proxy(row, this.#observer) : row;
  }

  *#zombies(): Generator<ProcessEntry> {
    for (const children of this.#children.values())
      for (const child of children) if (child.ending !== null) yield child;
  }

  #enter(entry: ProcessEntry): void {
    this.#byPid.set(entry.pid, entry);
    this.#descendants.set(entry.origin, (this.#descendants.get(entry.origin) ?? 0) + 1);
    if (entry.ppid === 0) return;
    this.#children.getOrInsert(entry.ppid, new Set()).add(entry);
  }

  /** It is nobody's child and nobody's descendant any more. */
  #leave(entry: ProcessEntry): void {
    const others = this.#descendants.get(entry.origin)! - 1;
    if (others === 0) this.#descendants.delete(entry.origin);
    else this.#descendants.set(entry.origin, others);
    const siblings = this.#children.get(entry.ppid);
    if (siblings?.delete(entry) && siblings.size === 0) this.#children.delete(entry.ppid);
  }

  get slots(): SlotLedger {
    return this.#slots;
  }

  get live(): number {
    return this.#byEndpoint.size;
  }

  /** Those that live, and zombies. */
  get size(): number {
    return this.#byPid.size - this.#ended.size;
  }

  /** Which limit keeps `parent`, or a user (null), from making another process; null: none. */
  limitReached(parent: ProcessEntry | null): string | null {
    const { taken, donated } = this.#slots;
    if (taken >= MAX_PROCESSES - (parent === null ? 0 : PROCESSES_RESERVED))
      return `the DRVM has ${this.live} processes, the maximum`;
    if (parent === null) return null;
    const {
      origin,
      terms,
      credentials: { uid },
    } = parent;
    const max = softLimitOf(terms, 'processes');
    const family = this.#descendants.get(origin) ?? 0;
    if (family + donated >= MAX_DESCENDANTS || (uid === ROOT_UID && family >= max))
      return `${family} processes descend from process ${origin}`;
    if (uid === ROOT_UID || this.size < max) return null;
    let own = 0;
    for (const { credentials } of this.present()) if (credentials.uid === uid) own++;
    return own >= max ? `user ${uid} has ${own} processes; the limit is ${max}` : null;
  }

  /**
   * A process that `parent` makes, or a user (null): then it is the first of a session of its own.
   * @returns null when there are as many as there may be.
   */
  add(fields: NewProcess, parent: ProcessEntry | null = null): ProcessEntry | null {
    return this.limitReached(parent) === null ? this.addIn(this.#slots.take(), fields, parent) : null;
  }

  /** The same in a slot that was taken from `slots`. */
  addIn({ pid, endpoint }: Slot, fields: NewProcess, parent: ProcessEntry | null): ProcessEntry {
    const { pid: ppid, pgid, sid, origin } = parent ?? { pid: 0, pgid: pid, sid: pid, origin: pid };
    const entry = this.#observed({
      isPlaced: false,
      ...fields,
      pid,
      ppid,
      pgid,
      sid,
      origin,
      endpoint,
      state: 'starting',
      cpuMs: 0,
      childrenCpuMs: 0,
      memoryBytes: 0,
      ending: null,
      endedAt: 0,
      news: null,
      onChild: parent?.onChild ?? CHILD_DEFAULT,
      terms: parent?.terms ?? DEFAULT_TERMS,
      credentials: parent?.credentials ?? ROOT,
    });
    this.onChange(entry);
    this.#enter(entry);
    this.#byEndpoint.set(entry.endpoint, entry);
    return entry;
  }

  /** A row of a former incarnation, for those who ask how it ended. */
  addEnded(entry: ProcessEntry): void {
    this.#byPid.set(entry.pid, entry);
    this.#ended.add(entry.pid);
    this.onChange(entry);
  }

  byPid(pid: number): ProcessEntry | undefined {
    return this.#byPid.get(pid);
  }

  byEndpoint(endpoint: Endpoint): ProcessEntry | undefined {
    return this.#byEndpoint.get(endpoint);
  }

  /** Those that have not ended. */
  *alive(): Generator<ProcessEntry> {
    for (const entry of this.#byEndpoint.values()) yield entry;
  }

  /** Those of a process that live, and zombies. */
  childrenOf({ pid }: ProcessEntry): Iterable<ProcessEntry> {
    return this.#children.get(pid) ?? [];
  }

  /** Ended, and its parent has not asked how. */
  isZombie(entry: ProcessEntry): boolean {
    return entry.ending !== null && entry.news !== null;
  }

  /** All that `ps` shows: those that have not ended, and zombies. */
  *present(): Generator<ProcessEntry> {
    yield* this.alive();
    yield* this.#zombies();
  }

  /** Retired rows, in the order of their ends. */
  history(): ProcessEntry[] {
    return Array.from(this.#ended, (pid) => this.#byPid.get(pid)!);
  }

  aliveOn(index: number): ProcessEntry[] {
    return [...this.alive()].filter((entry) => entry.index === index);
  }

  /**
   * Marks the end. A child of another process is a zombie then, until its parent has been notified of it (`taken`).
   * @returns the rows that are forgotten for it.
   */
  end(entry: ProcessEntry, ending: Ending, now: number): ProcessEntry[] {
    if (entry.ending !== null) return [];
    this.#slots.release(entry.endpoint);
    entry.ending = ending;
    entry.state = 'ended';
    entry.endedAt = now;
    entry.memoryBytes = 0;
    this.#byEndpoint.delete(entry.endpoint);
    for (const orphan of [...this.childrenOf(entry)]) this.#orphan(orphan);
    const parent = this.#byPid.get(entry.ppid);
    if (parent === undefined) this.#retire(entry);
    else if (parent.onChild !== CHILD_IGNORED) this.report(entry, waitStatusOf(ending));
    else {
      this.#retire(entry);
      this.onNews(parent);
    }
    return this.#forgetEnded(now);
  }

  /** Its parent can hear this by `wait` from now on. */
  report(entry: ProcessEntry, status: number): void {
    const parent = this.#byPid.get(entry.ppid);
    if (parent === undefined) return;
    entry.news = status;
    this.onNews(parent);
  }

  /** Its parent has been notified. */
  taken(entry: ProcessEntry): void {
    if (entry.ending === null) entry.news = null;
    else this.#retire(entry);
  }

  #orphan(entry: ProcessEntry): void {
    if (entry.ending !== null) {
      this.#retire(entry);
      return;
    }
    this.#leave(entry);
    entry.ppid = 0;
    entry.news = null;
    this.#enter(entry);
  }

  /** Ended, and already reported: what is left of it is for users who ask. */
  #retire(entry: ProcessEntry): void {
    this.#leave(entry);
    entry.news = null;
    this.#ended.add(entry.pid);
  }

  /** It never began: no row remains. */
  remove(entry: ProcessEntry): void {
    this.#leave(entry);
    this.onChange(entry);
    this.#byPid.delete(entry.pid);
    this.#byEndpoint.delete(entry.endpoint);
    this.#slots.release(entry.endpoint);
  }

  #forgetEnded(now: number): ProcessEntry[] {
    const forgotten: ProcessEntry[] = [];
    for (const pid of this.#ended) {
      if (this.#ended.size <= ENDED_KEPT) break;
      const entry = this.#byPid.get(pid)!;
      if (this.#ended.size <= MAX_ENDED && now - entry.endedAt < ENDED_KEPT_MS) break;
      this.#ended.delete(pid);
      this.#byPid.delete(pid);
      this.onChange(entry);
      forgotten.push(entry);
    }
    return forgotten;
  }
}
