import { type Localizable, type ResourceAmounts } from '@drvs/contracts';
import { z } from 'zod';

/** What has left a slice. */
export const SliceMove = z.object({
  processes: z.int(),
  bytes: z.number(),
  /** The longest that a process stood still. */
  pauseMs: z.number(),
  /** The DRVM's servers and files moved too. */
  home: z.boolean(),
  /** Names the tasks that could not leave. Their slice stays, less the part that went with the others. */
  stayed: z.string().optional(),
  stayedText: z.custom<Localizable>().optional(),
  part: z
    .object({
      guaranteed: z.custom<ResourceAmounts>(),
      ceiling: z.custom<ResourceAmounts>(),
      borrowedMiB: z.int().optional(),
    })
    .optional(),
});
export type SliceMove = z.infer<typeof SliceMove>;

export const NOTHING_MOVED: SliceMove = { processes: 0, bytes: 0, pauseMs: 0, home: false };

export const addMoves = (a: SliceMove, b: SliceMove): SliceMove => ({
  processes: a.processes + b.processes,
  bytes: a.bytes + b.bytes,
  pauseMs: Math.max(a.pauseMs, b.pauseMs),
  home: a.home || b.home,
});
