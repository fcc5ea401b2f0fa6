import {
  type ContainerEvent,
  DrvsError,
  type ExitStatus,
  type MigrationMode,
  type MigrationResult,
  type ProcessRow,
  StartProcess,
} from '@drvs/contracts';
import { EAGAIN, EBUSY, EIO, type IpcKernel, OK } from '@drvs/drvmm-core';
import { z } from 'zod';
import { type Credentials, ROOT } from '../../abi/credentials.js';
import { type Ending, endingOfSignal, isFault } from '../../abi/ending.js';
import { DEFAULT_TERMS, mostOf, type ProcessTerms } from '../../abi/process-terms.js';
import { SIGKILL, SIGTERM, signalNamed } from '../../abi/signals.js';
import type { DsControl } from '../../storage/ds/ds.js';
import { TemporaryFiles } from '../../storage/files/temporary-files.js';
import { StorageHandover } from '../../storage/storage.js';
import type { TtyControl } from '../../storage/tty/main.js';
import { TerminalsSnapshot } from '../../storage/tty/terminals.js';
import type { VfsControl } from '../../storage/vfs/control.js';
import type { ServiceRow } from '../../storage/vfs/procfs.js';
import type { Programs } from '../../wasm/programs.js';
import type { Complaints } from '../container/limit-warnings.js';
import type { Nodes } from '../nodes/nodes.js';
import type { Counters, EndedReport, SystaskPort } from '../nodes/systask.js';
import { Launcher } from '../processes/launcher.js';
import { type MigrationOutcome, Migrations, MigrationsState } from '../processes/migrations.js';
import type { FormerProcess, ProcessJournal } from '../processes/process-journal.js';
import { ProcessMaker } from '../processes/process-maker.js';
import { ProcessStreams } from '../processes/process-streams.js';
import { SignalDelivery } from '../processes/signal-delivery.js';
import type { PmActions } from '../servers/pm/state.js';
import { type ProcessEntry, ProcessTable, TableSnapshot } from '../servers/pm/table.js';
import type { TaskSupervisor } from '../servers/rs/task-supervisor.js';
import { Sched } from '../servers/sched/sched.js';
import { Accounts } from '../userland/accounts.js';
import { Consoles } from './consoles.js';
import { type Copies, lookAtAll } from './proc-view.js';

/** Answers to starts kept by their callers' keys. */
const REQUEST_KEYS_MOST = 10_000;
/** A node that does not tell its counters within this is shown as it was last seen. */
const COUNTERS_TIMEOUT_MS = 2_000;
/** While guests are asked to end, looked at so often. */
const STOP_POLL_MS = 20;

export interface HomeOptions {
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
  readonly complaints: Complaints;
  readonly schedSupervisor: TaskSupervisor;
  services(): readonly ServiceRow[];
  /** What the former home knew: this one goes on where that stopped. Without it, a new life begins. */
  readonly former?: Household;
  /** What is done is where it survives the loss of this container. */
  settled(): Promise<void>;
  /** Which containers have the files, too, and how many there are to be; null: none. */
  copies(): Copies | null;
}

/**
 * What the home container does for the whole DRVM: the process table and everything that users ask of processes.
 * PM (servers/pm) answers the guests' own calls from the same table.
 */
export class Home implements PmActions {
  readonly table: ProcessTable;
  readonly origins: ProcessMaker;
  readonly accounts: Accounts;
  readonly consoles: Consoles;
  readonly sched: Sched;
  readonly streams: ProcessStreams;
  readonly #temporaryFiles: TemporaryFiles;
  readonly #o: HomeOptions;
  readonly #migrations: Migrations;
  readonly #starts = new Map<string, Promise<{ pid: number; node: string }>>();
  readonly #endWaiters = new Map<number, Set<() => void>>();
  readonly #signals: SignalDelivery;
  /** Those who wait for the end of a process's migration. */
  #landings: { entry: ProcessEntry; resolve: () => void }[] = [];
  /** What a kernel does with the image of a process at present, by its pid: the process does not move meanwhile. */
  readonly #restUntil = new Map<number, Promise<void>>();
  /** Answers to starts, by their callers' keys. */
  readonly #started = new Map<string, { pid: number; node: string }>();
  /** Aborted, with the reason for those who wait here, when another container becomes home. */
  readonly #leaving = new AbortController();
  /** Lost with their nodes, and being started on others by this home. */
  readonly #beginningAgain = new Set<ProcessEntry>();
  #guestMigrations = 0;
  /** Calls of users that are being carried out, and signals under way. */
  #underWay = 0;

