import {
  ClusterPlanStep,
  ClusterPlanView,
  DrainPreviewView,
  PLANNER_MODES,
  PlannerSettingsView,
  PlannerWindow,
} from '@drvs/contracts';
import { Field, Float, ID, InputType, Int } from '@nestjs/graphql';
import { z } from 'zod';
import { PlanStepWhy } from '../../drvms/placement/placement.types.js';
import { connectionOf } from '../../platform/graphql/connections.js';
import { inputType, objectType } from '../../platform/graphql/derived-types.js';

const [, powerStep, processStep, sliceStep, resizeStep] = ClusterPlanStep.options;

const AnyStep = z
  .object({ ...powerStep.shape, ...processStep.shape, ...sliceStep.shape, ...resizeStep.shape })
  .partial()
  .extend({ action: z.string(), reason: z.string(), why: PlanStepWhy.schema.optional() })
  .describe('One type for all actions; the fields that an action lacks are null');

export const ClusterPlan = objectType('ClusterPlan', ClusterPlanView.extend({ steps: z.array(AnyStep) }), {
  steps: 'ClusterPlanStep',
  gain: 'PlanGain',
  cost: 'PlanCost',
  nodesOnBefore: Int,
  nodesOnAfter: Int,
  operation: ID,
});
export type ClusterPlan = InstanceType<typeof ClusterPlan>;

export const DrainPreview = objectType('DrainPreview', DrainPreviewView, {
  drvms: 'DrainedDrvm',
  tasks: 'DrainedTask',
  unfitJobs: 'UnfitJob',
  savedJobs: 'JobToSave',
});

export const PlannerSettings = objectType(
  'PlannerSettings',
  PlannerSettingsView.omit({ changed: true }).extend({
    modes: z.array(z.object({ kind: z.string(), mode: z.enum(PLANNER_MODES) })),
    policy: z.array(z.object({ name: z.string(), value: z.number(), isDefault: z.boolean() })),
  }),
  { modes: 'PlannerMode', policy: 'PolicyValue', windows: 'PlannerWindow' },
);
export type PlannerSettings = InstanceType<typeof PlannerSettings>;

const PlannerWindowInput = inputType(
  'PlannerWindowInput',
  PlannerWindow.partial({ days: true, timeZone: true }),
);
type PlannerWindowInput = InstanceType<typeof PlannerWindowInput>;

export const ClusterPlanConnection = connectionOf(ClusterPlan);

@InputType()
export class PlannerModeInput {
  @Field() kind!: string;
  @Field({ description: 'off, manual or automatic' }) mode!: string;
}

@InputType()
export class PolicyValueInput {
  @Field({ description: 'For instance hotUtilisation, or power.nodesMin' }) name!: string;
  @Field(() => Float, { nullable: true, description: 'Null: the default' }) value?: number;
}

@InputType()
export class ChangePlannerInput {
  @Field(() => [PlannerModeInput], { nullable: true }) modes?: PlannerModeInput[];
  @Field(() => [PolicyValueInput], { nullable: true }) policy?: PolicyValueInput[];
  @Field(() => [PlannerWindowInput], { nullable: true }) windows?: PlannerWindowInput[];
  @Field(() => Int, { nullable: true, description: 'The generation that you read' }) generation?: number;
}
