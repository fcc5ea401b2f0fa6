/** The primary for one term: it assembles the parts that manage the whole DRVM, and ends them together. */

import {
  APPLICATIONS_FOLDER,
  type ApplicationName,
  type ContainerEvent,
  type ContainerSpec,
  DrvsError,
  type ProcessRow,
  taskAddress,
} from '@drvs/contracts';
import { Deadline, within } from '@drvs/drvmm-core/async';
import { Changes } from '../../driver/changes.js';
import { redirectTo } from '../../driver/forwarded-call.js';
import { logFailure } from '../../driver/log-failure.js';
import type { DrvmMethod, DrvmMethods } from '../../driver/methods.js';
import type { ConsoleManager } from '../../processes/consoles.js';
import type { StateFolder } from '../../processes/state-folder.js';
import type { PoolFiles } from '../files/pool-files.js';
import { serveGuestRequest } from '../guest-commands.js';
import { GUEST_ENVIRONMENT } from '../init/settings.js';
import { Interactive } from '../interactive/interactive.js';
import type { JobTable } from '../jobs/job-table.js';
import { Jobs } from '../jobs/jobs.js';
import { Checkpoints } from '../migration/checkpoints.js';
import { Freeze } from '../migration/freeze.js';
import { Migrations } from '../migration/migrations.js';
import { Suspension } from '../migration/suspension.js';
import { Turns } from '../migration/turns.js';
import { TaskPorts } from '../network/task-ports.js';
import type { PeerLinks } from '../slice/peers.js';
import type { Claim } from '../slice/protocol.js';
import type { Slice } from '../slice/slice.js';
import { SlurmRequests } from '../slurm/requests.js';
import { adopt, joinHandlers } from './adoption.js';
import { taskConsoles } from './consoles.js';
import { guestSystem } from './guest-system.js';
import { Launcher } from './launcher.js';
import { Links } from './links.js';
import { linuxMethods } from './methods.js';
import { Nodes } from './nodes.js';
import type { NodeLoad } from './placement.js';
import { Recovery } from './recovery.js';
import type { Task, TaskHandlers } from './task.js';
import { TaskStreams } from './task-streams.js';
import { type Handover, TaskTable } from './task-table.js';
import { DRVM_STOPPED, Tasks } from './tasks.js';

/** Requests wait this long for the slices to join a new primary. */
const JOIN_WAIT_MS = 5_000;
const FLUSH_AT_STOP_MS = 10_000;

export interface PrimaryOptions {
  readonly claim: Claim;
  readonly peers: PeerLinks;
  readonly slice: Slice;
  readonly stateFolder: StateFolder;
  /** As the container was started: a later spec must not resume tasks in a DRVM that is stopped. */
  readonly isStorageOnly: boolean;
  spec(): ContainerSpec;
  emit(event: Omit<ContainerEvent, 'drvmId' | 'at'>): void;
  /** A later primary may exist. */
  superseded(): void;
}

export class Primary {
  readonly claim: Claim;
  readonly peers: PeerLinks;
  readonly files: PoolFiles;
  readonly stateFolder: StateFolder;
  readonly table: TaskTable;
  readonly nodes = new Nodes(this);
  readonly tasks = new Tasks(this);
  readonly launcher = new Launcher(this);
  readonly ports = new TaskPorts(
    () => this.table,
    (task) => this.addressOf(task),
  );
  readonly suspension: Suspension = new Suspension(this);
  readonly freeze: Freeze = new Freeze(this);
  readonly consoles: ConsoleManager;
  readonly links: Links;
  readonly streams: TaskStreams;
  readonly recovery: Recovery;
  readonly migrations: Migrations;
  readonly checkpoints: Checkpoints;
  readonly jobs: Jobs;
  isStopping = false;
  readonly #closed = new AbortController();
  readonly turns = new Turns(this.signal);
  readonly interactive: Interactive = new Interactive(this);
  readonly #slurm = new SlurmRequests(this);
  readonly #changes = new Changes();
  #sftpServerName: string | undefined;
  #underWay = 0;
  #isOpen = false;

