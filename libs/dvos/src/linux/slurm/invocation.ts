import type { Parts } from '../../supervisor/primary/parts.js';
import type { UsageDeps } from '../../supervisor/primary/usage.js';
import type { JobActor } from '../jobs/commands/job-actor.js';
import type { Jobs } from '../jobs/jobs.js';
import type { Actions } from '../jobs/running/actions.js';
import type { Callers } from '../jobs/running/callers.js';
import type { Runs } from '../jobs/running/runs.js';
import type { Scheduling } from '../jobs/scheduling/scheduling.js';

export type SlurmDeps = Parts<
  'table' | 'nodes' | 'launcher' | 'peers' | 'signal' | 'spec' | 'emit' | 'whileUnderWay' | 'people' | 'files'
> &
  UsageDeps & {
    jobs: Jobs;
    runs: Runs;
    scheduling: Scheduling;
    callers: Callers;
    /** SLURM_TIME_FORMAT of the command that is being served. */
    timeFormat?: string;
    /** Whether the command that is being served has a manager's rights. */
    manages?: boolean;
  };

/** One run of a command, in a task or for the API. */
export interface Invocation {
  readonly args: readonly string[];
  /** Of an earlier submission. `args` override them. */
  readonly earlierOptions?: Readonly<Record<string, string>>;
  readonly env: Readonly<Record<string, string>>;
  readonly cwd: string;
  readonly umask: number;
  readonly user: string;
  readonly personId?: string;
  /** The same when the request is repeated. */
  readonly token: string;
  /** @param path empty for standard input. @returns null if it cannot be read */
  read(path: string): Promise<Buffer | null>;
  isFolder(path: string): Promise<boolean>;
}

/** Its methods may throw to ask the guest. The command then begins again, so it must change nothing before them, or be idempotent. */
export interface GuestInvocation extends Invocation, JobActor {
  readonly name: string;
  readonly pid: number;
  /** Standard output and standard error are one pipe. */
  readonly hasMergedOutput: boolean;
  readonly signal: AbortSignal;
  /** Whether the beginning of a file or of a command in the PATH has this text. */
  contains(path: string, text: string): boolean;
  /** Prints to standard error now, once for each key. */
  say(key: string, text: string): void;
}

/** Output that is produced in parts, because it waits for the API between them. */
export interface OutputPart {
  readonly lines: Iterable<string>;
  /** Follows the last part, on standard error. */
  readonly warning?: string;
  readonly next?: () => Promise<OutputPart>;
}

/** Lines go to standard output, and the command then succeeds, or runs again after `repeatSeconds`. */
export type Reply = Actions | (OutputPart & { repeatSeconds?: number });
export type SlurmCommand = (deps: SlurmDeps, invocation: GuestInvocation) => Reply | Promise<Reply>;

export const SUCCESS: Actions = ['exit', '0'];
