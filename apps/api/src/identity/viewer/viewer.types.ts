import { Field, ID, ObjectType } from '@nestjs/graphql';

@ObjectType()
export class Viewer {
  @Field(() => ID) id!: string;
  @Field() name!: string;
  @Field() role!: string;
  @Field(() => String, { nullable: true }) tenant!: string | null;
  @Field(() => String, {
    nullable: true,
    description: 'Until then one sees what others see, and changes nothing; null when one is oneself',
  })
  viewUntil!: string | null;
  @Field(() => String, { nullable: true, description: 'The person who sees so; null for a department' })
  viewed!: string | null;
  @Field(() => String, { nullable: true }) csrfToken?: string;
}
