import { GroupView } from '@drvs/contracts';
import { Args, Mutation, Query, Resolver } from '@nestjs/graphql';
import type { Actor } from '../../platform/access/actor.js';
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
import { withoutNulls } from '../../platform/graphql/without-nulls.js';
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
    @Args('input', { type: () => NewGroupInput }) input: object,
  ): Promise<GroupView> {
    return this.groups.create(actor, NewGroup.parse(withoutNulls(input)));
  }

  @Mutation(() => Group)
  changeGroup(
    @Changer() actor: Actor,
    @IdArg('group') group: string,
    @Args('input', { type: () => GroupChangeInput }) input: object,
  ): Promise<GroupView> {
    return this.groups.change(actor, group, GroupChange.parse(withoutNulls(input)), null);
  }

  @Mutation(() => Boolean, { description: 'Its shares are withdrawn' })
  async deleteGroup(@Changer() actor: Actor, @IdArg('group') group: string): Promise<boolean> {
    await this.groups.remove(actor, group, null);
    return true;
  }
}
