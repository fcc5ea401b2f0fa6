import { Field, ID, Int, ObjectType } from '@nestjs/graphql';
import { connectionOf } from '../../platform/graphql/connections.js';

@ObjectType({ description: 'When a plan is made and carried out by itself' })
export class Schedule {
  @Field(() => ID) id!: string;
  @Field() name!: string;
  @Field() cron!: string;
  @Field() timeZone!: string;
  @Field({ description: 'The kind of plan' }) kind!: string;
  @Field(() => String, { nullable: true }) node!: string | null;
  @Field(() => String, { nullable: true, description: 'Of a restore' }) mode!: string | null;
  @Field() enabled!: boolean;
  @Field({ description: 'skip or run-once' }) missed!: string;
  @Field(() => [String]) nextRuns!: string[];
  @Field(() => String, { nullable: true }) lastRunAt!: string | null;
  @Field(() => String, { nullable: true }) lastOutcome!: string | null;
  @Field() lastDetail!: string;
  @Field(() => ID, { nullable: true }) lastOperation!: string | null;
  @Field() createdBy!: string;
  @Field() createdAt!: string;
  @Field(() => Int) generation!: number;
}

export const ScheduleConnection = connectionOf(Schedule);
