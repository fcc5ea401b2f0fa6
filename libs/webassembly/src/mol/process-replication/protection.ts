import { DrvsError, type ErrorCode, msg, type ProcessRow } from '@drvs/contracts';
import type { Endpoint, IpcKernel } from '@drvs/drvmm-core';
import type { Nodes } from '../nodes/nodes.js';
import type { EmitProcessEvent } from '../primary/process-exits.js';
import type { ProcessEntry, ProcessTable } from '../servers/pm/table.js';
import type { CallLedger } from './call-ledger.js';
import {
  type ReplicationPort,
  type ReplicationRow,
  type Sleep,
  TRANSFER_TIMEOUT_MS,
  UNKNOWN_PRIMARY,
} from './protocol.js';

/** After a node has not responded. */
const RETRY_MS = 100;
/** After no node had room for a backup; doubled each time. */
const FIRST_BACKOFF_MS = 1_000;
const MAX_BACKOFF_MS = 30_000;
/** Of a fork, spawn or exec that the loss of a node has interrupted. */
const MAX_REPEATS = 50;
/** Errors that say nothing but that a node did not respond. */
const NO_RESPONSE: ReadonlySet<ErrorCode> = new Set([
  'Timeout',
  'NodeUnreachable',
  'ContainerUnreachable',
  'TooManyRequests',
  UNKNOWN_PRIMARY,
]);

const nodeLost = (): DrvsError => new DrvsError('ContainerUnreachable', 'the node of the process was lost');

/** Whether the node of a process could not take an order for it just now. */
const isTransient = (error: unknown): boolean =>
  ['NotFound', UNKNOWN_PRIMARY].includes(DrvsError.from(error).code);

/** What process replication needs of the container that the primary is in. */
export interface ReplicationLink {
  readonly call: ReplicationPort;
  readonly calls: CallLedger;
  readonly sleep: Sleep;
  /** Whether the DRVM survives the loss of its primary at all, and whether it would now. */
  readonly isAvailable: boolean;
  hasReplica(): boolean;
}

export interface ProtectionOptions extends ReplicationLink {
  readonly ipc: IpcKernel;
  readonly nodes: Nodes;
  readonly table: ProcessTable;
  readonly report: EmitProcessEvent;
  /** Aborted when another instance becomes the primary. */
  readonly leaving: AbortSignal;
  settled(): Promise<void>;
  isStopping(): boolean;
  signalled(entry: ProcessEntry, signal: number, change: 'stopped' | 'continued'): void;
  recovered(entry: ProcessEntry): void;
  /** The process could not be recovered. */
  lost(entry: ProcessEntry, reason: string): void;
}

interface Tracked {
  /** Of the work in progress, which the next work ends. */
  work: AbortController | null;
  /** Nodes that may hold a backup of the process. */
  readonly holders: Set<number>;
  /** Why it has no backup, once its user has been notified. */
  trouble: string | null;
  backoffMs: number;
  /** The nodes have changed since the work in progress chose among them. */
  isReviewDue: boolean;
  /** Why it is being recovered. */
  loss: string | null;
  /** Called when it is lost. */
  readonly onLoss: Set<() => void>;
}

/**
 * The primary's part in process replication: it chooses backups, and recovers lost processes from them.
 *
 * The row of a process names a backup only while that one is valid. A change is therefore made in this order: `copy` holds the
 * process's calls and fills the new backup, the row is replicated, and `commit` lets the calls go on. A recovery first moves
 * the process in the directory, so that the servers take no more calls from a copy that was only cut off. Every step may be
 * repeated, and a new primary repeats them all.
 */
export class Protection {
  readonly #o: ProtectionOptions;
  readonly #tracked = new Map<ProcessEntry, Tracked>();

