import { Field, Float, Int, ObjectType } from '@nestjs/graphql';

@ObjectType({ description: 'How a node is switched, in which state its power is, and what it draws' })
export class NodePower {
  @Field() node!: string;
  @Field() state!: string;
  @Field() since!: string;
  @Field(() => String, { nullable: true }) deadline!: string | null;
  @Field(() => Int) attempts!: number;
  @Field(() => Int) failures!: number;
  @Field() reason!: string;
  @Field() driver!: string;
  @Field({ description: 'JSON, without secrets' }) settings!: string;
  @Field() hasSecret!: boolean;
  @Field() automatic!: boolean;
  @Field(() => Float) watts!: number;
  @Field({ description: 'driver, rapl, command or model' }) source!: string;
  @Field(() => Float) idleWatts!: number;
  @Field(() => Float) fullWatts!: number;
  @Field(() => Int) generation!: number;
}

@ObjectType()
export class PowerReading {
  @Field() node!: string;
  @Field() driver!: string;
  @Field() power!: string;
  @Field(() => Float, { nullable: true }) watts!: number | null;
  @Field() detail!: string;
  @Field(() => Int) milliseconds!: number;
}
