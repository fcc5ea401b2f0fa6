import { type Page, ScheduleView } from '@drvs/contracts';
import { Delete, Get, Param, Patch, Post } from '@nestjs/common';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { IfMatch } from '../../platform/http/etag.js';
import { PageQuery } from '../../platform/http/paging.js';
import { ParsedBody, ParsedQuery } from '../../platform/http/zod.pipe.js';
import { Endpoint, pageResponse, RestController } from '../../platform/openapi/endpoint.js';
import { NewSchedule, ScheduleChange, SchedulesService } from './schedules.service.js';

@RestController('api/v1/schedules', 'schedules')
export class SchedulesController {
  constructor(private readonly schedules: SchedulesService) {}

  @Get()
  @Endpoint({ summary: 'List schedules with their next run times', response: pageResponse(ScheduleView) })
  list(@CurrentActor() actor: Actor, @ParsedQuery(PageQuery) page: PageQuery): Promise<Page<ScheduleView>> {
    return this.schedules.list(actor, page);
  }

  @Post()
  @Endpoint({
    summary: 'Create a schedule that makes and applies a plan at the times of a cron expression',
    response: ScheduleView,
    status: 201,
    idempotent: true,
    problems: ['AlreadyExists'],
  })
  create(@CurrentActor() actor: Actor, @ParsedBody(NewSchedule) input: NewSchedule): Promise<ScheduleView> {
    return this.schedules.create(actor, input);
  }

  @Get(':schedule')
  @Endpoint({ summary: 'Show a schedule, by name or id', response: ScheduleView })
  show(@CurrentActor() actor: Actor, @Param('schedule') reference: string): Promise<ScheduleView> {
    return this.schedules.show(actor, reference);
  }

  @Patch(':schedule')
  @Endpoint({ summary: 'Change or pause a schedule', response: ScheduleView, idempotent: true })
  change(
    @CurrentActor() actor: Actor,
    @Param('schedule') reference: string,
    @ParsedBody(ScheduleChange) change: ScheduleChange,
    @IfMatch() generation: number | null,
  ): Promise<ScheduleView> {
    return this.schedules.change(actor, reference, change, generation);
  }

  @Delete(':schedule')
  @Endpoint({ summary: 'Delete a schedule', status: 204, idempotent: true })
  remove(
    @CurrentActor() actor: Actor,
    @Param('schedule') reference: string,
    @IfMatch() generation: number | null,
  ): Promise<void> {
    return this.schedules.remove(actor, reference, generation);
  }

  @Post(':schedule/run')
  @Endpoint({
    summary: 'Run a schedule now, in addition to its regular times',
    response: ScheduleView,
    idempotent: true,
  })
  run(@CurrentActor() actor: Actor, @Param('schedule') reference: string): Promise<ScheduleView> {
    return this.schedules.run(actor, reference);
  }
}
