import { Args, Field, InputType, Mutation, Query, Resolver } from '@nestjs/graphql';
import type { Actor } from '../../platform/access/actor.js';
import {
  byName,
  type Connection,
  ConnectionArgs,
  connection,
  itself,
  pageQuery,
} from '../../platform/graphql/connections.js';
import { Changer, Reader } from '../../platform/graphql/current-actor.js';
import { withoutNulls } from '../../platform/graphql/without-nulls.js';
import { NewUser, UserChange, UsersService } from './users.service.js';
import { CreateUserInput, User, UserConnection } from './users.types.js';

@InputType({ description: 'What is left out stays as it is' })
class UserChangeInput {
  @Field(() => String, { nullable: true }) role?: string;
  @Field(() => String, { nullable: true }) tenant?: string;
  @Field(() => String, { nullable: true }) password?: string;
  @Field(() => String, { nullable: true, description: 'To set your own password' }) currentPassword?: string;
  @Field(() => String, { nullable: true, description: 'Replaces a forgotten currentPassword' })
  recoveryCode?: string;
  @Field(() => Boolean, { nullable: true, description: 'Do not revoke tokens for a new password' })
  keepTokens?: boolean;
}

@Resolver()
export class UsersResolver {
  constructor(private readonly users: UsersService) {}

  @Query(() => UserConnection, { name: 'users' })
  async userList(@Reader() actor: Actor, @Args() args: ConnectionArgs): Promise<Connection<User>> {
    return connection(await this.users.list(actor, pageQuery(args)), byName, itself);
  }

  @Mutation(() => User)
  createUser(@Changer() actor: Actor, @Args('input') input: CreateUserInput): Promise<User> {
    return this.users.create(actor, NewUser.parse(withoutNulls(input)));
  }

  @Mutation(() => User, {
    description: 'A new password, role or department ends the sessions and tokens of the user',
  })
  changeUser(
    @Changer() actor: Actor,
    @Args('name') name: string,
    @Args('input') input: UserChangeInput,
  ): Promise<User> {
    return this.users.change(actor, name, UserChange.parse(withoutNulls(input)), null);
  }

  @Mutation(() => String, { description: 'With sessions and tokens; answers the name of who is gone' })
  async removeUser(@Changer() actor: Actor, @Args('name') name: string): Promise<string> {
    await this.users.remove(actor, name, null);
    return name;
  }
}
