import { Field, ID, Int, ObjectType } from '@nestjs/graphql';
import { Slice } from '../../cluster/nodes/nodes.types.js';
import { Operation } from '../../operations/operations.types.js';
import { connectionOf } from '../../platform/graphql/connections.js';

@ObjectType({ description: 'Whether a DRVM survives the loss of any one of its nodes now' })
class Protection {
  @Field() isProtected!: boolean;
  @Field(() => String, {
    nullable: true,
    description: 'not-replicated, too-few-nodes, no-primary, no-replica or no-quorum',
  })
  reason!: string | null;
  @Field() detail!: string;
}

@ObjectType()
export class Drvm {
  @Field(() => ID) id!: string;
  @Field() name!: string;
  @Field() tenant!: string;
  @Field(() => ID) tenantId!: string;
  @Field() dvos!: string;
  @Field() state!: string;
  @Field({ description: 'Why it is not as wanted' }) detail!: string;
  @Field() createdAt!: string;
  @Field(() => Int) generation!: number;
  @Field(() => Int, { description: 'On so many nodes it keeps its home' }) replicas!: number;
  @Field(() => Protection, { nullable: true }) protection?: Protection;
  @Field(() => [Slice]) slices!: Slice[];
}

@ObjectType()
export class DrvmOperation {
  @Field(() => Drvm) drvm!: Drvm;
  @Field(() => Operation) operation!: Operation;
}

export const DrvmConnection = connectionOf(Drvm);
