import type { OperationView } from '@drvs/contracts';
import { Field, Float, ID, Int, ObjectType } from '@nestjs/graphql';
import { connectionOf } from '../platform/graphql/connections.js';

@ObjectType()
export class OperationStep {
  @Field() name!: string;
  @Field() state!: string;
  @Field(() => String, { nullable: true }) startedAt!: string | null;
  @Field(() => String, { nullable: true }) endedAt!: string | null;
  @Field(() => String, { nullable: true }) error!: string | null;
}

@ObjectType()
export class OperationError {
  @Field() code!: string;
  @Field() message!: string;
  @Field(() => String, { nullable: true }) hint?: string;
}

@ObjectType({ description: 'A process that was ended by the failure of its container' })
class LostProcess {
  @Field() drvm!: string;
  @Field(() => Int) pid!: number;
  @Field() command!: string;
  @Field() node!: string;
  @Field() reason!: string;
  @Field() isRestarted!: boolean;
}

@ObjectType()
export class Operation {
  @Field(() => ID) id!: string;
  @Field() kind!: string;
  @Field() state!: string;
  @Field(() => Float) progress!: number;
  @Field() subject!: string;
  @Field(() => [OperationStep]) steps!: OperationStep[];
  @Field(() => String, { nullable: true, description: 'JSON, as REST answers it' }) result!: string | null;
  @Field(() => OperationError, { nullable: true }) error!: OperationError | null;
  @Field() requestedBy!: string;
  @Field(() => String, { nullable: true, description: 'What has not ended by then is ended and undone' })
  deadlineAt?: string | null;
  @Field(() => [String], {
    nullable: true,
    description: 'Nodes on which somebody works: it waits for continueOperation',
  })
  awaits?: string[];
  @Field(() => [LostProcess], { nullable: true }) lostProcesses?: LostProcess[];
  @Field() createdAt!: string;
  @Field(() => String, { nullable: true }) endedAt!: string | null;
}

export const OperationConnection = connectionOf(Operation);

/** What watches over the cluster, as GraphQL shows it: the views of REST by the same names. Times are ISO 8601 in UTC. */

@ObjectType()
export class OperationLogLine {
  @Field(() => ID) id!: string;
  @Field() at!: string;
  @Field(() => String, { nullable: true, description: 'Null: about the operation as a whole' })
  step!: string | null;
  @Field() level!: string;
  @Field() text!: string;
}

@ObjectType()
export class OperationLog {
  @Field(() => [OperationLogLine]) lines!: OperationLogLine[];
  @Field() nextCursor!: string;
  @Field({ description: 'Nothing comes after this' }) ended!: boolean;
}

export function operationObject({ result, ...view }: OperationView): Operation {
  return { ...view, result: result === null || result === undefined ? null : JSON.stringify(result) };
}
