import { Field, Float, ID, InputType, Int, ObjectType } from '@nestjs/graphql';

@ObjectType()
export class AlertRule {
  @Field(() => ID) id!: string;
  @Field() name!: string;
  @Field(() => String, { nullable: true }) tenant!: string | null;
  @Field() metric!: string;
  @Field() comparison!: string;
  @Field(() => Float) threshold!: number;
  @Field(() => Float, { description: 'It ends past this' }) clearThreshold!: number;
  @Field(() => Int) forSeconds!: number;
  @Field() severity!: string;
  @Field(() => String, { nullable: true }) subject!: string | null;
  @Field(() => [String]) mailTo!: string[];
  @Field(() => [ID]) webhooks!: string[];
  @Field() enabled!: boolean;
  @Field() isDefault!: boolean;
  @Field() createdBy!: string;
  @Field() createdAt!: string;
}

@ObjectType()
export class Alert {
  @Field(() => ID) id!: string;
  @Field() rule!: string;
  @Field() metric!: string;
  @Field() severity!: string;
  @Field(() => String, { nullable: true }) tenant!: string | null;
  @Field() subject!: string;
  @Field() state!: string;
  @Field(() => Float, { nullable: true }) value!: number | null;
  @Field(() => Float) threshold!: number;
  @Field() since!: string;
  @Field(() => String, { nullable: true }) firedAt!: string | null;
  @Field(() => String, { nullable: true }) resolvedAt!: string | null;
  @Field(() => String, { nullable: true }) silencedUntil!: string | null;
}

@InputType()
export class NewAlertRuleInput {
  @Field() name!: string;
  @Field() metric!: string;
  @Field(() => String, { nullable: true }) tenant?: string;
  @Field(() => String, { nullable: true }) comparison?: string;
  @Field(() => Float) threshold!: number;
  @Field(() => Float, { nullable: true }) clearThreshold?: number;
  @Field(() => Int, { nullable: true }) forSeconds?: number;
  @Field(() => String, { nullable: true }) severity?: string;
  @Field(() => String, { nullable: true }) subject?: string;
  @Field(() => [String], { nullable: true }) mailTo?: string[];
  @Field(() => [ID], { nullable: true }) webhooks?: string[];
}

@InputType()
export class AlertRuleChangeInput {
  @Field(() => Float, { nullable: true }) threshold?: number;
  @Field(() => Float, { nullable: true }) clearThreshold?: number;
  @Field(() => Int, { nullable: true }) forSeconds?: number;
  @Field(() => String, { nullable: true }) severity?: string;
  @Field(() => [String], { nullable: true }) mailTo?: string[];
  @Field(() => [ID], { nullable: true }) webhooks?: string[];
  @Field(() => Boolean, { nullable: true }) enabled?: boolean;
}
