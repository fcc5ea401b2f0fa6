import { ClusterPlanStep, ClusterPlanView } from '@drvs/contracts';
import { z } from 'zod';

/** The parameters of a `plan.apply`: the plan as it was accepted, so that it comes out the same after a crash. */
export const PlanWork = z.object({
  plan: z.string(),
  kind: ClusterPlanView.shape.kind,
  node: z.string().nullable(),
  nodeId: z.string().nullable().default(null),
  work: z.array(ClusterPlanStep),
  rejected: ClusterPlanView.shape.rejected,
  origin: ClusterPlanView.shape.origin.default('request'),
  /** The step of another operation that wanted it, where one did. */
  cause: z.string().optional(),
});
export type PlanWork = z.infer<typeof PlanWork>;

/** The steps of a plan among an operation's parameters; none where it carries no plan out. */
export function workOf(params: unknown): ClusterPlanStep[] {
  const found = z.object({ work: PlanWork.shape.work }).safeParse(params);
  return found.success ? found.data.work : [];
}
