import { Field, Float, Int, ObjectType } from '@nestjs/graphql';

/**
 * The objects of GraphQL: the views of REST by the same names, with their relations as fields. Times are ISO 8601 in
 * UTC, `cpu` is in vCPUs.
 */

@ObjectType()
export class Amounts {
  @Field(() => Float) cpu!: number;
  @Field(() => Int) memoryMiB!: number;
  @Field(() => Int) diskGiB!: number;
  @Field(() => Int) networkMbps!: number;
}

@ObjectType()
export class Label {
  @Field() key!: string;
  @Field() value!: string;
}
