import type { JobState } from '@drvs/contracts';
import type { Changes } from '../../driver/changes.js';
import type { Basics } from '../../supervisor/primary/kind.js';
import type { Parts } from '../../supervisor/primary/parts.js';
import type { Task } from '../../supervisor/primary/task.js';
import type { Job } from './job-record.js';
import type { JobTable } from './job-table.js';

/** What the stages of a job's life use of their queue (jobs.ts). */
export interface JobQueue {
  readonly table: JobTable;
  readonly changes: Changes;
  readonly runs: {
    tasksOf(job: Job): (Task | undefined)[];
    measure(job: Job): void;
    stop(job: Job, state: JobState | undefined, detail?: string): void;
  };
  readonly scheduling: { avoid(node: string, until: number): void };
  wake(): void;
  isBusy(job: Job): boolean;
  whileBusy(jobs: readonly Job[], work: () => Promise<void>): Promise<void>;
}

export interface JobDeps
  extends Parts<'table' | 'links' | 'nodes' | 'tasks' | 'launcher'>,
    Basics<'peers' | 'files' | 'signal' | 'spec' | 'emit' | 'track' | 'acceptsWork' | 'isFrozen'> {
  readonly jobs: JobQueue;
  migrate(pid: number, to: string, requestKey: string): Promise<unknown>;
  saveTask(task: Task): Promise<void>;
  resumeSaved(task: Task): Promise<void>;
}