  constructor(options: ProtectionOptions) {
    this.#o = options;
    for (const entry of options.table.alive()) if (entry.replication !== undefined) this.#track(entry);
    options.leaving.addEventListener('abort', () => {
      for (const { work } of this.#tracked.values()) work?.abort();
    });
  }

  /** This instance has become the primary: whatever the former one had begun is finished. */
  resume(): void {
    if (!this.#o.isAvailable) return;
    for (const entry of this.#tracked.keys()) this.refresh(entry);
    for (const { index } of this.#o.nodes.up()) void this.#sweep(index);
  }

  /** @throws DrvsError when the DRVM cannot replicate processes */
  requireAvailable(): void {
    if (this.#o.isAvailable) return;
    throw new DrvsError('InvalidInput', 'a process can be replicated only in a DRVM that has replicas', {
      field: 'replicate',
      hint: 'Create the DRVM with at least three nodes and `--replicas 2`, or run the program without `--replicate`.',
    });
  }

  /** A process in the middle of its replay can be neither saved nor handed to another primary. */
  get isRecovering(): boolean {
    return [...this.#tracked.keys()].some(({ replication }) => replication!.isRecovering);
  }

  describe(entry: ProcessEntry): ProcessRow['replication'] {
    if (entry.replication === undefined || entry.ending !== null) return undefined;
    const { backup, isRecovering } = entry.replication;
    const isProtected = backup !== null && backup !== entry.index && this.#o.hasReplica();
    return {
      state: isRecovering ? 'recovering' : isProtected ? 'protected' : 'unprotected',
      backupNode: backup === null ? null : this.#o.nodes.nameOf(backup),
    };
  }

  /** Before the process is launched. Resolves when a failover would know of it, and so could undo its start. */
  enter(entry: ProcessEntry): Promise<void> {
    this.forget(entry);
    entry.replication = { backup: null, isRecovering: false, signals: [] };
    this.#track(entry);
    return this.#o.settled();
  }

  /**
   * Gives a process that is starting its backup. Its calls wait for `refresh`.
   * @throws DrvsError when its node is lost, or when a user's process gets no backup; a child then goes without one
   */
  async protect(entry: ProcessEntry): Promise<void> {
    const tracked = this.#tracked.get(entry);
    if (tracked === undefined) return;
    while (entry.ending === null && tracked.loss === null) {
      tracked.work = new AbortController();
      const { signal } = tracked.work;
      try {
        const refusal = await this.#place(entry, tracked, signal);
        if (refusal === null || entry.ppid !== 0) break;
        throw new DrvsError('InsufficientResources', msg`the process cannot be replicated: ${refusal}`, {
          hint: 'A replicated process needs its memory twice on its own node and once on another. Give the DRVM more memory, stop other programs, or run it without `--replicate`.',
        });
      } catch (error) {
        // NotFound: it has exited already, and the report is on its way.
        if (!signal.aborted && !isTransient(error)) throw error;
        await this.#o.sleep(1, this.#o.leaving);
      }
    }
    if (tracked.loss !== null && entry.ending === null) throw nodeLost();
  }

  /** The process has ended, or has never begun. Its backup stays until a failover could not undo that. */
  forget(entry: ProcessEntry): void {
    const tracked = this.#tracked.get(entry);
    if (tracked === undefined) return;
    this.#tracked.delete(entry);
    tracked.work?.abort();
    this.#change(entry, { isRecovering: false });
    void this.#o.settled().then(() => this.#dropOthers(entry, tracked, null));
  }

  #track(entry: ProcessEntry): void {
    const { backup } = entry.replication!;
    const holders = new Set(backup === null ? [] : [backup]);
    this.#tracked.set(entry, {
      work: null,
      holders,
      trouble: null,
      backoffMs: FIRST_BACKOFF_MS,
      isReviewDue: false,
      loss: null,
      onLoss: new Set(),
    });
  }

  // ── what PM does for a replicated process

  /** Does `work` for a call of the process, and again if the loss of a node has made it fail. */
  async despiteLosses<T>(entry: ProcessEntry, work: () => Promise<T>): Promise<T> {
    const tracked = this.#tracked.get(entry);
    if (tracked === undefined) return work();
    for (let attempt = 1; ; attempt++) {
      const epoch = this.#o.ipc.epochOf(entry.endpoint);
      try {
        return await work();
      } catch (error) {
        const isLoss =
          NO_RESPONSE.has(DrvsError.from(error).code) || epoch !== this.#o.ipc.epochOf(entry.endpoint);
        if (this.#tracked.get(entry) !== tracked || !isLoss || attempt > MAX_REPEATS) throw error;
        await this.#o.sleep(RETRY_MS, this.#o.leaving);
      }
    }
  }

  /** Waits for `work` at the node of the process, but not for a node that has fallen silent. */
  unlessLost<T>(entry: ProcessEntry, work: Promise<T>): Promise<T> {
    const tracked = this.#tracked.get(entry);
    if (tracked === undefined) return work;
    return new Promise((resolve, reject) => {
      const giveUp = () => reject(nodeLost());
      tracked.onLoss.add(giveUp);
      void work.then(resolve, reject).finally(() => tracked.onLoss.delete(giveUp));
    });
  }

  /** `exec` makes the process another program. Its call returns only when a recovery would find it so. */
  replaceProgram(entry: ProcessEntry, exec: () => Promise<void>): Promise<unknown> {
    if (entry.replication === undefined) return exec();
    const { endpoint, index } = entry;
    const sync = () =>
      this.#o.call(index, 'replication.sync', { endpoint }, { timeoutMs: TRANSFER_TIMEOUT_MS });
    return this.unlessLost(entry, exec().then(sync));
  }

  /**
   * For the `kill` by which a process signals itself. That returns only after the delivery, so a failover can come between.
   * @returns whether its signals have been sent before
   */
  repeatsKill(entry: ProcessEntry): boolean {
    const sequence = this.#o.calls.rangeOf(entry.endpoint)?.latest;
    if (entry.replication === undefined || sequence === undefined) return false;
    if (entry.replication.ownKill === sequence) return true;
    this.#change(entry, { ownKill: sequence });
    return false;
  }

  /** The signal is in the row before the process has it, so a recovery can deliver what no checkpoint shows. */
  async signal(entry: ProcessEntry, signal: number): Promise<void> {
    const { signals } = entry.replication!;
    const serial = (signals.at(-1)?.[0] ?? 0) + 1;
    this.#change(entry, { signals: [...signals.filter(([, each]) => each !== signal), [serial, signal]] });
    // If its node does not respond, the process gets the signal where it goes on.
    await this.unlessLost(entry, this.#deliver(entry)).catch(() => this.refresh(entry));
  }

  async #deliver(entry: ProcessEntry, signal?: AbortSignal): Promise<void> {
    const { signals } = entry.replication!;
    if (signals.length === 0) return;
    await this.#o.settled();
    if (entry.state !== 'alive' || entry.replication!.isRecovering) return;
    const params = { endpoint: entry.endpoint, signals };
    for (const each of await this.#o.call(entry.index, 'replication.signals', params, { signal }))
      if (entry.ending === null) this.#o.signalled(entry, each.signal, each.change);
  }

  /** Whether a report about the process comes from a copy that has been replaced. */
  isStale(endpoint: Endpoint, peer: number): boolean {
    const entry = this.#o.table.byEndpoint(endpoint);
    return entry?.replication !== undefined && entry.index !== peer;
  }

  backupFailed(endpoint: Endpoint, peer: number): void {
    const entry = this.#o.table.byEndpoint(endpoint);
    if (entry?.index === peer && entry.state !== 'starting' && this.#tracked.get(entry)?.work === null)
      this.refresh(entry);
  }

  /** The backups on the node are gone. Called before `recover` for its processes. */
  nodeLost(index: number): void {
    for (const [entry, tracked] of this.#tracked) {
      if (!tracked.holders.delete(index)) continue;
      if (entry.replication!.backup === index) this.#change(entry, { backup: null });
      this.refresh(entry);
    }
  }

  /** The node ignores probes. Replicated processes need not wait until it is certain that it is lost. */
  nodeSilent(index: number): void {
    const { nodes } = this.#o;
    for (const [entry, { holders }] of this.#tracked) {
      const { backup } = entry.replication!;
      if (entry.index !== index) {
        if (holders.has(index)) this.refresh(entry);
      } else if (
        entry.state === 'starting' ||
        (entry.state === 'alive' && backup !== null && nodes.isResponsive(backup))
      )
        this.recover(entry, `node lost: ${nodes.nameOf(index)} is not responding`);
    }
  }

  /** A node is back, or has been added, closed or opened. */
  nodesChanged(): void {
    for (const [entry, tracked] of this.#tracked) this.#review(entry, tracked);
  }

  #review(entry: ProcessEntry, tracked: Tracked): void {
    const { backup } = entry.replication!;
    if (backup === null && tracked.trouble !== null) this.refresh(entry);
    else if (tracked.work !== null) tracked.isReviewDue = true;
    else if (backup !== null && !this.#isStaying(backup)) this.refresh(entry);
  }

  /** The process is lost with its node. @returns whether it goes on all the same */
  recover(entry: ProcessEntry, reason: string): boolean {
    const tracked = this.#tracked.get(entry);
    if (tracked === undefined || this.#o.isStopping()) return false;
    tracked.loss = reason;
    tracked.work?.abort();
    for (const giveUp of tracked.onLoss) giveUp();
    // Nobody knows of it yet: `protect` throws, and its start is undone.
    if (entry.state === 'starting') return true;
    const { ipc, nodes, calls, call } = this.#o;
    const { endpoint } = entry;
    const { backup } = entry.replication!;
    if (backup === null || !nodes.isUp(backup)) return false;
    const epoch = (ipc.epochOf(endpoint) ?? 1) + 1;
    if (ipc.fence(endpoint, backup, epoch)) calls.orphan(endpoint);
    entry.index = backup;
    entry.state = 'migrating';
    this.#change(entry, { backup: null, isRecovering: true });
    void this.#o.settled().then(() => {
      // A node that does not get this has lost its session, and ends its processes itself.
      for (const { index } of nodes.up())
        call(index, 'replication.discard', { endpoint, epoch }).catch(() => undefined);
    });
    this.refresh(entry);
    return true;
  }

  /** Brings the process to where it should be: running, with its signals, and with a backup. Ends work that is in progress. */
  refresh(entry: ProcessEntry): void {
    const tracked = this.#tracked.get(entry);
    tracked?.work?.abort();
    if (tracked === undefined || entry.state === 'starting' || this.#o.leaving.aborted) return;
    const work = new AbortController();
    tracked.work = work;
    tracked.isReviewDue = false;
    void this.#work(entry, tracked, work.signal).then(() => {
      if (tracked.work !== work) return;
      tracked.work = null;
      if (tracked.isReviewDue && !work.signal.aborted) this.#review(entry, tracked);
    });
  }

  async #work(entry: ProcessEntry, tracked: Tracked, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      let pauseMs = RETRY_MS;
      try {
        if (entry.replication!.isRecovering) await this.#restore(entry, tracked, signal);
        if (await this.#reprotect(entry, tracked, signal)) return;
        pauseMs = tracked.backoffMs;
        tracked.backoffMs = Math.min(MAX_BACKOFF_MS, 2 * pauseMs);
      } catch (error) {
        // A node did not respond, or the process has just moved or ended.
        if (!signal.aborted && !(error instanceof DrvsError)) console.error(`process ${entry.pid}:`, error);
      }
      await this.#o.sleep(pauseMs);
    }
  }

  async #restore(entry: ProcessEntry, tracked: Tracked, signal: AbortSignal): Promise<void> {
    const { call, calls, ipc, nodes, report } = this.#o;
    const { endpoint, index, pid, command, terms } = entry;
    const { signals } = entry.replication!;
    const loss = tracked.loss ?? 'node lost';
    await this.#o.settled();
    signal.throwIfAborted();
    try {
      const range = calls.rangeOf(endpoint);
      if (range === null) throw new DrvsError('StateConflict', 'the record of its calls is gone');
      const { chunk: deposit, entries: body } = calls.depositOf(endpoint) ?? {};
      const params = { endpoint, epoch: ipc.epochOf(endpoint)!, calls: range, signals, terms, deposit };
      await call(index, 'replication.recover', params, { body, signal, timeoutMs: TRANSFER_TIMEOUT_MS });
    } catch (error) {
      const { code, message } = DrvsError.from(error);
      if (!signal.aborted && !NO_RESPONSE.has(code))
        this.#o.lost(entry, `${loss}, and the process could not be recovered: ${message}`);
      throw error;
    } finally {
      // It may have run to its end before the reply came.
      if (entry.ending !== null && entry.ending.reason === null) reportRecovery();
    }
    signal.throwIfAborted();
    entry.state = 'alive';
    tracked.loss = null;
    this.#change(entry, { isRecovering: false });
    reportRecovery();
    this.#o.recovered(entry);

    function reportRecovery(): void {
      report('process.recovered', pid, index, `${command} continues on ${nodes.nameOf(index)}: ${loss}`, {
        command,
      });
    }
  }

  /** @returns whether it has a backup now */
  async #reprotect(entry: ProcessEntry, tracked: Tracked, signal: AbortSignal): Promise<boolean> {
    await this.#deliver(entry, signal);
    if (entry.replication!.backup === entry.index) await this.#dropOwn(entry, tracked, signal);
    const refusal = await this.#place(entry, tracked, signal);
    const { endpoint, pid, index, command } = entry;
    const { backup } = entry.replication!;
    await this.#o.settled();
    signal.throwIfAborted();
    await this.#o.call(index, 'replication.commit', { endpoint, backup }, { signal });
    signal.throwIfAborted();
    this.#dropOthers(entry, tracked, backup);
    if (this.#o.isStopping()) return true;
    if (refusal !== null && tracked.trouble === null)
      this.#o.report('process.unprotected', pid, index, `${command} runs without a backup: ${refusal}`, {
        command,
      });
    else if (refusal === null && tracked.trouble !== null) {
      const text = `${command} has a backup again, on ${this.#o.nodes.nameOf(backup!)}`;
      this.#o.report('process.protected', pid, index, text, { command });
    }
    tracked.trouble = refusal;
    return refusal === null;
  }

  /** The process has moved to the node of its backup, which now protects nothing and takes the room of its checkpoints. */
  async #dropOwn(entry: ProcessEntry, { holders }: Tracked, signal: AbortSignal): Promise<void> {
    const { index, endpoint } = entry;
    this.#change(entry, { backup: null });
    await this.#o.settled();
    signal.throwIfAborted();
    holders.delete(index);
    this.#drop(index, endpoint);
  }

