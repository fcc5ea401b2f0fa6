import { Field, ID, ObjectType } from '@nestjs/graphql';

@ObjectType()
export class FailureEvidence {
  @Field() at!: string;
  @Field() by!: string;
  @Field() says!: string;
}

@ObjectType({ description: 'What is known of a node that fell silent, and what was done about it' })
export class NodeFailure {
  @Field() node!: string;
  @Field() phase!: string;
  @Field() since!: string;
  @Field(() => String, { nullable: true }) deadline!: string | null;
  @Field() reason!: string;
  @Field(() => [FailureEvidence]) evidence!: FailureEvidence[];
  @Field(() => [String]) returns!: string[];
  @Field(() => String, { nullable: true }) heldUntil!: string | null;
  @Field(() => ID, { nullable: true }) operation!: string | null;
}
