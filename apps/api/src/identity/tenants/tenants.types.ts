import { TenantView } from '@drvs/contracts';
import { Field, InputType, Int, ObjectType } from '@nestjs/graphql';
import { connectionOf } from '../../platform/graphql/connections.js';
import { INTEGER_AMOUNTS, inputType, objectType } from '../../platform/graphql/derived-types.js';

export const Tenant = objectType('Tenant', TenantView.omit({ devices: true }), {
  ...INTEGER_AMOUNTS,
  quota: 'Quota',
  dominantShare: 'DominantShare',
});
export type Tenant = InstanceType<typeof Tenant>;

export const QuotaInput = inputType('QuotaInput', TenantView.shape.quota, INTEGER_AMOUNTS);
export type QuotaInput = InstanceType<typeof QuotaInput>;

@ObjectType()
export class DeviceLimit {
  @Field() type!: string;
  @Field(() => Int) used!: number;
  @Field(() => Int, { nullable: true, description: 'Null: no limit' }) quota!: number | null;
}

@InputType()
export class DeviceLimitInput {
  @Field() type!: string;
  @Field(() => Int, { nullable: true, description: 'Null: no limit' }) quota?: number;
}

export const TenantConnection = connectionOf(Tenant);