  constructor(options: HomeOptions) {
    this.#o = options;
    const { journal, former: state } = options;
    this.table = state
      ? ProcessTable.restore(state.table)
      : new ProcessTable({ lastPid: journal.lastPid, lastGeneration: journal.lastGeneration });
    const { ipc, nodes, programs, vfs, tty } = options;
    const { table } = this;
    const launcher = new Launcher({ ipc, nodes, programs, table });
    this.#signals = new SignalDelivery(table, nodes);
    this.origins = new ProcessMaker({
      ipc,
      nodes,
      launcher,
      table,
      journal,
      vfs,
      tty,
      complaints: options.complaints,
      repairing: options.repairing,
      signals: this.#signals,
      move: (entry, to) => this.#migrations.move(entry, to, `fork:${entry.endpoint}`, 'stop-and-copy'),
      atRest: (entry, work) => this.#atRest(entry, work),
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
    this.sched = new Sched({
      supervisor: options.schedSupervisor,
      nodes,
      table,
      vfs,
      move: (entry, to) =>
        this.whileUnderWay(() => this.#move(entry, to, `sched:${entry.endpoint}:${++this.#guestMigrations}`)),
    });
    const startedAt = Date.now();
    const copies = () => this.#o.copies();
    vfs.whenAsked(
      () =>
        void lookAtAll(options.ipc.index, nodes, table, options.services(), startedAt, copies).then((view) =>
          vfs.showProc({ ...view, sched: this.sched.describe() }),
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
        this.#sayStarted(entry);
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
      onFinished: (entry, outcome) => this.#migrated(entry, outcome),
      settled: options.settled,
      former: state?.migrations,
    });
    if (state) {
      this.#guestMigrations = state.guestMigrations;
      for (const [pid, params] of state.births) this.origins.births.set(pid, params);
      for (const [key, answer] of state.starts) {
        this.#started.set(key, answer);
        this.#starts.set(key, Promise.resolve(answer));
      }
      for (const { pid } of this.table.alive()) tty.reopen(pid);
      tty.terminals.restore(state.terminals);
      return;
    }
    const now = Date.now();
    for (const former of journal.former) {
      if (former.ending === null) {
        journal.ended(former.pid, FORMER_LIFE, now);
        this.#say(
          'process.exited',
          former.pid,
          former.index,
          `${former.command}: ${FORMER_LIFE.reason}`,
          endData(former.command, FORMER_LIFE),
        );
      }
      this.#remember(former, former.ending ?? FORMER_LIFE, former.ending === null ? now : former.endedAt);
    }
  }

  /** A row for one that has ended and of which only the journal knows. */
  #remember(former: FormerProcess, ending: Ending, endedAt: number): void {
    const { pid } = former;
    this.table.addEnded({
      ...former,
      pgid: pid,
      sid: pid,
      origin: pid,
      news: null,
      isPlaced: false,
      onChild: 0,
      terms: DEFAULT_TERMS,
      credentials: ROOT,
      endpoint: 0 as ProcessEntry['endpoint'],
      programHash: '',
      state: 'ended',
      cpuMs: 0,
      childrenCpuMs: 0,
      memoryBytes: 0,
      ending,
      endedAt,
    });
  }

  // ---- moving home

  /** Nothing is being done that began in this home and would end in another. */
  get isQuiet(): boolean {
    return this.#underWay === 0 && this.#migrations.isIdle;
  }

  /** Counts what must be over before home can move. */
  async whileUnderWay<T>(work: () => T | Promise<T>): Promise<T> {
    this.#underWay++;
    try {
      return await work();
    } finally {
      this.#underWay--;
    }
  }

  /** Everything that the next home must know and that no file says. Only while quiet. */
  pack(): HomeState {
    return { ...this.household(), vfs: this.#o.vfs.handover(), ds: this.#o.ds.handover() };
  }

  /** All of it but what VFS knows; at any time. `isDamaged`: as far as it can be read. */
  household(isDamaged = false, history?: Iterable<number>): Household {
    const { ipc, tty } = this.#o;
    return {
      version: 1,
      table: this.table.snapshot(isDamaged, history),
      migrations: this.#migrations.pack(),
      starts: [...this.#started],
      births: [...this.origins.births],
      guestMigrations: this.#guestMigrations,
      terminals: tty.terminals.pack(),
      places: [...this.table.alive()].map(({ endpoint, index }) => [
        endpoint,
        index,
        ipc.epochOf(endpoint) ?? 1,
      ]),
    };
  }

  /**
   * The home before this one was lost in the middle of things. What it had not answered is asked again: so what was only
   * just starting is undone, and migrations are brought to one of their ends.
   */
  async recover({ migrations }: Household): Promise<void> {
    const starting = [...this.table.alive()].filter(
      (entry) => entry.state === 'starting' && !this.#beginningAgain.has(entry),
    );
    for (const entry of starting) {
      const { endpoint, index } = entry;
      this.origins.undo(entry);
      this.#o.ds.detach(endpoint);
      this.#o.ipc.forgetLocation(endpoint);
      if (this.#o.nodes.isUp(index)) await this.#kill(index, endpoint);
    }
    await this.#migrations.settle(migrations.underWay);
  }

  /** @returns processes that are on the node and that nobody knows. */
  async strangersOn(index: number): Promise<number[]> {
    const { systask } = this.#o.nodes.at(index);
    const { processes } = await systask('systask.counters', {}, { timeoutMs: COUNTERS_TIMEOUT_MS });
    return processes
      .map(({ endpoint }) => endpoint)
      .filter((endpoint) => this.table.byEndpoint(endpoint as ProcessEntry['endpoint']) === undefined);
  }

  async endStranger(index: number, endpoint: number): Promise<void> {
    if (this.table.byEndpoint(endpoint as ProcessEntry['endpoint']) === undefined)
      await this.#kill(index, endpoint);
  }

  #kill(index: number, endpoint: number, reason = JUST_STARTING): Promise<unknown> {
    const { systask } = this.#o.nodes.at(index);
    return systask('systask.signal', { endpoint, signal: SIGKILL, reason }).catch(() => undefined);
  }

  /** Another container is home: who waits here is told so by `moved`, and asks there. */
  leave(moved: DrvsError): void {
    this.#migrations.close();
    this.#leaving.abort(moved);
  }

  /** @returns the processes that should be on the node and are not among those that it counts. */
  async missingOn(index: number): Promise<ProcessEntry[]> {
    const { systask } = this.#o.nodes.at(index);
    const before = this.table.aliveOn(index).filter(({ state }) => state === 'alive');
    const { processes } = await systask('systask.counters', {}, { timeoutMs: COUNTERS_TIMEOUT_MS });
    const present = new Set(processes.map(({ endpoint }) => endpoint));
    return before.filter(
      ({ endpoint, state, index: now }) => state === 'alive' && now === index && !present.has(endpoint),
    );
  }

  /** Of one whose end was never told. */
  endMissing(entry: ProcessEntry): void {
    if (entry.ending === null) this.#end(entry, MISSING);
  }

  // ---- starting

  start(params: StartProcess): Promise<{ pid: number; node: string }> {
    const { requestKey } = params;
    if (requestKey === undefined) return this.#start(params);
    let started = this.#starts.get(requestKey);
    if (started === undefined) {
      started = this.#start(params);
      this.#starts.set(requestKey, started);
      started.then(
        (answer) => this.#started.set(requestKey, answer),
        () => this.#starts.delete(requestKey),
      );
      for (const oldest of this.#starts.keys()) {
        if (this.#starts.size <= REQUEST_KEYS_MOST) break;
        this.#starts.delete(oldest);
        this.#started.delete(oldest);
      }
    }
    return started;
  }

  async #start(params: StartProcess): Promise<{ pid: number; node: string }> {
    const entry = await this.origins.start(params);
    if (params.attach) this.streams.expectClient(entry.pid);
    this.#temporaryFiles.release(params.temporaryFiles);
    this.#temporaryFiles.sweep(Date.now());
    this.#sayStarted(entry);
    return { pid: entry.pid, node: this.#o.nodes.nameOf(entry.index) };
  }

  /**
   * Does `work` at the node that has the process, which does not move meanwhile. It begins when the process has been set
   * aside in the call that asks for it.
   */
  async #atRest<T>(entry: ProcessEntry, work: (systask: SystaskPort) => Promise<T>): Promise<T> {
    await Promise.resolve();
    while (entry.state === 'migrating') {
      await new Promise<void>((resolve) => this.#landings.push({ entry, resolve }));
    }
    if (entry.ending !== null) throw this.#over(entry);
    const working = work(this.#o.nodes.at(entry.index).systask);
    const settled = working.then(
      () => undefined,
      () => undefined,
    );
    this.#restUntil.set(entry.pid, settled);
    try {
      return await working;
    } finally {
      if (this.#restUntil.get(entry.pid) === settled) this.#restUntil.delete(entry.pid);
    }
  }

  // ---- looking

  async list(): Promise<ProcessRow[]> {
    const states = new Map<number, Counters>();
    const indexes = new Set([...this.table.alive()].map(({ index }) => index));
    await Promise.all(
      [...indexes].map(async (index) => {
        if (!this.#o.nodes.isResponsive(index)) return;
        try {
          const { systask } = this.#o.nodes.at(index);
          const { processes } = await systask('systask.counters', {}, { timeoutMs: COUNTERS_TIMEOUT_MS });
          for (const counters of processes) states.set(counters.endpoint, counters);
        } catch {
          // Busy or just lost: its processes are shown as they were seen last.
        }
      }),
    );
    return this.#rowsOf([...this.table.present()], states);
  }

  /** Those whose output is still kept. */
  listEnded(limit: number): ProcessRow[] {
    const logs = new Set(this.#o.tty.pids());
    const ended = this.table.history().filter(({ pid }) => logs.has(pid));
    return this.#rowsOf(ended.slice(-limit).reverse(), new Map());
  }

  #rowsOf(entries: readonly ProcessEntry[], states: ReadonlyMap<number, Counters>): ProcessRow[] {
    return entries.map((entry) => {
      const seen = states.get(entry.endpoint);
      if (seen) {
        entry.cpuMs = seen.cpuMs;
        entry.memoryBytes = seen.memoryBytes;
      }
      const state = entry.state === 'alive' ? (seen?.state ?? 'running') : entry.state;
      return {
        pid: entry.pid,
        ppid: entry.ppid,
        node: this.#o.nodes.nameOf(entry.index),
        state: state === 'ended' ? 'zombie' : state,
        cpuMs: Math.round(entry.cpuMs),
        memoryBytes: entry.memoryBytes,
        command: entry.command,
        endpoint: entry.endpoint,
        startedAt: new Date(entry.startedAt).toISOString(),
        exitCode: entry.ending?.exitCode ?? null,
        signal: entry.ending?.signal ?? null,
      };
    });
  }

  async wait(pid: number, signal: AbortSignal): Promise<ExitStatus> {
    const entry = this.#known(pid);
    if (entry.ending === null) {
      await new Promise<void>((resolve) => {
        const stop = this.#onEnd(entry, resolve);
        const giveUp = () => {
          stop();
          resolve();
        };
        for (const given of [signal, this.#leaving.signal])
          given.addEventListener('abort', giveUp, { once: true });
      });
      signal.throwIfAborted();
      this.#leaving.signal.throwIfAborted();
    }
    return { ...entry.ending! };
  }

  /** Calls `listener` when the process ends. @returns what takes the wish back. */
  #onEnd(entry: ProcessEntry, listener: () => void): () => void {
    const waiters = this.#endWaiters.get(entry.pid) ?? new Set();
    if (entry.ending === null) this.#endWaiters.set(entry.pid, waiters.add(listener));
    return () => {
      waiters.delete(listener);
      if (waiters.size === 0 && this.#endWaiters.get(entry.pid) === waiters)
        this.#endWaiters.delete(entry.pid);
    };
  }

  #known(pid: number): ProcessEntry {
    const entry = this.table.byPid(pid);
    if (entry === undefined) {
      throw new DrvsError('NotFound', `the DRVM has no process ${pid}`, {
        hint: '`drvs ps` lists those that run; of those that ended, the latest thousand are remembered.',
      });
    }
    return entry;
  }

  #alive(pid: number): ProcessEntry {
    const entry = this.#known(pid);
    if (entry.ending !== null) throw this.#over(entry);
    return entry;
  }

  // ---- signals

  async kill(pid: number, text: string): Promise<{ pid: number; signal: string }> {
    const signal = signalNamed(text);
    if (signal === undefined) {
      throw new DrvsError('InvalidInput', `there is no signal ${text}`, {
        field: 'signal',
        hint: 'Signals are those of Linux, for instance TERM, KILL, STOP, CONT, INT, HUP, or their numbers.',
      });
    }
    await this.#signals.toProcess(this.#alive(pid), signal.number);
    return { pid, signal: signal.name };
  }

  /** PmActions: a guest's kill. */
  async signal(entry: ProcessEntry, signal: number): Promise<void> {
    await this.whileUnderWay(() => this.#signals.toProcess(entry, signal)).catch(() => undefined);
  }

  /** PmActions */
  signalGroup(entries: readonly ProcessEntry[], signal: number): Promise<void> {
    return this.whileUnderWay(() => this.#signals.toGroup(entries, signal));
  }

  // ---- ends

  ended(report: EndedReport): void {
    const { pid, ending, cpuMs } = report;
    const entry = this.table.byEndpoint(report.endpoint as ProcessEntry['endpoint']);
    if (entry === undefined) this.#endedUnknown(pid, ending);
    if (entry === undefined || entry !== this.table.byPid(pid)) return;
    if (entry.pid !== pid) throw new Error(`the row of process ${pid} is damaged`);
    entry.cpuMs = cpuMs;
    this.#end(entry, ending);
  }

  /** Its row was lost with a former instance of PM: the journal knows that it lived. */
  #endedUnknown(pid: number, ending: Ending): void {
    const { journal, tty } = this.#o;
    const former = journal.living(pid);
    if (former === undefined || this.table.byPid(pid) !== undefined) return;
    const now = Date.now();
    tty.close(pid);
    this.#remember(former, ending, now);
    journal.ended(pid, ending, now);
    this.#say(
      'process.exited',
      pid,
      former.index,
      endText(former.command, ending),
      endData(former.command, ending),
    );
  }

  #end(entry: ProcessEntry, ending: Ending): void {
    const { vfs, tty, ds, journal, ipc } = this.#o;
    const now = Date.now();
    vfs.detach(entry.endpoint);
    ds.detach(entry.endpoint);
    ipc.forgetLocation(entry.endpoint);
    const birth = this.origins.births.get(entry.pid);
    this.origins.births.delete(entry.pid);
    if (birth) this.#temporaryFiles.release(birth.temporaryFiles);
    tty.close(entry.pid);
    for (const forgotten of this.table.end(entry, ending, now)) tty.remove(forgotten.pid);
    journal.ended(entry.pid, ending, now);
    this.#signals.release(entry);
    // Of what users have started: a shell's commands are told to the shell, thousands in a second.
    if (entry.origin === entry.pid || isLost(ending)) {
      const data = endData(entry.command, ending);
      this.#say('process.exited', entry.pid, entry.index, endText(entry.command, ending), data);
    } else if (isFault(ending))
      this.#o.complaints.about(entry.pid, entry.command, `was ended by ${ending.signal}: ${ending.reason}`);
    this.streams.ended(entry);
    const waiters = this.#endWaiters.get(entry.pid);
    this.#endWaiters.delete(entry.pid);
    if (waiters) for (const wake of waiters) wake();
  }

  /** Processes that live on the node, or are leaving it. */
  processesOn(index: number): number {
    return this.table.aliveOn(index).length;
  }

  nodeBack(index: number): void {
    this.#migrations.nodeBack(index);
  }

  /** The container is gone, or was out of reach so long that it has ended its guests itself. */
  nodeLost(index: number): void {
    this.#migrations.nodeLost(index);
    this.table.slots.reclaim(index);
    for (const entry of this.table.aliveOn(index)) {
      // One that is on its way from there may be whole at its target: its migration decides.
      if (this.#migrations.holds(entry)) continue;
      const reason = `${NODE_LOST}: ${this.#o.nodes.nameOf(index)} does not answer`;
      if (this.origins.births.has(entry.pid)) void this.whileUnderWay(() => this.#beginAgain(entry, reason));
      else this.#end(entry, endingOfSignal(SIGKILL, reason));
    }
  }

  async #beginAgain(entry: ProcessEntry, reason: string): Promise<void> {
    this.#o.ds.detach(entry.endpoint);
    this.#o.ipc.forgetLocation(entry.endpoint);
    this.#beginningAgain.add(entry);
    try {
      this.#o.tty.terminals.ofSession(entry.pid)?.reset(`${reason}; this is a new shell`);
      await this.origins.beginAgain(entry);
      const text = `${entry.command} begins again on ${this.#o.nodes.nameOf(entry.index)}: ${reason}`;
      this.#say('process.restarted', entry.pid, entry.index, text, { command: entry.command, lost: reason });
    } catch (error) {
      const { message } = DrvsError.from(error);
      this.#end(entry, endingOfSignal(SIGKILL, `${reason}, and it could not begin again: ${message}`));
    } finally {
      this.#beginningAgain.delete(entry);
    }
  }

  /** Processes of which PM's row or VFS's is lost cannot go on. */
  endStrays(): void {
    const { vfs, nodes } = this.#o;
    for (const { endpoint, index } of this.table.alive())
      if (!vfs.has(endpoint)) void this.#kill(index, endpoint, DAMAGED);
    for (const endpoint of vfs.endpoints()) {
      if (this.table.byEndpoint(endpoint) !== undefined) continue;
      vfs.detach(endpoint);
      this.#o.ds.detach(endpoint);
      for (const { index } of nodes.up()) void this.#kill(index, endpoint, DAMAGED);
    }
  }

  // ---- migration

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
      await this.#atRest(entry, (systask) => systask('systask.terms', { endpoint, terms }));
    } catch {
      return EAGAIN;
    }
    entry.terms = terms;
    this.#o.vfs.limitFiles(endpoint, mostOf(terms, 'files'));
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
        this.#move(entry, index, requestKey)
          .then(
            () => done(OK),
            (error: unknown) => done(DrvsError.from(error).code === 'MigrationUnderWay' ? EBUSY : EIO),
          )
          .finally(resolve);
      });
    });
    void this.whileUnderWay(() => answered);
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
    return this.#move(entry, index, requestKey, mode);
  }

  async #move(
    entry: ProcessEntry,
    to: number,
    requestKey: string,
    mode?: MigrationMode,
  ): Promise<MigrationResult> {
    if (entry.state === 'starting')
      throw new DrvsError('StateConflict', `process ${entry.pid} is only just starting`);
    const earlier = this.#migrations.resultOf(requestKey);
    if (earlier !== undefined) return earlier;
    await this.#restUntil.get(entry.pid);
    if (entry.ending !== null) throw this.#over(entry);
    try {
      return await this.#migrations.move(entry, to, requestKey, mode);
    } catch (error) {
      // Lost with its node: the migration's own error says so. Otherwise it came to its end before it could be frozen.
      const ending = this.#endingOf(entry);
      if (ending === null || ending.reason?.startsWith(NODE_LOST)) throw error;
      throw this.#over(entry);
    }
  }

