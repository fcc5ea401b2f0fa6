import { RESTORE_MODES } from '@drvs/contracts';
import { z } from 'zod';
import { AllowUnprotected } from '../plans/plan-request.js';
import { DrainLimit, NodeWork, needsTimeLimit, WithinSeconds } from './maintenance-work.js';

export const MAX_NODES = 1_000;
/** Out of use at the same time: as many steps as an operation does side by side. */
const MAX_AT_ONCE = 16;
const MAX_FAILURE_LENGTH = 500;
const MAX_RESTARTS = 10_000;
const NodeReference = z.string().min(1).max(100);

const hasLimit = ({
  atLimit,
  drainWithinSeconds,
}: {
  atLimit?: string;
  drainWithinSeconds?: number;
}): boolean => !needsTimeLimit(atLimit) || drainWithinSeconds !== undefined;
const NEEDS_LIMIT = { path: ['atLimit'], message: 'atLimit needs drainWithinSeconds' };

export const MaintenanceRequest = z
  .strictObject({
    /** In the order in which they are maintained. */
    nodes: z.array(NodeReference).min(1).max(MAX_NODES).optional(),
    all: z.boolean().optional().describe('Instead of `nodes`: all nodes that are in service'),
    whenReady: z
      .boolean()
      .optional()
      .describe(
        'Take each node when it can be emptied, and go on with the others meanwhile. It is the default with `all`. Without `drainWithinSeconds`, a node waits for up to a week',
      ),
    /** So many at a time: they are drained, then worked on side by side, then restored; then come the next. */
    atOnce: z.int().min(1).max(MAX_AT_ONCE).default(1),
    /** What is done to each node that is empty; by default somebody is waited for, a day at most. */
    work: NodeWork.default({ kind: 'wait', withinSeconds: 86_400 }),
    mode: z.enum(RESTORE_MODES).default('return'),
    allowUnprotected: AllowUnprotected,
    ...DrainLimit,
    staysDrained: z.boolean().optional().describe('Only drain the nodes: no work follows, and no restore'),
  })
  .refine(hasLimit, NEEDS_LIMIT)
  .refine(({ nodes, all = false }) => all === (nodes === undefined), {
    path: ['nodes'],
    message: 'give either nodes or all',
  })
  .refine(({ all, whenReady, staysDrained }) => !(staysDrained && (all || whenReady)), {
    path: ['staysDrained'],
    message: 'staysDrained cannot be combined with all or whenReady',
  })
  .refine(({ nodes = [] }) => new Set(nodes).size === nodes.length, {
    path: ['nodes'],
    message: 'a node is named twice',
  });
export type MaintenanceRequest = z.infer<typeof MaintenanceRequest>;

export const UpgradePlanRequest = z.strictObject({
  allowUnprotected: AllowUnprotected,
  suspend: DrainLimit.suspend,
});
export type UpgradePlanRequest = z.infer<typeof UpgradePlanRequest>;

export const UpgradeRequest = UpgradePlanRequest.extend({
  restart: z
    .array(z.uuid())
    .max(MAX_RESTARTS)
    .optional()
    .describe(
      "The ids of those of the plan's `restarts` that may be restarted. Required if the plan has any",
    ),
  confirmEach: z
    .boolean()
    .default(false)
    .describe('Wait at each node for `operations/{id}/continue`, as well as for its new agent'),
  withinSeconds: WithinSeconds.describe('How long each node waits for its new agent'),
  ...DrainLimit,
}).refine(hasLimit, NEEDS_LIMIT);
export type UpgradeRequest = z.infer<typeof UpgradeRequest>;

export const ContinueRequest = z.strictObject({
  /** By name; without it all nodes that await confirmation. */
  nodes: z.array(NodeReference).min(1).max(MAX_NODES).optional(),
  /** Why the work failed: the nodes stay drained then, and no other group is begun. */
  failure: z.string().min(1).max(MAX_FAILURE_LENGTH).optional(),
});
export type ContinueRequest = z.infer<typeof ContinueRequest>;
