import { Field, Float, ID, InputType, Int, ObjectType } from '@nestjs/graphql';
import { LeaseInput } from '../placement/placement.types.js';

@ObjectType({ description: 'What the DRVMs of a course have in common' })
export class Template {
  @Field(() => ID) id!: string;
  @Field() name!: string;
  @Field(() => String, { nullable: true, description: 'Null: for all departments' }) tenant!: string | null;
  @Field() description!: string;
  @Field({ description: 'JSON, as REST takes it' }) body!: string;
  @Field() createdBy!: string;
  @Field() createdAt!: string;
  @Field(() => Int) generation!: number;
}

@ObjectType()
export class ImportRow {
  @Field(() => Int) row!: number;
  @Field() name!: string;
  @Field({ description: 'created, waiting, fits or refused' }) outcome!: string;
  @Field(() => [String]) nodes!: string[];
  @Field(() => ID, { nullable: true }) operation!: string | null;
  @Field(() => String, { nullable: true }) error!: string | null;
}

@InputType()
export class ImportRowInput {
  @Field() name!: string;
  @Field(() => String, { nullable: true }) tenant?: string;
  @Field(() => Float, { nullable: true }) cpu?: number;
  @Field(() => Int, { nullable: true }) memoryMiB?: number;
  @Field(() => Int, { nullable: true }) diskGiB?: number;
  @Field(() => Int, { nullable: true }) networkMbps?: number;
  @Field(() => LeaseInput, { nullable: true }) lease?: LeaseInput;
}
