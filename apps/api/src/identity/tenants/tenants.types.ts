import { Field, Float, ID, InputType, Int, ObjectType } from '@nestjs/graphql';
import { Amounts } from '../../platform/graphql/common.types.js';
import { connectionOf } from '../../platform/graphql/connections.js';

@ObjectType()
export class Quota {
  @Field(() => Float, { nullable: true }) cpu?: number;
  @Field(() => Int, { nullable: true }) memoryMiB?: number;
  @Field(() => Int, { nullable: true }) diskGiB?: number;
  @Field(() => Int, { nullable: true }) networkMbps?: number;
}

@ObjectType({ description: "A tenant's largest part of any one class of what the cluster has" })
export class DominantShare {
  @Field(() => Float) share!: number;
  @Field(() => String, { nullable: true }) class!: string | null;
}

@ObjectType()
export class DeviceLimit {
  @Field() type!: string;
  @Field(() => Int) used!: number;
  @Field(() => Int, { nullable: true, description: 'Null: no limit' }) quota!: number | null;
}

@ObjectType()
export class Tenant {
  @Field(() => ID) id!: string;
  @Field() name!: string;
  @Field(() => Quota) quota!: Quota;
  @Field(() => Amounts) used!: Amounts;
  @Field(() => Float, { description: 'Of what all want, weight 2 is due twice what weight 1 is' })
  weight!: number;
  @Field(() => DominantShare) dominantShare!: DominantShare;
}

@InputType()
export class DeviceLimitInput {
  @Field() type!: string;
  @Field(() => Int, { nullable: true, description: 'Null: no limit' }) quota?: number;
}

@InputType()
export class QuotaInput {
  @Field(() => Float, { nullable: true }) cpu?: number;
  @Field(() => Int, { nullable: true }) memoryMiB?: number;
  @Field(() => Int, { nullable: true }) diskGiB?: number;
  @Field(() => Int, { nullable: true }) networkMbps?: number;
}

export const TenantConnection = connectionOf(Tenant);
