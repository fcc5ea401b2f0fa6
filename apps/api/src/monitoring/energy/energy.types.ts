import { Field, Float, Int, ObjectType } from '@nestjs/graphql';
import { PlanStepWhy } from '../../drvms/placement/placement.types.js';

@ObjectType()
export class EnergySpan {
  @Field() from!: string;
  @Field() to!: string;
  @Field(() => Float) kWh!: number;
  @Field(() => Float, { description: 'Had no node been switched off' }) allOnKWh!: number;
  @Field(() => Float) savedKWh!: number;
  @Field(() => Float, { description: 'Share that was measured, 0 to 1' }) measured!: number;
}

@ObjectType()
export class EnergyNow {
  @Field(() => Float) watts!: number;
  @Field(() => Int) nodesOn!: number;
  @Field(() => Int) nodesOff!: number;
}

@ObjectType()
export class NodeEnergy {
  @Field() node!: string;
  @Field() state!: string;
  @Field(() => Float) watts!: number;
  @Field() source!: string;
  @Field(() => Float) todayKWh!: number;
  @Field(() => Float) monthKWh!: number;
  @Field(() => Float) savedKWh!: number;
}

@ObjectType()
export class DrvmEnergy {
  @Field() drvm!: string;
  @Field() tenant!: string;
  @Field(() => Float) todayKWh!: number;
  @Field(() => Float) monthKWh!: number;
}

@ObjectType()
export class TenantEnergy {
  @Field() tenant!: string;
  @Field(() => Float) todayKWh!: number;
  @Field(() => Float) monthKWh!: number;
}

@ObjectType()
export class ExpectedDemand {
  @Field() at!: string;
  @Field(() => Float) cpu!: number;
  @Field() basis!: string;
}

@ObjectType({ description: 'What is drawn, for whom, and what was saved; a department sees its own part' })
export class EnergyReport {
  @Field(() => EnergyNow) now!: EnergyNow;
  @Field(() => EnergySpan) today!: EnergySpan;
  @Field(() => EnergySpan) month!: EnergySpan;
  @Field(() => [NodeEnergy]) nodes!: NodeEnergy[];
  @Field(() => [DrvmEnergy]) drvms!: DrvmEnergy[];
  @Field(() => [TenantEnergy]) tenants!: TenantEnergy[];
  @Field(() => Float) unallocatedKWh!: number;
  @Field() formula!: string;
  @Field(() => Float, { description: 'Of the mains here, as it was set; 0: not told' })
  gramsCO2PerKWh!: number;
  @Field(() => [ExpectedDemand]) forecast!: ExpectedDemand[];
}

@ObjectType()
export class EnergyRecommendation {
  @Field() node!: string;
  @Field(() => Float) savedWatts!: number;
  @Field(() => Int) moves!: number;
  @Field() reason!: string;
  @Field(() => PlanStepWhy, { nullable: true, description: 'The reason, for programs' }) why?: PlanStepWhy;
}

@ObjectType()
export class EnergyRejection {
  @Field() what!: string;
  @Field(() => String, { nullable: true }) rule?: string;
  @Field() reason!: string;
}

@ObjectType()
export class EnergyRecommendations {
  @Field(() => [EnergyRecommendation]) recommendations!: EnergyRecommendation[];
  @Field(() => [EnergyRejection]) rejected!: EnergyRejection[];
  @Field() summary!: string;
}
