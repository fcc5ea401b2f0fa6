import { Field, Float, ID, InputType, Int, ObjectType } from '@nestjs/graphql';

@ObjectType({ description: 'Where events are sent to' })
export class Webhook {
  @Field(() => ID) id!: string;
  @Field(() => String, { nullable: true, description: 'Null: the events of the whole cluster' })
  tenant!: string | null;
  @Field() url!: string;
  @Field(() => [String]) events!: string[];
  @Field() description!: string;
  @Field() enabled!: boolean;
  @Field() state!: string;
  @Field(() => Int) pending!: number;
  @Field(() => Int, { description: 'Given up and not delivered' }) dead!: number;
  @Field(() => Int) failures!: number;
  @Field(() => String, { nullable: true }) lastSuccessAt!: string | null;
  @Field(() => String, { nullable: true }) lastError!: string | null;
  @Field() createdBy!: string;
  @Field() createdAt!: string;
}

@ObjectType({ description: 'The secret is shown this once' })
export class NewWebhookObject extends Webhook {
  @Field() secret!: string;
}

@ObjectType()
export class WebhookDelivery {
  @Field(() => ID) id!: string;
  @Field(() => ID) webhook!: string;
  @Field(() => ID) event!: string;
  @Field() kind!: string;
  @Field() state!: string;
  @Field(() => Int) attempts!: number;
  @Field(() => Int, { nullable: true }) status!: number | null;
  @Field(() => String, { nullable: true }) error!: string | null;
  @Field() createdAt!: string;
  @Field(() => String, { nullable: true }) endedAt!: string | null;
}

@ObjectType()
export class WebhookTest {
  @Field() delivered!: boolean;
  @Field(() => Int, { nullable: true }) status!: number | null;
  @Field(() => String, { nullable: true }) error!: string | null;
  @Field(() => Float) milliseconds!: number;
}

@InputType()
export class NewWebhookInput {
  @Field() url!: string;
  @Field(() => [String], { nullable: true }) events?: string[];
  @Field(() => String, { nullable: true }) description?: string;
  @Field(() => String, { nullable: true }) tenant?: string;
  @Field(() => String, { nullable: true }) secret?: string;
}

@InputType()
export class WebhookChangeInput {
  @Field(() => String, { nullable: true }) url?: string;
  @Field(() => [String], { nullable: true }) events?: string[];
  @Field(() => String, { nullable: true }) description?: string;
  @Field(() => Boolean, { nullable: true }) enabled?: boolean;
}