  /** As it is now: it may have ended during an await. */
  #endingOf(entry: ProcessEntry): Ending | null {
    return entry.ending;
  }

  #over({ pid, ending }: ProcessEntry): DrvsError {
    return new DrvsError('NotFound', `process ${pid} has ended already (exit code ${ending?.exitCode})`);
  }

  #migrated(entry: ProcessEntry, outcome: MigrationOutcome): void {
    // The child of a fork onto another node: its parent hears how it went.
    if (entry.state === 'starting') return;
    const landed = this.#landings.filter((landing) => landing.entry === entry);
    this.#landings = this.#landings.filter((landing) => landing.entry !== entry);
    if (outcome.kind === 'moved') {
      this.sched.migrated(outcome.result);
      const { from, to, pauseMs, bytes } = outcome.result;
      const text = `moved from ${from} to ${to}: ${bytes} bytes, ${pauseMs.toFixed(1)} ms pause`;
      this.#say('process.migrated', entry.pid, entry.index, text, { from, to, pauseMs, bytes });
    } else {
      this.#say('process.migration-failed', entry.pid, entry.index, outcome.reason);
      if (outcome.kind === 'lost')
        this.#end(entry, endingOfSignal(SIGKILL, `${NODE_LOST}: ${outcome.reason}`));
    }
    for (const { resolve } of landed) resolve();
    this.#signals.release(entry);
  }

  // ---- stopping

  /** SIGTERM to all, and after `graceMs` SIGKILL to those who still live. */
  async stopAll(graceMs: number): Promise<void> {
    this.origins.isClosed = true;
    const deadline = performance.now() + graceMs;
    for (const signal of [SIGTERM, SIGKILL]) {
      await this.#signals.toGroup([...this.table.alive()], signal);
      const until = signal === SIGTERM ? deadline : performance.now() + COUNTERS_TIMEOUT_MS;
      while (this.table.live > 0 && performance.now() < until) {
        await new Promise((resolve) => setTimeout(resolve, STOP_POLL_MS));
      }
    }
    for (const entry of [...this.table.alive()])
      this.#end(entry, endingOfSignal(SIGKILL, 'the DRVM was stopped'));
    this.#migrations.close();
  }

  #sayStarted({ pid, command, index }: ProcessEntry): void {
    this.#say('process.started', pid, index, `${command} started on ${this.#o.nodes.nameOf(index)}`, {
      command,
    });
  }

  #say(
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