  /** Fills a backup and enters it in the row. @returns null, or why there is none. @throws DrvsError when its own node fails */
  async #place(entry: ProcessEntry, tracked: Tracked, signal: AbortSignal): Promise<string | null> {
    const { call, nodes } = this.#o;
    const { endpoint, index } = entry;
    let refusal = 'no other node is available';
    for (const to of this.#candidates(entry)) {
      signal.throwIfAborted();
      tracked.holders.add(to);
      try {
        await call(to, 'replication.expect', { endpoint }, { signal });
        signal.throwIfAborted();
        const params = { endpoint, to, isNew: to !== entry.replication!.backup };
        await call(index, 'replication.copy', params, { signal, timeoutMs: TRANSFER_TIMEOUT_MS });
        signal.throwIfAborted();
        if (!tracked.holders.has(to)) throw new DrvsError('ContainerUnreachable', 'it is not responding');
        this.#change(entry, { backup: to });
        return null;
      } catch (error) {
        if (signal.aborted || isTransient(error)) throw error;
        refusal = `${nodes.nameOf(to)}: ${DrvsError.from(error).message}`;
      }
    }
    signal.throwIfAborted();
    // Its former backup may be the only copy left.
    if (!nodes.isResponsive(index))
      throw new DrvsError('ContainerUnreachable', msg`${nodes.nameOf(index)} is not responding`);
    this.#change(entry, { backup: null });
    return refusal;
  }

  /** Its present backup first, unless that node is to be emptied; the others in an order that spreads the backups. */
  #candidates({ index, terms, replication, pid }: ProcessEntry): number[] {
    // The other nodes stop too, and the process must be able to finish its work.
    if (this.#o.isStopping()) return [];
    const { backup } = replication!;
    const others = this.#o.nodes
      .responsive()
      .map((node) => node.index)
      .filter((other) => other !== index && (terms.nodes?.includes(other) ?? true));
    const turn = pid % Math.max(1, others.length);
    const rank = (other: number) => (this.#isStaying(other) ? 0 : 2) + (other === backup ? 0 : 1);
    return [...others.slice(turn), ...others.slice(0, turn)].sort((a, b) => rank(a) - rank(b));
  }

  #isStaying(index: number): boolean {
    return this.#o.nodes.isOpen(index) && !this.#o.nodes.isRetiring(index);
  }

  #dropOthers({ endpoint }: ProcessEntry, { holders }: Tracked, kept: number | null): void {
    for (const holder of holders) {
      if (holder === kept) continue;
      holders.delete(holder);
      this.#drop(holder, endpoint);
    }
  }

  /** A node that does not respond drops all its backups when it is back. */
  #drop(index: number, endpoint: number): void {
    this.#o.call(index, 'replication.drop', { endpoint }).catch(() => undefined);
  }

  /** Drops backups that a former primary has left behind. */
  async #sweep(index: number): Promise<void> {
    const { call, table, leaving, nodes } = this.#o;
    while (!leaving.aborted && nodes.isUp(index)) {
      try {
        const endpoints = await call(index, 'replication.list', {});
        await this.#o.settled();
        for (const endpoint of leaving.aborted ? [] : endpoints) {
          const entry = table.byEndpoint(endpoint as Endpoint);
          const isNeeded =
            entry && (entry.replication?.isRecovering || this.#tracked.get(entry)?.holders.has(index));
          if (!isNeeded) this.#drop(index, endpoint);
        }
        return;
      } catch (error) {
        // It does not know this primary yet.
        if (!NO_RESPONSE.has(DrvsError.from(error).code)) return;
        await this.#o.sleep(RETRY_MS);
      }
    }
  }

  #change(entry: ProcessEntry, change: Partial<ReplicationRow>): void {
    entry.replication = { ...entry.replication!, ...change };
  }
}
