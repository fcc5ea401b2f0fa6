import { z } from 'zod';
import { type Localizable, msg } from './localizable/index.js';
import type { ContainerContracts } from './method-contract.js';
import { NodeRule } from './queue-policy.js';
import { ErrorTextsView } from './views/common.js';

/** A task that a suspension at shutdown could not save. */
export const UnsavedTask = z.object({
  pid: z.int(),
  node: z.string(),
  command: z.string(),
  reason: z.string(),
  /** At the resume: from its periodic checkpoint, or from the beginning. */
  restarts: z.boolean(),
});
export type UnsavedTask = z.infer<typeof UnsavedTask>;

/** The distinct rules of the suspended jobs on each node. */
export const SuspendedRules = z.array(z.object({ node: z.string(), rule: NodeRule }));
export type SuspendedRules = z.infer<typeof SuspendedRules>;

/** Suspending a whole DRVM. It resumes by itself when its containers next start, unless they start `storageOnly`. */
export const SuspendResult = z.object({
  processes: z.int().min(0),
  /** Of the image. 0: none was written, because `unlessIdle` applied. */
  bytes: z.number().min(0),
  totalMs: z.number(),
  unsaved: z.array(UnsavedTask).optional(),
  /** The names of the software environments that the saved tasks and jobs have activated. */
  environments: z.array(z.string()).optional(),
  rules: SuspendedRules.optional(),
});
export type SuspendResult = z.infer<typeof SuspendResult>;

export const SuspendMethods = {
  /**
   * Saves all programs at one instant. They run no more, and all containers must be stopped next. After an error,
   * they all run on. Concurrent and repeated calls get the same result.
   */
  'system.suspend': {
    policy: { rights: 'api', retry: 'unsafe', route: 'primary', feature: 'suspension' },
    tags: ['waits'],
    params: z.object({
      timeoutMs: z.number().positive(),
      /** Writes no image if no program runs. */
      unlessIdle: z.boolean().default(false),
      /** Saves the tasks that can be saved, and ends the others. Without it, such a task fails the suspension. */
      unsaved: z.literal('end').optional(),
      /**
       * The index of the only container that is known to stop next. `unsaved` then ends no task of the others, and the
       * DRVM resumes if they are not stopped.
       */
      leaving: z.int().min(0).optional(),
    }),
    result: SuspendResult,
  },
} as const satisfies ContainerContracts;
export type SuspendParams = z.infer<(typeof SuspendMethods)['system.suspend']['params']>;

/** Why the primary cannot resume its image at present. It keeps the image and tries again. */
export const ResumeRefusal = z.object({
  code: z.string(),
  message: z.string(),
  hint: z.string().optional(),
  texts: ErrorTextsView.optional(),
});
export type ResumeRefusal = z.infer<typeof ResumeRefusal>;

/** For a suspended DRVM whose image is on a node that is absent. */
export const discardHint = (drvm: string): Localizable =>
  msg`Bring that node back, or give the programs up with \`drvs drvm start ${drvm} --discard-programs\`.`;

/**
 * `drvs down` writes the request into each agent's data folder before it signals the agent. The agent then suspends its
 * DRVMs before it stops their containers, and leaves the report.
 */
export const SUSPEND_REQUEST_FILE = 'suspend-request';
export const SUSPEND_REPORT_FILE = 'suspend-report.json';
export const SuspendRequest = z.object({
  /** Whether a DRVM that cannot be saved whole keeps running, or its unsaved programs end. */
  unsaved: z.enum(['keep', 'end']),
  /** The ids of the DRVMs that are saved already, and whose remaining containers only have to stop. */
  saved: z.array(z.string()),
});
export type SuspendRequest = z.infer<typeof SuspendRequest>;
/** A DRVM that is not saved by then counts as one that cannot be saved. */
export const SUSPEND_AT_SHUTDOWN_MS = 110_000;
export const SuspendReport = z.array(
  z.object({
    drvm: z.string(),
    drvmId: z.string().optional(),
    result: SuspendResult.optional(),
    error: z.string().optional(),
    /** The suspension failed, and the container was not stopped. */
    keepsRunning: z.boolean().optional(),
  }),
);
export type SuspendReport = z.infer<typeof SuspendReport>;
