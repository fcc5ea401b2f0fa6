import { Field, Float, ID, InputType, Int, ObjectType } from '@nestjs/graphql';

@ObjectType()
export class PlanStepWhy {
  @Field({ description: 'A word of a closed vocabulary' }) code!: string;
}

@ObjectType()
export class PlanStep {
  @Field() action!: string;
  @Field() node!: string;
  @Field(() => Float) cpu!: number;
  @Field(() => Int) memoryMiB!: number;
  @Field(() => Int) diskGiB!: number;
  @Field() reason!: string;
  @Field(() => PlanStepWhy, { nullable: true, description: 'The reason, for programs' }) why?: PlanStepWhy;
}

@ObjectType()
export class PlanRejection {
  @Field() what!: string;
  @Field() reason!: string;
  @Field(() => String, { nullable: true }) rule?: string;
  @Field(() => String, { nullable: true, description: 'not-now or never' }) when?: string;
  @Field(() => String, { nullable: true, description: 'What somebody could change' }) advice?: string;
}

@ObjectType()
export class Plan {
  @Field(() => ID) id!: string;
  @Field() kind!: string;
  @Field(() => [PlanStep]) steps!: PlanStep[];
  @Field(() => [PlanRejection]) rejected!: PlanRejection[];
}

@InputType()
export class CeilingInput {
  @Field(() => Float, { nullable: true }) cpu?: number;
  @Field(() => Int, { nullable: true }) memoryMiB?: number;
  @Field(() => Int, { nullable: true }) diskGiB?: number;
  @Field(() => Int, { nullable: true }) networkMbps?: number;
}

@InputType()
export class DeviceNeedInput {
  @Field() type!: string;
  @Field(() => Int, { nullable: true, defaultValue: 1 }) count!: number;
  @Field(() => [String], { nullable: true, defaultValue: [] }) traits!: string[];
}

@InputType({ description: 'It says either when it ends or for how long it is' })
export class LeaseInput {
  @Field(() => String, { nullable: true }) startsAt?: string;
  @Field(() => String, { nullable: true }) endsAt?: string;
  @Field(() => Int, { nullable: true }) forSeconds?: number;
  @Field(() => Int, { nullable: true, description: 'Files are kept so long after the end' })
  keepSeconds?: number;
  @Field(() => String, { nullable: true, description: 'stop, shrink or notify' }) idleAction?: string;
  @Field(() => Int, { nullable: true }) idleAfterSeconds?: number;
}

@InputType()
export class CreateDrvmInput {
  @Field() name!: string;
  @Field(() => String, { nullable: true }) tenant?: string;
  @Field(() => String, { nullable: true, defaultValue: 'mol' }) dvos!: string;
  @Field(() => Float) cpu!: number;
  @Field(() => Int) memoryMiB!: number;
  @Field(() => Int, { nullable: true }) diskGiB?: number;
  @Field(() => Int, { nullable: true }) networkMbps?: number;
  @Field(() => Int, { nullable: true }) nodeCount?: number;
  @Field(() => [String], { nullable: true }) nodeNames?: string[];
  @Field(() => Int, { nullable: true, description: 'On so many nodes it keeps its home' }) replicas?: number;
  @Field(() => Boolean, { nullable: true, defaultValue: false }) exclusive!: boolean;
  @Field(() => String, { nullable: true }) policy?: string;
  @Field(() => CeilingInput, { nullable: true, description: 'Up to which it may borrow' })
  ceiling?: CeilingInput;
  @Field(() => [String], { nullable: true }) require?: string[];
  @Field(() => [String], { nullable: true }) forbid?: string[];
  @Field(() => [String], { nullable: true }) tolerate?: string[];
  @Field(() => String, { nullable: true, description: 'node, rack or site' }) spreadOver?: string;
  @Field(() => [ID], { nullable: true }) affinity?: string[];
  @Field(() => [ID], { nullable: true }) antiAffinity?: string[];
  @Field(() => [DeviceNeedInput], { nullable: true }) devices?: DeviceNeedInput[];
  @Field(() => ID, { nullable: true, description: 'One of those that allocationCandidates listed' })
  candidate?: string;
  @Field(() => String, {
    nullable: true,
    description: 'refuse or wait; createDrvm does not wait, queueDrvm does',
  })
  whenFull?: string;
  @Field(() => LeaseInput, { nullable: true }) lease?: LeaseInput;
}