/** What no file of the DRVM says, as it goes from one home to the next. */
export const HomeState = z.object({
  version: z.literal(1),
  table: TableSnapshot,
  ...StorageHandover.shape,
  migrations: MigrationsState,
  starts: z.array(z.tuple([z.string(), z.object({ pid: z.int(), node: z.string() })])),
  guestMigrations: z.int(),
  births: z.array(z.tuple([z.int(), StartProcess])).default([]),
  terminals: TerminalsSnapshot,
  /** Endpoint, container, epoch of every process that lives. */
  places: z.array(z.tuple([z.int(), z.int(), z.int()])),
});
export type HomeState = z.infer<typeof HomeState>;
/** What home knows besides its files and who has them open. */
export type Household = Omit<HomeState, keyof StorageHandover>;

const endText = (command: string, { signal, exitCode, reason }: Ending): string =>
  `${command} ended: ${signal ?? `exit code ${exitCode}`}${reason ? `, ${reason}` : ''}`;

/** Whether the process was ended by the failure of a container, and not by itself or a user. */
const isLost = ({ reason }: Ending): boolean =>
  reason !== null &&
  (reason.startsWith(NODE_LOST) || [FORMER_LIFE.reason, JUST_STARTING, DAMAGED].includes(reason));

const endData = (command: string, ending: Ending) => ({
  command,
  ending: ending.signal ?? String(ending.exitCode),
  ...(isLost(ending) && { lost: ending.reason! }),
});

const JUST_STARTING = 'it was only just starting when the home of the DRVM was lost';
const DAMAGED = 'what a server of the DRVM knew of it was damaged when that was started again';
const NODE_LOST = 'node lost';
const MISSING = endingOfSignal(
  SIGKILL,
  'node lost: it ended while the home of the DRVM moved or began anew, and how was not told',
);
const FORMER_LIFE = endingOfSignal(SIGKILL, 'the DRVM’s home container was restarted');

/** @throws ZodError or SyntaxError when it is not well formed. */
export function parseState(body: Uint8Array): HomeState {
  return HomeState.parse(
    JSON.parse(Buffer.from(body.buffer, body.byteOffset, body.byteLength).toString('utf8')),
  );
}
