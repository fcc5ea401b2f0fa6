import { DrvmView } from '@drvs/contracts';
import { Field, ObjectType } from '@nestjs/graphql';
import { z } from 'zod';
import { Slice } from '../../cluster/nodes/nodes.types.js';
import { Operation } from '../../operations/operations.types.js';
import { connectionOf } from '../../platform/graphql/connections.js';
import { objectType } from '../../platform/graphql/derived-types.js';

export const Drvm = objectType(
  'Drvm',
  DrvmView.omit({ nodes: true }).extend({ tenantId: z.string(), slices: z.array(Slice.schema) }),
  { protection: 'Protection' },
);
export type Drvm = InstanceType<typeof Drvm>;

@ObjectType()
export class DrvmOperation {
  @Field(() => Drvm) drvm!: Drvm;
  @Field(() => Operation) operation!: Operation;
  @Field(() => [String], { nullable: true, description: 'Why it does not get the usual kind' })
  warnings?: string[];
}

export const DrvmConnection = connectionOf(Drvm);
