import { setTimeout as sleep } from 'node:timers/promises';
import {
  type ContainerEvent,
  DrvsError,
  type ExitStatus,
  type MigrationMode,
  type MigrationResult,
  msg,
  type ProcessRow,
  StartProcess,
  unknownProcess,
} from '@drvs/contracts';
import { EAGAIN, EBUSY, EIO, type IpcKernel, OK } from '@drvs/drvmm-core';
import { Deadline, poll } from '@drvs/drvmm-core/async';
import { endingOfSignal, SIGKILL, SIGTERM, signalNamed } from '@drvs/dvos/processes';
import type { Credentials } from '../../abi/credentials.js';
import { type ProcessTerms, softLimitOf } from '../../abi/process-terms.js';
import type { DsControl } from '../../storage/ds/ds.js';
import { TemporaryFiles } from '../../storage/files/temporary-files.js';
import type { TtyControl } from '../../storage/tty/main.js';
import type { VfsControl } from '../../storage/vfs/control.js';
import type { ServiceRow } from '../../storage/vfs/procfs.js';
import type { Programs } from '../../wasm/programs.js';
import type { LimitWarnings } from '../container/limit-warnings.js';
import type { Nodes } from '../nodes/nodes.js';
import { Protection, type ReplicationLink } from '../process-replication/protection.js';
import { Launcher } from '../processes/launcher.js';
import { Migrations } from '../processes/migrations.js';
import type { ProcessJournal } from '../processes/process-journal.js';
import { ProcessMaker } from '../processes/process-maker.js';
import { ProcessStreams } from '../processes/process-streams.js';
import { SignalDelivery } from '../processes/signal-delivery.js';
import type { PmActions } from '../servers/pm/state.js';
import { type ProcessEntry, ProcessTable } from '../servers/pm/table.js';
import type { TaskSupervisor } from '../servers/rs/task-supervisor.js';
import { MemoryRelief } from '../servers/sched/memory-relief.js';
import { Sched } from '../servers/sched/sched.js';
import { Accounts } from '../userland/accounts.js';
import { Consoles } from './consoles.js';
import { alreadyEnded, FORMER_LIFE, NODE_LOST, type PreviousIncarnation } from './exit-reasons.js';
import type { PrimaryState, PrimaryTables } from './primary-state.js';
import { type Copies, snapshotSystem } from './proc-view.js';
import { ProcessExits } from './process-exits.js';
import { ProcessMover } from './process-mover.js';
import { COUNTERS_TIMEOUT_MS, listEnded, listProcesses } from './process-rows.js';
import { Reconciler } from './reconciler.js';

/** Results of starts, kept by request key. */
const MAX_REQUEST_KEYS = 10_000;
/** The poll interval while guests are asked to end. */
const STOP_POLL_MS = 20;
/** After a restart of the primary, processes that begin again wait so long for nodes that are absent. */
const NODES_RETURN_MS = 5_000;

export interface PrimaryOptions {
  readonly drvmId: string;
  readonly ipc: IpcKernel;
  readonly nodes: Nodes;
  readonly programs: Programs;
  readonly journal: ProcessJournal;
  readonly vfs: VfsControl;
  /** Reads again once damage that the read has met is repaired. */
  repairing<T>(read: () => T): Promise<T>;
  readonly tty: TtyControl;
  readonly ds: DsControl;
  readonly emit: (event: ContainerEvent) => void;
  readonly limitWarnings: LimitWarnings;
  readonly schedSupervisor: TaskSupervisor;
  readonly replication: ReplicationLink;
  services(): readonly ServiceRow[];
  /** What the former primary knew: this one goes on where that stopped. Without it, a new incarnation begins. */
  readonly former?: PrimaryTables;
  readonly previousIncarnation?: PreviousIncarnation;
  /** What is done is where it survives the loss of this container. */
  settled(): Promise<void>;
  /** Which containers have the files, too, and how many there are to be; null: none. */
  copies(): Copies | null;
}

/**
 * What the primary does for the whole DRVM: the process table and everything that users ask of processes.
 * PM (servers/pm) serves the guests' own calls from the same table.
 */
