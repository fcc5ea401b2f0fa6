/** How a process ended. Programs decide by `cause`; `reason` is written for people. */
import { z } from 'zod';

/** The causes that are failures of the DRVM, and not of the program. */
const FAILURES = [
  'node-lost',
  'primary-lost',
  'migration-failed',
  'checkpoint-failed',
  'suspension-failed',
] as const;
export type FailureCause = (typeof FAILURES)[number];
export type ExitCause = FailureCause | 'out-of-memory' | 'drvm-stopped' | 'application-stopped';

/** A string, since a later release may add causes. */
export const ExitCauseView = z
  .string()
  .describe(
    `The code of the reason: out-of-memory, drvm-stopped, application-stopped, ${FAILURES.join(', ')}`,
  );

export const isFailureCause = (cause: string | null | undefined): boolean =>
  FAILURES.some((failure) => failure === cause);

/** The reasons of releases up to 0.5, and of the frozen WebAssembly kinds, which record no cause. */
const WORDS: readonly (readonly [ExitCause, RegExp])[] = [
  ['out-of-memory', /^out of memory/],
  ['drvm-stopped', /^the DRVM was stopped$/],
  ['application-stopped', /^it was stopped$/],
  ['node-lost', /^node lost/],
  ['migration-failed', /^migration failed/],
  ['checkpoint-failed', /^checkpoint failed/],
  ['suspension-failed', /^suspension failed/],
  ['primary-lost', /home (container|of the DRVM)|server of the DRVM/],
];

/** Migrates a record that was written without a cause. */
export const causeOfStoredReason = (reason: string | null | undefined): ExitCause | undefined =>
  WORDS.find(([, words]) => words.test(reason ?? ''))?.[0];

export const ExitStatus = z
  .object({
    /** As the shell shows it: the program's code, or 128 + the signal's number. */
    exitCode: z.int(),
    signal: z.string().nullable(),
    /** Why the DVOS ended it, where it did (a trap, no memory, its node lost). */
    reason: z.string().nullable(),
    cause: ExitCauseView.optional(),
  })
  .overwrite((status) => {
    const cause = status.cause ?? causeOfStoredReason(status.reason);
    return cause === undefined ? status : { ...status, cause };
  });
export type ExitStatus = z.infer<typeof ExitStatus>;
