import { Field, ID, InputType, Int, ObjectType } from '@nestjs/graphql';

@ObjectType()
class BrokenRule {
  @Field() node!: string;
  @Field() rule!: string;
  @Field() reason!: string;
}

@ObjectType()
export class DrvmRuleSet {
  @Field() drvm!: string;
  @Field(() => ID) drvmId!: string;
  @Field(() => [String]) affinity!: string[];
  @Field(() => [String]) antiAffinity!: string[];
  @Field(() => [String]) require!: string[];
  @Field(() => [String]) forbid!: string[];
  @Field(() => [String]) tolerate!: string[];
  @Field(() => [BrokenRule], {
    description: 'What its slices break where they are; a balance mends what it can',
  })
  broken!: BrokenRule[];
  @Field(() => Int) generation!: number;
}

@InputType({ description: 'Each list that is given replaces the one before' })
export class DrvmRulesInput {
  @Field(() => [String], { nullable: true }) affinity?: string[];
  @Field(() => [String], { nullable: true }) antiAffinity?: string[];
  @Field(() => [String], { nullable: true }) require?: string[];
  @Field(() => [String], { nullable: true }) forbid?: string[];
  @Field(() => [String], { nullable: true }) tolerate?: string[];
}