export class Primary implements PmActions {
  readonly table: ProcessTable;
  readonly origins: ProcessMaker;
  readonly accounts: Accounts;
  readonly consoles: Consoles;
  readonly sched: Sched;
  readonly memoryRelief: MemoryRelief;
  readonly streams: ProcessStreams;
  readonly exits: ProcessExits;
  readonly reconciler: Reconciler;
  readonly protection: Protection;
  readonly #mover: ProcessMover;
  readonly #temporaryFiles: TemporaryFiles;
  readonly #o: PrimaryOptions;
  readonly #migrations: Migrations;
  readonly #starts = new Map<string, Promise<{ pid: number; node: string }>>();
  readonly #signals: SignalDelivery;
  /** Results of starts, by request key. */
  readonly #started = new Map<string, { pid: number; node: string }>();
  /** The same list until they change, so that replicas need not compare it. */
  #startedList: PrimaryTables['starts'] | null = null;
  /** Aborted, with the reason for those who wait here, when another container becomes the primary. */
  readonly #leaving = new AbortController();
  /** Lost with their nodes, and being started on others by this primary. */
  readonly #beginningAgain = new Set<ProcessEntry>();
  #guestMigrations = 0;
  /** Calls of users that are being carried out, and signals in progress. */
  #inProgress = 0;

