import { Args, Field, Float, InputType, Int, ObjectType, Query, Resolver } from '@nestjs/graphql';
import { PlanStepWhy } from '../../drvms/placement/placement.types.js';
import type { Actor } from '../../platform/access/actor.js';
import { Amounts } from '../../platform/graphql/common.types.js';
import { Reader } from '../../platform/graphql/current-actor.js';
import { withoutNulls } from '../../platform/graphql/without-nulls.js';
import { WhatIfService } from './what-if.service.js';
import { WhatIfRequest } from './what-if-request.js';

@InputType()
class MoreNodesInput {
  @Field({ description: 'A node that is there' }) like!: string;
  @Field(() => Int, { nullable: true }) count?: number;
}

@InputType()
class MoreDrvmsInput {
  @Field({ description: 'By whose quota it would go' }) tenant!: string;
  @Field(() => Float) cpu!: number;
  @Field(() => Int) memoryMiB!: number;
  @Field(() => Int, { nullable: true }) diskGiB?: number;
  @Field(() => Int, { nullable: true }) nodes?: number;
  @Field(() => Int, { nullable: true }) count?: number;
  @Field(() => Float, { nullable: true, description: 'Of what it is given, the part that it would use' })
  use?: number;
}

@InputType()
class WhatIfInput {
  @Field(() => Float, { nullable: true, description: 'Programs want so many times the CPU that they want' })
  load?: number;
  @Field(() => [MoreNodesInput], { nullable: true }) addNodes?: MoreNodesInput[];
  @Field(() => [String], { nullable: true }) removeNodes?: string[];
  @Field(() => [MoreDrvmsInput], { nullable: true }) addDrvms?: MoreDrvmsInput[];
  @Field(() => [String], { nullable: true }) removeDrvms?: string[];
  @Field(() => String, {
    nullable: true,
    description: 'What may be done afterwards: none, balance, consolidate',
  })
  planner?: string;
}

@ObjectType()
class SupposedSlice {
  @Field() drvm!: string;
  @Field(() => Amounts) allocated!: Amounts;
  @Field(() => Amounts) used!: Amounts;
}

@ObjectType()
class SupposedNode {
  @Field() name!: string;
  @Field() state!: string;
  @Field() isNew!: boolean;
  @Field(() => Amounts) capacity!: Amounts;
  @Field(() => Amounts) allocated!: Amounts;
  @Field(() => Amounts) used!: Amounts;
  @Field(() => [SupposedSlice]) slices!: SupposedSlice[];
}

@ObjectType()
class SupposedCluster {
  @Field(() => [SupposedNode]) nodes!: SupposedNode[];
  @Field(() => Int) nodesOn!: number;
  @Field(() => Float) watts!: number;
  @Field(() => Float, { description: 'Processes waiting for a CPU' }) strain!: number;
  @Field(() => Float, { description: 'vCPUs wanted and not held' }) unmetCpu!: number;
}

@ObjectType()
class SupposedStep {
  @Field() action!: string;
  @Field(() => String, { nullable: true }) drvm!: string | null;
  @Field(() => String, { nullable: true }) node!: string | null;
  @Field(() => String, { nullable: true }) from!: string | null;
  @Field(() => String, { nullable: true }) to!: string | null;
  @Field() reason!: string;
  @Field(() => PlanStepWhy) why!: PlanStepWhy;
}

@ObjectType()
class Violation {
  @Field() what!: string;
  @Field({ description: 'would-be-lost, no-place, too-much-wanted or over-quota' }) rule!: string;
  @Field() reason!: string;
}

@ObjectType({ description: 'What makePlan takes' })
class PlanToMake {
  @Field() kind!: string;
  @Field(() => String, { nullable: true }) node!: string | null;
}

@ObjectType({ description: 'The cluster as it is, and as it would be' })
class WhatIf {
  @Field() at!: string;
  @Field(() => SupposedCluster) before!: SupposedCluster;
  @Field(() => SupposedCluster) after!: SupposedCluster;
  @Field(() => [SupposedStep]) steps!: SupposedStep[];
  @Field(() => [Violation], { description: 'What would not be possible, or would be lost' })
  violations!: Violation[];
  @Field(() => [PlanToMake], { description: 'What brings the cluster there, as far as it can be brought' })
  plans!: PlanToMake[];
}

/** The cluster as it would be. */
@Resolver(() => WhatIf)
export class WhatIfResolver {
  constructor(private readonly service: WhatIfService) {}

  @Query(() => WhatIf, { description: 'Nothing is changed' })
  whatIf(
    @Reader() actor: Actor,
    @Args('input') { addNodes, addDrvms, ...input }: WhatIfInput,
  ): Promise<WhatIf> {
    const request = {
      ...withoutNulls(input),
      addNodes: addNodes?.map(withoutNulls),
      addDrvms: addDrvms?.map(withoutNulls),
    };
    return this.service.ask(actor, WhatIfRequest.parse(request));
  }
}
