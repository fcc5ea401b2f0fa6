import type { EventView } from '@drvs/contracts';
import { Field, ID, ObjectType } from '@nestjs/graphql';
import { connectionOf } from '../../platform/graphql/connections.js';

@ObjectType()
export class Event {
  @Field(() => ID) id!: string;
  @Field() at!: string;
  @Field() kind!: string;
  @Field(() => String, { nullable: true }) tenant!: string | null;
  @Field(() => String, { nullable: true }) drvm!: string | null;
  @Field(() => String, { nullable: true }) node!: string | null;
  @Field() text!: string;
  @Field({ description: 'The names and figures of the text, by kind of event: JSON' }) data!: string;
}

export const EventConnection = connectionOf(Event);

export function inGraph(event: EventView): Event {
  return { ...event, data: JSON.stringify(event.data) };
}