  constructor(options: PrimaryOptions) {
    this.#o = options;
    const { journal, former: state } = options;
    const hasReplicas = options.replication.isAvailable;
    this.table = state
      ? ProcessTable.restore(state.table, hasReplicas)
      : new ProcessTable({ lastPid: journal.lastPid, lastGeneration: journal.lastGeneration }, hasReplicas);
    const { ipc, nodes, programs, vfs, tty } = options;
    const { table } = this;
    const launcher = new Launcher({ ipc, nodes, programs, table });
    const protection = new Protection({
      ...options.replication,
      ipc,
      nodes,
      table,
      report: this.#report.bind(this),
      leaving: this.#leaving.signal,
      settled: options.settled,
      isStopping: () => this.origins.isClosed,
      signalled: ({ index, endpoint }, signal, change) =>
        this.#signals.report(index, endpoint, signal, change),
      recovered: (entry) => this.#mover.landed(entry),
      lost: (entry, reason) => this.#lose(entry, reason),
    });
    this.protection = protection;
    this.#signals = new SignalDelivery(table, nodes, (entry, signal) => protection.signal(entry, signal));
    this.origins = new ProcessMaker({
      ipc,
      nodes,
      launcher,
      table,
      journal,
      vfs,
      tty,
      limitWarnings: options.limitWarnings,
      repairing: options.repairing,
      signals: this.#signals,
      protection,
      move: (entry, to) => this.#migrations.move(entry, to, `fork:${entry.endpoint}`, 'stop-and-copy'),
      atRest: (entry, work) => this.#mover.atRest(entry, work),
    });
    this.streams = new ProcessStreams({
      table,
      vfs,
      tty,
      leaving: this.#leaving.signal,
      settled: options.settled,
      known: (pid) => this.#known(pid),
    });
    this.#temporaryFiles = new TemporaryFiles(vfs, () => this.origins.births.values());
    this.accounts = new Accounts(vfs);
    const move = (entry: ProcessEntry, to: number) =>
      this.trackInProgress(() =>
        this.#mover.move(entry, to, `sched:${entry.endpoint}:${++this.#guestMigrations}`),
      );
    this.sched = new Sched({ supervisor: options.schedSupervisor, nodes, table, vfs, move });
    this.memoryRelief = new MemoryRelief({
      nodes,
      table,
      move,
      leaving: this.#leaving.signal,
      ask: (id, { pid, index }, bytes) =>
        this.#report('memory.wanted', pid, index, `process ${pid} needs more memory`, { id, bytes }),
    });
    const startedAt = Date.now();
    const copies = () => this.#o.copies();
    vfs.whenAsked(
      () =>
        void snapshotSystem(options.ipc.index, nodes, table, options.services(), startedAt, copies).then(
          (view) => vfs.showProc({ ...view, sched: this.sched.describe() }),
        ),
    );
    tty.terminals.onReady = (terminal) => vfs.ready(terminal);
    tty.terminals.onChanged = ({ number, id }, isOpen) => vfs.showTerminal(number, isOpen ? id : null);
    this.consoles = new Consoles({
      table,
      terminals: tty.terminals,
      vfs,
      settled: options.settled,
      start: async (program, terminal) => {
        const entry = await this.origins.start(StartProcess.parse(program), terminal);
        this.#emitStarted(entry);
        return entry;
      },
      signalGroup: (entries, signal) => void this.signalGroup(entries, signal),
      leaving: this.#leaving.signal,
    });
    this.#migrations = new Migrations({
      ipc: options.ipc,
      nodes: options.nodes,
      provide: (index, hash) => launcher.provide(nodes.at(index).systask, hash, null),
      entryOf: (endpoint) => this.table.byEndpoint(endpoint),
      onFinished: (entry, outcome) => this.#mover.migrated(entry, outcome),
      settled: options.settled,
      former: state?.migrations,
    });
    const report = this.#report.bind(this);
    const { origins, streams, sched } = this;
    const signals = this.#signals;
    const exits = new ProcessExits({
      ...options,
      table,
      origins,
      signals,
      streams,
      report,
      protection,
      landed: (entry) => this.#mover.landed(entry),
      temporaryFiles: this.#temporaryFiles,
      leaving: this.#leaving.signal,
    });
    this.exits = exits;
    this.#mover = new ProcessMover({
      nodes,
      migrations: this.#migrations,
      sched,
      signals,
      exits,
      protection,
      report,
    });
    this.reconciler = new Reconciler({ nodes, vfs, ds: options.ds, table, exits });
    if (state) {
      this.#guestMigrations = state.guestMigrations;
      for (const [pid, params] of state.births) this.origins.births.set(pid, params);
      for (const [key, response] of state.starts) {
        this.#started.set(key, response);
        this.#starts.set(key, Promise.resolve(response));
      }
      for (const { pid } of this.table.alive()) tty.reopen(pid);
      this.consoles.restore(state.terminals);
      return;
    }
    const { ending = FORMER_LIFE, restarts = true } = options.previousIncarnation ?? {};
    const survivors = restarts === true ? this.origins.reenterFromJournal() : [];
    this.exits.restoreFromJournal(ending, restarts === 'later');
    for (const entry of survivors) void this.#outlive(entry, ending.reason!);
  }

  /** Begins a process of the former primary again, once the nodes have had time to return. */
  async #outlive(entry: ProcessEntry, reason: string): Promise<void> {
    const { nodes } = this.#o;
    await this.trackInProgress(async () => {
      await sleep(STOP_POLL_MS);
      const isReady = () => nodes.up().length >= nodes.count || this.origins.isClosed;
      await poll(isReady, { timeoutMs: NODES_RETURN_MS, intervalMs: STOP_POLL_MS });
      if (!this.origins.isClosed && !this.#leaving.signal.aborted) await this.#beginAgain(entry, reason);
    });
  }

  /** Nothing is being done that began on this primary and would end on another. */
  get isQuiet(): boolean {
    return this.#inProgress === 0 && this.#migrations.isIdle && !this.protection.isRecovering;
  }

  /** Counts what must be over before a switchover. */
  async trackInProgress<T>(work: () => T | Promise<T>): Promise<T> {
    this.#inProgress++;
    try {
      return await work();
    } finally {
      this.#inProgress--;
    }
  }

  /** Everything that the next primary must know and that no file says. Only while quiet. */
  pack(): PrimaryState {
    const { vfs, ds, replication } = this.#o;
    return {
      ...this.tables(),
      terminals: this.consoles.pack(),
      vfs: vfs.handover(),
      ds: ds.handover(),
      calls: replication.calls.pack(),
    };
  }

  /** All of it but what VFS knows; at any time. `isDamaged`: as far as it can be read. */
  tables(isDamaged = false): PrimaryTables {
    return {
      ...this.otherTables(isDamaged),
      table: this.table.snapshot(isDamaged),
      places: [...this.table.alive()].map((entry) => this.placeOf(entry)),
    };
  }

  /** The same without the rows and places of processes. */
  otherTables(isDamaged = false): PrimaryTables {
    this.#startedList ??= [...this.#started];
    return {
      version: 1,
      table: { entries: [], ...this.table.slots.snapshot(isDamaged) },
      migrations: this.#migrations.pack(),
      starts: this.#startedList,
      births: [...this.origins.births],
      guestMigrations: this.#guestMigrations,
      terminals: this.#o.tty.terminals.pack(),
      places: [],
    };
  }

  placeOf({ endpoint, index }: ProcessEntry): PrimaryTables['places'][number] {
    return [endpoint, index, this.#o.ipc.epochOf(endpoint) ?? 1];
  }

  /**
   * The former primary was lost in the middle of things. Calls without a reply are resent: so what was only
   * just starting is undone, and migrations are brought to one of their ends.
   */
  async recover({ migrations }: PrimaryTables): Promise<void> {
    const starting = [...this.table.alive()].filter(
      (entry) => entry.state === 'starting' && !this.#beginningAgain.has(entry),
    );
    for (const entry of starting) {
      const { endpoint, index } = entry;
      this.origins.undo(entry);
      this.#o.ds.detach(endpoint);
      this.#o.ipc.forgetLocation(endpoint);
      if (this.#o.nodes.isUp(index)) await this.reconciler.kill(index, endpoint);
    }
    await this.#migrations.settle(migrations.underWay);
  }

  async kill(pid: number, text: string): Promise<{ pid: number; signal: string }> {
    const signal = signalNamed(text);
    if (signal === undefined) {
      throw new DrvsError('InvalidInput', msg`there is no signal ${text}`, {
        field: 'signal',
        hint: 'Signals are those of Linux, for instance TERM, KILL, STOP, CONT, INT, HUP, or their numbers.',
      });
    }
    await this.#signals.toProcess(this.#alive(pid), signal.number);
    return { pid, signal: signal.name };
  }

  /** Another container is the primary: callers that wait here get `moved`, and retry there. */
  leave(moved: DrvsError): void {
    this.#migrations.close();
    this.#leaving.abort(moved);
  }

  start(params: StartProcess): Promise<{ pid: number; node: string }> {
    const { requestKey } = params;
    if (requestKey === undefined) return this.#start(params);
    let started = this.#starts.get(requestKey);
    if (started === undefined) {
      started = this.#start(params);
      this.#starts.set(requestKey, started);
      started.then(
        (response) => {
          this.#started.set(requestKey, response);
          this.#startedList = null;
        },
        () => this.#starts.delete(requestKey),
      );
      for (const oldest of this.#starts.keys()) {
        if (this.#starts.size <= MAX_REQUEST_KEYS) break;
        this.#starts.delete(oldest);
        this.#started.delete(oldest);
        this.#startedList = null;
      }
    }
    return started;
  }

  async #start(params: StartProcess): Promise<{ pid: number; node: string }> {
    const entry = await this.origins.start(params);
    if (params.attach) this.streams.expectClient(entry.pid);
    this.#temporaryFiles.release(params.temporaryFiles);
    this.#temporaryFiles.sweep(Date.now());
    this.#emitStarted(entry);
    return { pid: entry.pid, node: this.#o.nodes.nameOf(entry.index) };
  }

  list(): Promise<ProcessRow[]> {
    return listProcesses(this.table, this.#o.nodes, (entry) => this.protection.describe(entry));
  }

  listEnded(limit: number): ProcessRow[] {
    return listEnded(this.table, this.#o.nodes, this.#o.tty, limit);
  }

  async wait(pid: number, signal: AbortSignal): Promise<ExitStatus> {
    return this.exits.wait(this.#known(pid), signal);
  }

  #known(pid: number): ProcessEntry {
    const entry = this.table.byPid(pid);
    if (entry === undefined) {
      throw unknownProcess(
        pid,
        msg`\`drvs ps\` lists running processes; the last 1,000 that exited are retained.`,
      );
    }
    return entry;
  }

  #alive(pid: number): ProcessEntry {
    const entry = this.#known(pid);
    if (entry.ending !== null) throw alreadyEnded(entry);
    return entry;
  }

  /** PmActions: a guest's kill. */
  async signal(entry: ProcessEntry, signal: number): Promise<void> {
    await this.trackInProgress(() => this.#signals.toProcess(entry, signal)).catch(() => undefined);
  }

  /** PmActions */
  repeatsKill(caller: ProcessEntry): boolean {
    return this.protection.repeatsKill(caller);
  }

  /** PmActions */
  signalGroup(entries: readonly ProcessEntry[], signal: number): Promise<void> {
    return this.trackInProgress(() => this.#signals.toGroup(entries, signal));
  }

  /** Processes that live on the node, or are leaving it. */
  processesOn(index: number): number {
    return this.table.aliveOn(index).length;
  }

  nodeBack(index: number): void {
    this.#migrations.nodeBack(index);
    this.protection.nodesChanged();
  }

  /** The container is gone, or was out of reach so long that it has ended its guests itself. */
  nodeLost(index: number): void {
    this.protection.nodeLost(index);
    this.#migrations.nodeLost(index);
    this.table.slots.reclaim(index);
    for (const entry of this.table.aliveOn(index)) {
      // One that is on its way from there may be whole at its target: its migration decides.
      if (this.#migrations.isUndecided(entry)) continue;
      const reason = `${NODE_LOST}: ${this.#o.nodes.nameOf(index)} is not responding`;
      if (this.protection.recover(entry, reason)) continue;
      this.#lose(
        entry,
        entry.replication ? `${reason}, and the process had no backup on another node` : reason,
      );
    }
  }

  #lose(entry: ProcessEntry, reason: string): void {
    this.protection.forget(entry);
    if (this.origins.births.has(entry.pid)) void this.trackInProgress(() => this.#beginAgain(entry, reason));
    else this.exits.end(entry, endingOfSignal(SIGKILL, reason));
    this.#mover.landed(entry);
  }

  async #beginAgain(entry: ProcessEntry, reason: string): Promise<void> {
    this.#o.ds.detach(entry.endpoint);
    this.#o.ipc.forgetLocation(entry.endpoint);
    this.#beginningAgain.add(entry);
    try {
      this.#o.tty.terminals.ofSession(entry.pid)?.reset(`${reason}; this is a new shell`);
      await this.origins.beginAgain(entry);
      const text = `${entry.command} restarted on ${this.#o.nodes.nameOf(entry.index)}: ${reason}`;
      this.#report('process.restarted', entry.pid, entry.index, text, {
        command: entry.command,
        lost: reason,
      });
    } catch (error) {
      const { message } = DrvsError.from(error);
      this.protection.forget(entry);
      this.exits.end(entry, endingOfSignal(SIGKILL, `${reason}, and it could not be restarted: ${message}`));
    } finally {
      this.#beginningAgain.delete(entry);
    }
  }

  hasNode(index: number): boolean {
    return this.#o.nodes.has(index);
  }

  nodes(): number[] {
    return this.#o.nodes.all().map(({ index }) => index);
  }

  /** PmActions */
  async setTerms(entry: ProcessEntry, terms: ProcessTerms): Promise<number> {
    const { endpoint } = entry;
    try {
      const send = () =>
        this.#mover.atRest(entry, (systask) => systask('systask.terms', { endpoint, terms }));
      await this.protection.despiteLosses(entry, send);
    } catch {
      return EAGAIN;
    }
    entry.terms = terms;
    this.#o.vfs.limitFiles(endpoint, softLimitOf(terms, 'files'));
    return OK;
  }

  /** PmActions */
  setCredentials(entry: ProcessEntry, credentials: Credentials): void {
    entry.credentials = credentials;
    this.#o.vfs.setCredentials(entry.endpoint, credentials);
  }

  /** PmActions: a guest's own wish. */
  migrate(entry: ProcessEntry, index: number, done: (status: number) => void): void {
    if (!this.#o.nodes.isOpen(index)) {
      done(EBUSY);
      return;
    }
    const requestKey = `guest:${entry.endpoint}:${++this.#guestMigrations}`;
    // Never within the guest's own call: it must have been set aside first.
    const answered = new Promise<void>((resolve) => {
      setImmediate(() => {
        this.#mover
          .move(entry, index, requestKey)
          .then(
            () => done(OK),
            (error: unknown) => done(DrvsError.from(error).code === 'MigrationUnderWay' ? EBUSY : EIO),
          )
          .finally(resolve);
      });
    });
    void this.trackInProgress(() => answered);
  }

  async migrateTo({
    pid,
    to,
    requestKey,
    mode,
  }: {
    pid: number;
    to: string;
    requestKey: string;
    mode?: MigrationMode;
  }): Promise<MigrationResult> {
    const entry = this.#known(pid);
    const { index } = this.#o.nodes.named(to);
    entry.isPlaced = true;
    this.sched.standBack();
    return this.#mover.move(entry, index, requestKey, mode);
  }

  /** SIGTERM to all, and after `graceMs` SIGKILL to those who still live. */
  async stopAll(graceMs: number): Promise<void> {
    this.origins.isClosed = true;
    const grace = new Deadline(graceMs);
    for (const signal of [SIGTERM, SIGKILL]) {
      await this.#signals.toGroup([...this.table.alive()], signal);
      const timeoutMs = signal === SIGTERM ? grace.remainingMs : COUNTERS_TIMEOUT_MS;
      await poll(() => this.table.live === 0, { timeoutMs, intervalMs: STOP_POLL_MS });
    }
    for (const entry of [...this.table.alive()])
      this.exits.end(entry, endingOfSignal(SIGKILL, 'the DRVM was stopped'));
    this.#migrations.close();
  }

  #emitStarted({ pid, command, index }: ProcessEntry): void {
    this.#report('process.started', pid, index, `${command} started on ${this.#o.nodes.nameOf(index)}`, {
      command,
    });
  }

  #report(
    kind: ContainerEvent['kind'],
    pid: number,
    index: number,
    text: string,
    data: ContainerEvent['data'] = {},
  ): void {
    const { drvmId, nodes, emit } = this.#o;
    emit({ kind, drvmId, pid, node: nodes.nameOf(index), text, data, at: new Date().toISOString() });
  }
}
