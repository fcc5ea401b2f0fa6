import { z } from 'zod';
import { ExitCauseView } from '../exit-status.js';
import { Timestamp } from './common.js';

export const RunView = z
  .object({
    number: z.int().describe('Counts the runs of its DRVM'),
    pid: z.int(),
    command: z.string(),
    startedBy: z.string(),
    startedAt: Timestamp,
    state: z
      .enum(['running', 'suspended', 'exited', 'stopped', 'lost'])
      .describe('stopped: cut off by a stop of the DRVM. lost: cut off by a failure, such as of its node'),
    endedAt: Timestamp.nullable().describe('Null while it runs, and if the time of its end is unknown'),
    durationMs: z.number().nullable().describe('So far, if it still runs'),
    exitCode: z.int().nullable(),
    signal: z.string().nullable(),
    reason: z.string().nullable().describe('Why the DVOS ended it'),
    cause: ExitCauseView.nullable(),
    outputBytes: z.number().describe('All that it had written when its output was last saved'),
    keptBytes: z.int().describe('How much of the end of that is kept, counted up to 2 GiB'),
    lostBytes: z.number().describe('How much of its beginning is not kept'),
    supersededBytes: z
      .number()
      .describe('How much of what is kept is from lost runs that a later run has replaced'),
  })
  .describe('A program that a user started');
export type RunView = z.infer<typeof RunView>;
