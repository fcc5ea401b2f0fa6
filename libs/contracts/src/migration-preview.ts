import { z } from 'zod';

/** What speaks against a migration. Those up to `no-memory` stop it; with the others it may be asked for all the same. */
export const MIGRATION_CHECKS = [
  'gone',
  'already-there',
  'not-running',
  'closed',
  'cpu-mismatch',
  'job-excludes',
  'no-memory',
  'busy',
  'pinned',
] as const;
export type MigrationCheckCode = (typeof MIGRATION_CHECKS)[number];

/** What moving processes to a node would take, before any is moved. */
export const MigrationPreview = z.object({
  to: z.string(),
  bytes: z.number().describe('The total size of their images'),
  pauseMs: z.number().describe('The expected sum of all pauses; each process pauses separately'),
  seconds: z.number(),
  preCopied: z
    .array(z.int())
    .optional()
    .describe('The pids whose memory is copied while they run; the others move by stop-and-copy'),
  checks: z.array(
    z.object({
      code: z.enum(MIGRATION_CHECKS),
      pid: z.int().nullable().describe('Null for a check of the node'),
      isStop: z.boolean().describe('It blocks the migration; otherwise it is a warning'),
      text: z.string(),
    }),
  ),
});
export type MigrationPreview = z.infer<typeof MigrationPreview>;
