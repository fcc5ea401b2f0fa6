import { Field, Float, ID, InputType, Int, ObjectType } from '@nestjs/graphql';
import { PlanRejection, PlanStepWhy } from '../../drvms/placement/placement.types.js';
import { Amounts } from '../../platform/graphql/common.types.js';
import { connectionOf } from '../../platform/graphql/connections.js';

@ObjectType({ description: 'What is changed, and why; fields that a step of its action has' })
export class ClusterPlanStep {
  @Field() action!: string;
  @Field(() => Int, { nullable: true, description: 'Steps of one phase run beside each other' })
  phase?: number;
  @Field(() => String, { nullable: true, description: 'That is closed, opened, switched, or removed' })
  node?: string;
  @Field(() => String, { nullable: true }) drvm?: string;
  @Field(() => ID, { nullable: true }) drvmId?: string;
  @Field(() => Int, { nullable: true }) pid?: number;
  @Field(() => String, { nullable: true }) command?: string;
  @Field(() => String, { nullable: true }) from?: string;
  @Field(() => String, { nullable: true }) to?: string;
  @Field(() => Float, { nullable: true, description: 'vCPUs that it uses or waits for' }) cpu?: number;
  @Field(() => Amounts, { nullable: true, description: 'Of a slice that moves' }) guaranteed?: Amounts;
  @Field(() => Amounts, { nullable: true, description: 'Limits in force before' }) before?: Amounts;
  @Field(() => Amounts, { nullable: true, description: 'Limits in force after' }) after?: Amounts;
  @Field(() => [Int], { nullable: true, description: 'Processes that move with a slice' }) pids?: number[];
  @Field(() => Boolean, { nullable: true }) merges?: boolean;
  @Field(() => Boolean, { nullable: true }) isPart?: boolean;
  @Field(() => Boolean, { nullable: true }) isHome?: boolean;
  @Field(() => Float, { nullable: true }) watts?: number;
  @Field(() => Float, { nullable: true }) seconds?: number;
  @Field(() => Float, { nullable: true }) bytes?: number;
  @Field(() => Float, { nullable: true }) pauseMs?: number;
  @Field() reason!: string;
  @Field(() => PlanStepWhy, { nullable: true, description: 'The reason, for programs' }) why?: PlanStepWhy;
}

@ObjectType()
export class PlanGain {
  @Field(() => Float, { description: 'Processes waiting for a CPU' }) strainBefore!: number;
  @Field(() => Float) strainAfter!: number;
  @Field(() => Float) wattsBefore!: number;
  @Field(() => Float) wattsAfter!: number;
  @Field(() => Int) nodesOnBefore!: number;
  @Field(() => Int) nodesOnAfter!: number;
  @Field(() => Float, { description: 'vCPUs wanted and not held' }) unmetCpuBefore!: number;
  @Field(() => Float) unmetCpuAfter!: number;
  @Field() summary!: string;
}

@ObjectType()
export class PlanCost {
  @Field(() => Int) moves!: number;
  @Field(() => Float) bytes!: number;
  @Field(() => Float) pauseMs!: number;
  @Field(() => Float) seconds!: number;
  @Field() summary!: string;
}

@ObjectType()
export class ClusterPlan {
  @Field(() => ID) id!: string;
  @Field() kind!: string;
  @Field(() => String, { nullable: true }) node!: string | null;
  @Field() snapshot!: string;
  @Field(() => [ClusterPlanStep]) steps!: ClusterPlanStep[];
  @Field(() => PlanGain) gain!: PlanGain;
  @Field(() => PlanCost) cost!: PlanCost;
  @Field(() => [PlanRejection]) rejected!: PlanRejection[];
  @Field({ description: 'request, automatic or schedule' }) origin!: string;
  @Field() requestedBy!: string;
  @Field() createdAt!: string;
  @Field() expiresAt!: string;
  @Field(() => ID, { nullable: true, description: 'The operation that carries it out' })
  operation!: string | null;
}

@ObjectType()
export class PlannerMode {
  @Field() kind!: string;
  @Field({ description: 'off, manual or automatic' }) mode!: string;
}

@ObjectType()
export class PolicyValue {
  @Field() name!: string;
  @Field(() => Float) value!: number;
  @Field() isDefault!: boolean;
}

@ObjectType({ description: 'When plans that nobody asked for may be carried out' })
export class PlannerWindow {
  @Field(() => [String]) kinds!: string[];
  @Field({ description: 'only, or quiet' }) effect!: string;
  @Field(() => [String]) days!: string[];
  @Field() from!: string;
  @Field() to!: string;
  @Field() timeZone!: string;
}

@ObjectType({ description: 'What the planners go by' })
export class PlannerSettings {
  @Field(() => [PlannerMode]) modes!: PlannerMode[];
  @Field(() => [PolicyValue]) policy!: PolicyValue[];
  @Field(() => [PlannerWindow]) windows!: PlannerWindow[];
  @Field(() => Int) generation!: number;
  @Field(() => String, { nullable: true }) updatedBy!: string | null;
  @Field(() => String, { nullable: true }) updatedAt!: string | null;
}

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
export class PlannerWindowInput {
  @Field(() => [String]) kinds!: string[];
  @Field() effect!: string;
  @Field(() => [String], { nullable: true }) days?: string[];
  @Field() from!: string;
  @Field() to!: string;
  @Field(() => String, { nullable: true }) timeZone?: string;
}

@InputType()
export class ChangePlannerInput {
  @Field(() => [PlannerModeInput], { nullable: true }) modes?: PlannerModeInput[];
  @Field(() => [PolicyValueInput], { nullable: true }) policy?: PolicyValueInput[];
  @Field(() => [PlannerWindowInput], { nullable: true }) windows?: PlannerWindowInput[];
  @Field(() => Int, { nullable: true, description: 'The generation that was read' }) generation?: number;
}
