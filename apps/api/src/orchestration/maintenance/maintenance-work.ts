import { RESTORE_MODES } from '@drvs/contracts';
import type { DrainMeasures } from '@drvs/policy';
import { z } from 'zod';
import { Suspend } from '../plans/plan-request.js';

export const MAX_WAIT_SECONDS = 7 * 86_400;
const Seconds = z.int().min(1).max(MAX_WAIT_SECONDS);

export const WithinSeconds = Seconds.default(86_400);

/** How long the drain of each node may take. */
export const DrainLimit = {
  drainWithinSeconds: Seconds.optional().describe(
    'Wait this long for what cannot move yet, tell its owners, and try again. By default one attempt is made',
  ),
  atLimit: z
    .enum(['fail', 'requeue', 'save', 'end'])
    .optional()
    .describe(
      'At that limit, fail (the default), requeue the jobs that are left, save them to the pool, or `end`: save what can be saved, and end the other jobs, logins and tasks. Without a limit, jobs are saved at once, which is the default unless `staysDrained` is set',
    ),
  suspend: Suspend,
};

/** These actions lose work, so its owners must have had time to react. */
export const needsTimeLimit = (atLimit: string | undefined): boolean =>
  atLimit === 'requeue' || atLimit === 'end';

const Named = z.object({ id: z.string(), name: z.string() });

/** What is done to each node once it is empty. */
export const NodeWork = z.discriminatedUnion('kind', [
  z.strictObject({ kind: z.literal('none') }),
  z.strictObject({
    kind: z.literal('wait'),
    /** From the time at which the node is empty until somebody has said that the work is done. */
    withinSeconds: WithinSeconds,
  }),
  z.strictObject({ kind: z.literal('power-cycle') }),
  z.strictObject({
    kind: z.literal('reboot'),
    /** From the start of the node's reboot command until its agent is back. */
    withinSeconds: Seconds.default(1_800),
  }),
]);

/** The parameters of a `node.maintain`, as they were accepted. */
export const MaintenanceWork = z.object({
  nodes: z.array(Named),
  /** Nodes that are out of use at the same time, at most. */
  atOnce: z.int().min(1),
  /** Each node is taken when it can be emptied, instead of in order. */
  whenReady: z.boolean().optional(),
  /** The nodes that a maintenance of all nodes omits, because they were not in service. */
  leftOut: z.array(z.object({ name: z.string(), state: z.string() })).optional(),
  /** The ids of the nodes that had no known obstacle to moving tasks when the maintenance began. */
  couldMigrate: z.array(z.string()).optional(),
  work: NodeWork,
  mode: z.enum(RESTORE_MODES),
  allowUnprotected: z.boolean().optional(),
  ...DrainLimit,
  staysDrained: z.boolean().optional(),
  /** The work on a node is to replace its agent with this version. */
  upgrade: z
    .object({
      version: z.string(),
      confirmEach: z.boolean(),
      /** DRVMs that are restarted at the end if they still have an older container. */
      restarts: z.array(Named),
    })
    .optional(),
  /** In whose name the nodes are drained and restored. */
  by: z.object({ userId: z.string().nullable(), tokenId: z.string().nullable(), name: z.string() }),
});
export type MaintenanceWork = z.infer<typeof MaintenanceWork>;
export type MaintainedNode = MaintenanceWork['nodes'][number];

/** What the drain of each node may do at its limit. */
export function measuresOf({
  atLimit,
  drainWithinSeconds,
  staysDrained,
  suspend,
}: MaintenanceWork): DrainMeasures {
  const byDefault = drainWithinSeconds === undefined && !staysDrained ? 'save' : 'fail';
  return { saveJobs: ['save', 'end'].includes(atLimit ?? byDefault), suspend };
}

/** What a drain may do before its limit. Without a limit, nobody was promised time. */
export const earlyMeasuresOf = (work: MaintenanceWork): DrainMeasures =>
  work.drainWithinSeconds === undefined ? measuresOf(work) : {};

/** A person's report on the work on a node. */
export const WorkConfirmation = z.object({ by: z.string(), at: z.string(), failure: z.string().optional() });
export const WorkConfirmations = z.record(z.string(), WorkConfirmation);

/** The maintenance among an operation's parameters; null where it is none. */
export function maintenanceOf(params: unknown): MaintenanceWork | null {
  const found = z.object({ maintenance: MaintenanceWork }).safeParse(params);
  return found.success ? found.data.maintenance : null;
}
