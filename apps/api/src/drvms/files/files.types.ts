import { Field, Float, Int, ObjectType } from '@nestjs/graphql';

@ObjectType()
export class FileStat {
  @Field() path!: string;
  @Field() kind!: string;
  @Field(() => Float) size!: number;
  @Field(() => Int) mode!: number;
  @Field() modifiedAt!: string;
}
