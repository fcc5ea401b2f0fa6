import { AddService, Crontab, type JobOutput, ServiceAction, ServiceRow, SetCrontab } from '@drvs/contracts';
import { Args, Mutation, Query, Resolver } from '@nestjs/graphql';
import type { Actor } from '../../platform/access/actor.js';
import { ParsedArg } from '../../platform/graphql/arguments.js';
import { Changer, Reader } from '../../platform/graphql/current-actor.js';
import { inputType, objectType } from '../../platform/graphql/derived-types.js';
import { IdArg } from '../../platform/graphql/id-argument.js';
import { JobOutputObject } from '../queue/job-queue.resolver.js';
import { ServicesService } from './services.service.js';

const Service = objectType('Service', ServiceRow);
const CrontabObject = objectType('Crontab', Crontab);
const AddServiceInput = inputType('AddServiceInput', AddService);
const SetCrontabInput = inputType('SetCrontabInput', SetCrontab);

@Resolver()
export class ServicesResolver {
  constructor(private readonly service: ServicesService) {}

  @Query(() => [Service], { description: 'The services of a linux DRVM' })
  services(@Reader() actor: Actor, @IdArg('drvm') drvm: string): Promise<ServiceRow[]> {
    return this.service.list(actor, drvm);
  }

  @Query(() => JobOutputObject, { description: "The end of the output of a service's latest runs" })
  serviceLogs(
    @Reader() actor: Actor,
    @IdArg('drvm') drvm: string,
    @IdArg('service') service: string,
  ): Promise<JobOutput> {
    return this.service.logs(actor, drvm, service);
  }

  @Query(() => CrontabObject, { description: 'Your crontab in a linux DRVM' })
  crontab(@Reader() actor: Actor, @IdArg('drvm') drvm: string): Promise<Crontab> {
    return this.service.crontab(actor, drvm);
  }

  @Mutation(() => Service)
  addService(
    @Changer() actor: Actor,
    @IdArg('drvm') drvm: string,
    @ParsedArg('input', AddServiceInput) input: AddService,
  ): Promise<ServiceRow> {
    return this.service.add(actor, drvm, input);
  }

  @Mutation(() => Service)
  controlService(
    @Changer() actor: Actor,
    @IdArg('drvm') drvm: string,
    @IdArg('service') service: string,
    @Args('action', { type: () => String, description: `One of: ${ServiceAction.options.join(', ')}` })
    action: string,
  ): Promise<ServiceRow> {
    return this.service.control(actor, drvm, service, ServiceAction.parse(action));
  }

  @Mutation(() => CrontabObject, { description: 'Replaces or removes your crontab' })
  setCrontab(
    @Changer() actor: Actor,
    @IdArg('drvm') drvm: string,
    @ParsedArg('input', SetCrontabInput) input: SetCrontab,
  ): Promise<Crontab> {
    return this.service.setCrontab(actor, drvm, input);
  }
}
