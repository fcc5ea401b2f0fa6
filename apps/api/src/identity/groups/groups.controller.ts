import { GroupView, type Page } from '@drvs/contracts';
import { Delete, Get, Param, Patch, Post } from '@nestjs/common';
import type { z } from 'zod';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { IfMatch } from '../../platform/http/etag.js';
import { ParsedBody, ParsedQuery } from '../../platform/http/zod.pipe.js';
import { Endpoint, pageResponse, RestController } from '../../platform/openapi/endpoint.js';
import { GroupChange, GroupQuery, GroupsService, NewGroup } from './groups.service.js';

@RestController('api/v1/groups', 'groups')
export class GroupsController {
  constructor(private readonly groups: GroupsService) {}

  @Get()
  @Endpoint({ summary: 'List groups', response: pageResponse(GroupView) })
  list(
    @CurrentActor() actor: Actor,
    @ParsedQuery(GroupQuery) query: z.infer<typeof GroupQuery>,
  ): Promise<Page<GroupView>> {
    return this.groups.list(actor, query);
  }

  @Post()
  @Endpoint({
    summary: 'Create a group of people within a tenant',
    status: 201,
    response: GroupView,
    problems: ['AlreadyExists'],
    idempotent: true,
  })
  create(@CurrentActor() actor: Actor, @ParsedBody(NewGroup) input: NewGroup): Promise<GroupView> {
    return this.groups.create(actor, input);
  }

  @Get(':group')
  @Endpoint({ summary: 'Show a group, by id, name or tenant~name', response: GroupView })
  show(@CurrentActor() actor: Actor, @Param('group') reference: string): Promise<GroupView> {
    return this.groups.show(actor, reference);
  }

  @Patch(':group')
  @Endpoint({ summary: 'Add people to a group, or remove them', response: GroupView, idempotent: true })
  change(
    @CurrentActor() actor: Actor,
    @Param('group') reference: string,
    @ParsedBody(GroupChange) change: GroupChange,
    @IfMatch() generation: number | null,
  ): Promise<GroupView> {
    return this.groups.change(actor, reference, change, generation);
  }

  @Delete(':group')
  @Endpoint({ summary: 'Delete a group and withdraw its shares', status: 204, idempotent: true })
  remove(
    @CurrentActor() actor: Actor,
    @Param('group') reference: string,
    @IfMatch() generation: number | null,
  ): Promise<void> {
    return this.groups.remove(actor, reference, generation);
  }
}
