import { Field, ID, InputType, ObjectType } from '@nestjs/graphql';
import { connectionOf } from '../../platform/graphql/connections.js';

@ObjectType()
export class User {
  @Field(() => ID) id!: string;
  @Field() name!: string;
  @Field(() => String, { nullable: true }) tenant!: string | null;
  @Field() role!: string;
  @Field() createdAt!: string;
  @Field(() => String, {
    nullable: true,
    description: 'Only in the answer to its creation, when it was made by the system',
  })
  password?: string;
}

@InputType()
export class CreateUserInput {
  @Field() name!: string;
  @Field(() => String, { nullable: true }) tenant?: string;
  @Field() role!: string;
  @Field(() => String, { nullable: true }) password?: string;
}

export const UserConnection = connectionOf(User);
