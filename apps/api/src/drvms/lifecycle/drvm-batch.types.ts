import { Field, ID, InputType, ObjectType, OmitType } from '@nestjs/graphql';
import { CreateDrvmInput } from '../placement/placement.types.js';

@InputType({ description: 'A DRVM among several that are made together' })
export class BatchDrvmInput extends OmitType(CreateDrvmInput, [
  'tenant',
  'affinity',
  'antiAffinity',
  'devices',
  'candidate',
  'lease',
] as const) {}

@ObjectType()
export class CreatedDrvm {
  @Field(() => ID) operationId!: string;
  @Field(() => ID) drvmId!: string;
  @Field() name!: string;
}
