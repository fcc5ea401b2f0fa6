import { Field, ID, Int, ObjectType } from '@nestjs/graphql';

@ObjectType()
export class Lease {
  @Field() drvm!: string;
  @Field(() => ID) drvmId!: string;
  @Field() tenant!: string;
  @Field() state!: string;
  @Field() startsAt!: string;
  @Field() endsAt!: string;
  @Field(() => String, { nullable: true }) filesUntil!: string | null;
  @Field(() => Int) keepSeconds!: number;
  @Field(() => String, { nullable: true }) idleAction!: string | null;
  @Field(() => Int, { nullable: true }) idleAfterSeconds!: number | null;
  @Field(() => String, { nullable: true }) idleSince!: string | null;
  @Field(() => Int) extensions!: number;
  @Field(() => Int) generation!: number;
}
