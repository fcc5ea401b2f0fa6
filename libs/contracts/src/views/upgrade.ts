import { z } from 'zod';
import { NodeView } from './nodes.js';

export const UpgradeNodeView = NodeView.pick({
  name: true,
  id: true,
  state: true,
  agentVersion: true,
  containerVersions: true,
}).extend({
  action: z
    .enum(['none', 'drain', 'in-place', 'skip'])
    .describe(
      'drain: its work leaves and returns in new containers; in-place: only the agent is replaced; skip: it is down or off',
    ),
});
export type UpgradeNodeView = z.infer<typeof UpgradeNodeView>;

export const UpgradeRestartView = z.object({
  drvm: z.string(),
  drvmId: z.string(),
  tenant: z.string(),
  processes: z.int().describe('How many a restart would end now'),
  reason: z.string(),
  node: z.string().describe('The node that its outdated container cannot leave'),
  rule: z.string().optional().describe('The rule of the planner that keeps it there'),
});
export type UpgradeRestartView = z.infer<typeof UpgradeRestartView>;

export const UpgradePlanView = z.object({
  version: z.string().describe("The API's, to which the nodes are upgraded"),
  nodes: z.array(UpgradeNodeView),
  restarts: z
    .array(UpgradeRestartView)
    .describe(
      'DRVMs with a container that cannot be replaced live. A restart ends their programs and keeps their files',
    ),
  operation: z
    .string()
    .nullable()
    .describe('An upgrade that is under way, or that failed and can be resumed'),
});
export type UpgradePlanView = z.infer<typeof UpgradePlanView>;
