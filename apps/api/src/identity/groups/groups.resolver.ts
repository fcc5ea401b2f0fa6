import { GroupView } from '@drvs/contracts';
import { Args, Mutation, Query, Resolver } from '@nestjs/graphql';
import type { Actor } from '../../platform/access/actor.js';
import { ParsedArg } from '../../platform/graphql/arguments.js';
import {
  type Connection,
  ConnectionArgs,
  connection,
  connectionOf,
  pageQuery,
} from '../../platform/graphql/connections.js';
import { Changer, Reader } from '../../platform/graphql/current-actor.js';
import { inputType, objectType } from '../../platform/graphql/derived-types.js';
import { IdArg } from '../../platform/graphql/id-argument.js';
import { GroupChange, GroupsService, NewGroup } from './groups.service.js';

const Group = objectType('Group', GroupView);
const GroupConnection = connectionOf(Group);
const NewGroupInput = inputType('NewGroupInput', NewGroup);
const GroupChangeInput = inputType('GroupChangeInput', GroupChange);

@Resolver()
export class GroupsResolver {
  constructor(private readonly groups: GroupsService) {}

  @Query(() => GroupConnection, { name: 'groups' })
  async groupList(@Reader() actor: Actor, @Args() args: ConnectionArgs): Promise<Connection<GroupView>> {
    return connection(await this.groups.list(actor, pageQuery(args)), 'id');
  }

  @Query(() => Group)
  group(@Reader() actor: Actor, @IdArg('group') group: string): Promise<GroupView> {
    return this.groups.show(actor, group);
  }

  @Mutation(() => Group)
  createGroup(
    @Changer() actor: Actor,
    @ParsedArg('input', NewGroupInput) input: NewGroup,
  ): Promise<GroupView> {
    return this.groups.create(actor, input);
  }

  @Mutation(() => Group)
  changeGroup(
    @Changer() actor: Actor,
    @IdArg('group') group: string,
    @ParsedArg('input', GroupChangeInput) input: GroupChange,
  ): Promise<GroupView> {
    return this.groups.change(actor, group, input, null);
  }

  @Mutation(() => Boolean, { description: 'Its shares are withdrawn' })
  async deleteGroup(@Changer() actor: Actor, @IdArg('group') group: string): Promise<boolean> {
    await this.groups.remove(actor, group, null);
    return true;
  }
}
