import {
  AddService,
  Crontab,
  JobOutput,
  type Page,
  ServiceAction,
  ServiceRow,
  SetCrontab,
} from '@drvs/contracts';
import { Get, Param, Post, Put } from '@nestjs/common';
import { z } from 'zod';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { ParsedBody } from '../../platform/http/zod.pipe.js';
import { Endpoint, pageResponse, RestController } from '../../platform/openapi/endpoint.js';
import { ServicesService } from './services.service.js';

const Control = z.object({ action: ServiceAction });

@RestController('api/v1/drvms/:drvm', 'processes')
export class ServicesController {
  constructor(private readonly services: ServicesService) {}

  @Get('services')
  @Endpoint({
    summary: 'List the services of a linux DRVM',
    response: pageResponse(ServiceRow),
    problems: ['StateConflict', 'ContainerUnreachable'],
  })
  async list(@CurrentActor() actor: Actor, @Param('drvm') drvm: string): Promise<Page<ServiceRow>> {
    return { items: await this.services.list(actor, drvm), nextCursor: null };
  }

  @Post('services')
  @Endpoint({
    summary: 'Add a service: a command that the job queue keeps running',
    status: 201,
    response: ServiceRow,
    problems: ['AlreadyExists', 'StateConflict', 'InsufficientResources', 'ContainerUnreachable'],
    idempotent: true,
  })
  add(
    @CurrentActor() actor: Actor,
    @Param('drvm') drvm: string,
    @ParsedBody(AddService) service: AddService,
  ): Promise<ServiceRow> {
    return this.services.add(actor, drvm, service);
  }

  @Get('services/:service')
  @Endpoint({
    summary: 'Show a service',
    response: ServiceRow,
    problems: ['StateConflict', 'ContainerUnreachable'],
  })
  show(
    @CurrentActor() actor: Actor,
    @Param('drvm') drvm: string,
    @Param('service') service: string,
  ): Promise<ServiceRow> {
    return this.services.show(actor, drvm, service);
  }

  @Get('services/:service/logs')
  @Endpoint({
    summary: "Show the end of the output of a service's latest runs",
    response: JobOutput,
    problems: ['StateConflict', 'ContainerUnreachable'],
  })
  logs(
    @CurrentActor() actor: Actor,
    @Param('drvm') drvm: string,
    @Param('service') service: string,
  ): Promise<JobOutput> {
    return this.services.logs(actor, drvm, service);
  }

  @Post('services/:service/control')
  @Endpoint({
    summary: 'Restart, stop or remove a service',
    description: 'It is `stopping` for up to 30 seconds afterwards. A restart also starts a stopped service.',
    response: ServiceRow,
    problems: ['StateConflict', 'ContainerUnreachable'],
    idempotent: true,
  })
  control(
    @CurrentActor() actor: Actor,
    @Param('drvm') drvm: string,
    @Param('service') service: string,
    @ParsedBody(Control) { action }: z.infer<typeof Control>,
  ): Promise<ServiceRow> {
    return this.services.control(actor, drvm, service, action);
  }

  @Get('crontab')
  @Endpoint({
    summary: 'Show your crontab in a linux DRVM',
    response: Crontab,
    problems: ['StateConflict', 'ContainerUnreachable'],
  })
  crontab(@CurrentActor() actor: Actor, @Param('drvm') drvm: string): Promise<Crontab> {
    return this.services.crontab(actor, drvm);
  }

  @Put('crontab')
  @Endpoint({
    summary: 'Replace or remove your crontab',
    description:
      'The waiting jobs of the former one are cancelled. Its running jobs go on, and do not recur.',
    response: Crontab,
    problems: ['InvalidInput', 'StateConflict', 'ContainerUnreachable'],
  })
  setCrontab(
    @CurrentActor() actor: Actor,
    @Param('drvm') drvm: string,
    @ParsedBody(SetCrontab) crontab: SetCrontab,
  ): Promise<Crontab> {
    return this.services.setCrontab(actor, drvm, crontab);
  }
}
