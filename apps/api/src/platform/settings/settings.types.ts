import { Field, ObjectType } from '@nestjs/graphql';

@ObjectType()
export class Setting {
  @Field() key!: string;
  @Field({ description: 'JSON, as REST answers it; secrets are not shown' }) value!: string;
  @Field() isDefault!: boolean;
  @Field() about!: string;
}