  constructor(
    readonly o: PrimaryOptions,
    handover: Handover,
    jobTable: JobTable,
  ) {
    this.claim = o.claim;
    this.peers = o.peers;
    this.files = o.slice.files;
    this.stateFolder = o.stateFolder;
    this.table = new TaskTable(o.stateFolder, (task) => this.#handlersOf(task), handover);
    this.consoles = taskConsoles(this);
    this.links = new Links(o.peers, this.table);
    this.streams = new TaskStreams(this);
    this.recovery = new Recovery(this);
    this.jobs = new Jobs(this, jobTable);
    this.migrations = new Migrations(this, this.turns);
    this.checkpoints = new Checkpoints(this, this.turns);
  }

  /** Aborted when it is no longer the primary. A request that fails with its reason is retried. */
  get signal(): AbortSignal {
    return this.#closed.signal;
  }

  /** Whether work may begin that the primary's move would have to wait for. */
  get acceptsWork(): boolean {
    return this.#isOpen && !this.isStopping && !this.o.spec().storageOnly && !this.suspension.isHolding;
  }

  get methods(): Omit<DrvmMethods, 'home.move'> {
    return linuxMethods(this);
  }

  /** Where the programs and input files of tasks are. */
  get uploads(): Pick<PoolFiles, 'openInput' | 'removeTemporary' | 'requireRoom' | 'reserveUpload'> {
    return this.files;
  }

  /** For Open MPI and GNU parallel. */
  get launcherEnvironment(): Record<string, string> {
    return GUEST_ENVIRONMENT;
  }

  /** Where a lost task may start again. */
  placesToRestart(_task: Task): NodeLoad[] {
    return this.nodes.usable();
  }

  addressOf({ slot }: Task): string {
    return taskAddress(slot);
  }

  /** How much must leave a slice before it can be removed. */
  countOn(index: number): number {
    return this.table
      .alive()
      .filter(({ state, record }) => state !== 'lost' && [record.index, record.target].includes(index))
      .length;
  }

  /** @returns what a request must wait for, if anything. That rejects if the request is refused. */
  admit(method: DrvmMethod, _params: unknown, _signal: AbortSignal): Promise<void> | undefined {
    return method !== 'system.suspend' && this.suspension.isHolding
      ? this.suspension.admit(method)
      : undefined;
  }

  async installApplication(name: ApplicationName): Promise<void> {
    await this.o.slice.agent(
      'application.install',
      { name },
      { timeoutMs: Number.POSITIVE_INFINITY, signal: this.signal },
    );
  }

  /** @returns the folder in which tasks find OpenSSH's sftp-server */
  async installSftpServer(): Promise<string> {
    const options = { timeoutMs: Number.POSITIVE_INFINITY, signal: this.signal };
    this.#sftpServerName ??= (await this.o.slice.agent('sftp.install', {}, options)).name;
    return `${APPLICATIONS_FOLDER}/${this.#sftpServerName}`;
  }

  /** Takes charge of the tasks and slices. */
  async open(): Promise<void> {
    const { table, peers, nodes, launcher } = this;
    for (const task of table.alive()) {
      if (task.state !== 'running' || task.record.suspended) adopt(this, task);
      else if (task.streams.inputOffset !== null) launcher.feed(task, task.streams.inputOffset);
    }
    const up = peers.all().filter(({ index }) => peers.isUp(index));
    await within(JOIN_WAIT_MS, Promise.all(up.map(({ index }) => nodes.join(index))));
    this.#isOpen = !this.signal.aborted;
    void this.suspension.resume();
    this.recovery.check();
  }

  rows(
    tasks: readonly Task[] = this.table
      .alive()
      .filter(({ record, isPostponed }) => isPostponed || (!record.suspended && !record.queued)),
  ): ProcessRow[] {
    return tasks.map((task) => task.row(this.peers));
  }

  /** The uploads that tasks still need. */
  filesInUse(): string[] {
    return this.table.alive().flatMap(({ record }) => record.temporaryFiles ?? []);
  }

  emit(
    kind: ContainerEvent['kind'],
    { pid, record }: Task,
    text: string,
    data?: ContainerEvent['data'],
  ): void {
    this.o.emit({ kind, pid, node: record.node, text, data });
  }

  /** Its running tasks may live on, so they are kept until it joins again or is fenced. */
  nodeLost(index: number): void {
    const reason = `node lost: ${this.peers.nameOf(index)} is not responding`;
    const hasStopped = this.nodes.isStopping(index);
    this.nodes.left(index);
    for (const task of this.table.alive().filter((each) => each.index === index)) {
      const isMoving = task.state === 'migrating' && task.record.target !== undefined;
      if ((task.state === 'running' || isMoving) && !hasStopped) this.tasks.cutOff(task);
      else this.tasks.lose(task, reason);
    }
    this.nodes.routeLater();
  }

  /** For work that no request has asked for. @throws DrvsError while the primary moves or stops */
  async whileUnderWay<T>(work: () => Promise<T>): Promise<T> {
    if (this.acceptsWork) return this.track(work());
    throw new DrvsError('OperationUnderWay', 'the DRVM’s primary is moving or stopping', {
      hint: 'Try again.',
    });
  }

  /** A move of the primary waits for `work`. */
  async track<T>(work: Promise<T>): Promise<T> {
    this.#underWay++;
    try {
      return await work;
    } finally {
      this.#underWay--;
      this.#changes.notify();
    }
  }

  /** Waits for the work in progress. */
  async untilQuiet(signal: AbortSignal): Promise<void> {
    while (this.#underWay > 0) await this.#changes.until(() => this.#underWay === 0, signal);
  }

  /** Waits for the work in progress, then closes. @returns null, and stays open, if that takes longer than `timeoutMs` */
  async handOver(timeoutMs: number): Promise<Handover | null> {
    const deadline = new Deadline(timeoutMs);
    this.#isOpen = false;
    while (this.#underWay > 0 && !deadline.hasPassed)
      await this.#changes.within(deadline.remainingMs, () => this.#underWay === 0);
    if (this.#underWay > 0) {
      this.#isOpen = true;
      return null;
    }
    const handover = this.table.handover();
    this.close();
    await this.jobs.flush().catch(logFailure('storing the job queue'));
    return handover;
  }

  /** @param isAlone the tasks of other nodes are left to the next primary */
  async stop(graceMs: number, isAlone: boolean): Promise<void> {
    const { table, tasks } = this;
    this.isStopping = true;
    await this.suspension.close();
    // A task that waits in the job queue stays there, unless a client is attached to it.
    const isStopping = ({ index, record }: Task): boolean =>
      record.queued
        ? !isAlone && record.attached !== undefined
        : !isAlone || index === this.peers.self || this.nodes.isStopping(index);
    // In a suspended DRVM, a task that waits to start again waits on.
    const toEnd = () =>
      this.suspension.isHolding ? [] : table.alive().filter((task) => !task.isPostponed && isStopping(task));
    const alive = toEnd();
    for (const task of alive) tasks.terminate(task);
    await within(graceMs, Promise.allSettled(alive.map(({ pid }) => tasks.wait(pid, this.signal))));
    for (const task of toEnd()) tasks.abort(task, DRVM_STOPPED);
    await within(FLUSH_AT_STOP_MS, Promise.all([table.flush(), this.jobs.flush()])).catch(
      logFailure('storing the task table'),
    );
  }

  close(): void {
    this.#isOpen = false;
    this.#closed.abort(redirectTo(this.claim, this.peers.nameOf(this.claim.index)));
    for (const { session } of this.table.alive()) session.close();
  }

  #handlersOf(task: Task): TaskHandlers {
    return {
      exit: (ending) => this.tasks.exited(task, ending),
      violation: (reason) => this.tasks.abort(task, reason),
      ...joinHandlers(this, task),
      request: (fields, signal) => {
        if (fields[0] === 'login') return this.interactive.logins.serveTerminal(task, signal);
        if (fields[0]?.startsWith('slurm')) return this.#slurm.serve(task, fields, signal);
        return serveGuestRequest(guestSystem(this), task.pid, fields, signal);
      },
    };
  }
}
