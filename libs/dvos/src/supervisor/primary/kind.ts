import type { ApplicationName, Braking, JobRow, ProcessRow } from '@drvs/contracts';
import type { PoolFiles } from '../files/pool-files.js';
import { type GuestStart } from '../guest-commands.js';
import type { Command } from '../init/command.js';
import { People } from '../people/people.js';
import type { NodeLoad } from './placement.js';
import type { Places } from './places.js';
import type { Task, TaskRequest } from './task.js';
import type { Term, TermOptions } from './term.js';

/** The host names under which a person reaches their own running jobs. */
export interface JobHosts {
  /** In the order in which they are tried. */
  tasksAt(user: string, host: string): Task[];
  /** Makes a session of the login task run in the job. @throws DrvsError NotFound */
  sessionAt(user: string, host: string, session: Command): Command;
}

/** How people reach services. `port` is the one that a service has for the gateway. */
export interface ServiceHosts {
  /** The accounts of the project with which a service's task is shared. */
  clientUidsOf(task: Task): number[];
  /** Undefined unless `host` names a running service that the person may reach. */
  serverAt(user: string, host: string): { task: Task; port?: number } | undefined;
  /** @throws DrvsError unless the service with this job runs, has a port, and the person may reach it */
  webServerOf(user: string, job: number): { task: Task; port: number };
}

/** What the shared parts of a primary ask of its kind. They call none of it while they are being assembled. */
export interface TaskKind {
  readonly places: Places;
  /** Where the programs and input files of tasks are. */
  readonly uploads: Pick<PoolFiles, 'openInput' | 'removeTemporary' | 'requireRoom' | 'reserveUpload'>;
  readonly people: People;
  /** For Open MPI and GNU parallel. */
  readonly launcherEnvironment?: Record<string, string>;
  /** Where the login task is, unless a console names another place. Absent if it may be anywhere. */
  readonly loginNode?: string;
  addressOf(task: Task): string;
  /** Where a lost task may start again. */
  placesToRestart(task: Task): NodeLoad[];
  /** The memory of the primary's slice that nothing uses. Absent if the primary may not take any of it. */
  unusedBytes?(): number;
  /** What `ps` shows, given the rows of the tasks. */
  rows?(tasks: ProcessRow[]): ProcessRow[];
  installApplication(name: ApplicationName): Promise<void>;
  /** Makes the SFTP server, which is on the pool, visible to tasks in `folder`. */
  copySftpServer?(folder: string): Promise<void>;
  /** Makes a new task wait in the job queue. */
  queueRun(task: Task, request: TaskRequest, command: Command): Promise<void>;
  /** The job of a task that has one. */
  jobOf?(task: Task): JobRow | undefined;
  readonly jobHosts?: JobHosts;
  readonly serviceHosts?: ServiceHosts;
  /** Cancels that job, which ends the task. */
  cancelJobOf?(task: Task, detail: string): void;
  /** Continues a lost task from its checkpoint. */
  resume?(task: Task): void;
  /** Serves a command of a task. @returns undefined for a command that is not the kind's own */
  serveCommand?(task: Task, fields: string[], signal: AbortSignal): Promise<string> | undefined;
  /** The task of an `apptainer` command of release 0.5.0. */
  findContainer?(caller: Task, request: GuestStart): Promise<{ readonly pid: number }>;
  brake?(): Braking;
  /** Why a task is braked, if a person's disk limit is the cause. */
  brakeReasonOf?(task: Task): string | undefined;
  /** Whether a suspension keeps all tasks from starting, moving and restarting. */
  isHolding(): boolean;
  /** Whether tasks are frozen for the move of a file lock. */
  isFrozen(): boolean;
  /** The pids of the tasks whose moves have frozen them. */
  frozenFor?(): number[];
  /** Runs `work` while no tasks are frozen, or none of `uid`. */
  outsideFreeze<T>(work: () => Promise<T>, uid?: number): Promise<T>;
  /** Called when the slices have joined, before lost tasks start again. */
  onOpen?(): void;
  /** Called just before a task ends. */
  onEnd?(task: Task): void;
  /** Stores the kind's own journal. */
  flush?(): Promise<void>;
}

export type BasicParts = TermOptions & Omit<Term, 'open' | 'beginStop' | 'quiesce' | 'close'> & TaskKind;
/** The named members of the term and the kind. */
export type Basics<Name extends keyof BasicParts> = Pick<BasicParts, Name>;
