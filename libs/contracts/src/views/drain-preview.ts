import { z } from 'zod';
import { UnfitJob } from '../job-queue.js';
import { LocalizableView } from './common.js';
import { Outage, ParkingAction, PlanRejectionView } from './plans.js';

const DrainTask = z.object({
  pid: z.int(),
  command: z.string(),
  user: z.string().nullable().describe('The person who has started it, where that is known'),
  to: z.string().nullable().describe('The node that it moves to; null if it stays or is saved'),
  isSaved: z.boolean().describe('It is saved to the pool, with its job or its DRVM, and continues later'),
  pauseMs: z.number().nullable().describe('Its estimated pause; null if it stays'),
  isChecked: z.boolean().describe('Its node has just checked it for obstacles to a move'),
  obstacle: z.string().nullable().describe('Why it cannot leave now'),
  obstacleText: LocalizableView.nullable().describe('The obstacle, for translation'),
});

export const DrainPreviewView = z.object({
  node: z.string(),
  isComplete: z.boolean().describe('The node would be empty afterwards'),
  seconds: z.number().describe('The estimated duration'),
  drvms: z
    .array(
      z.object({
        id: z.string(),
        name: z.string(),
        tenant: z.string(),
        owner: z.string().nullable(),
        state: z.string(),
        to: z.array(z.string()).describe('The nodes to which its slice or its tasks move'),
        stays: z.boolean().describe('Some or all of it stays on the node'),
        parking: ParkingAction.optional(),
        savedJobs: z
          .array(UnfitJob.extend({ bytes: z.number() }))
          .describe('The jobs that would be saved, also those on other nodes that make room for a login'),
        reasons: z.array(PlanRejectionView).describe("The planner's reasons for what stays"),
        outages: z.array(Outage),
        tasks: z.array(DrainTask),
        unfitJobs: z
          .array(UnfitJob)
          .describe('The waiting jobs that would fit none of its slices until the node is back'),
      }),
    )
    .describe('The DRVMs on the node; those that stay come first'),
});
export type DrainPreviewView = z.infer<typeof DrainPreviewView>;
