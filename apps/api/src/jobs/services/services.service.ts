import {
  type AddService,
  type Crontab,
  DrvsError,
  type JobOutput,
  msg,
  type ServiceAction,
  type ServiceRow,
  type SetCrontab,
} from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { submitterOf } from '../../drvms/access/person.js';
import { onDrvm } from '../../drvms/model/drvm-view.js';
import { PrimaryService } from '../../drvms/processes/primary.service.js';
import type { Actor } from '../../platform/access/actor.js';
import { requirePermission } from '../../platform/access/permissions.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { JobQueueService } from '../queue/job-queue.service.js';

/** The services and crontabs of a DRVM. Its primary keeps them with the job queue, so they go on while the API is down. */
@Injectable()
export class ServicesService {
  constructor(
    private readonly primary: PrimaryService,
    private readonly queue: JobQueueService,
    private readonly audit: AuditService,
  ) {}

  async list(actor: Actor, drvm: string): Promise<ServiceRow[]> {
    const found = await this.queue.toRead(actor, drvm);
    return (await this.primary.call(found, 'service.list', submitterOf(actor))).result;
  }

  async show(actor: Actor, drvm: string, name: string): Promise<ServiceRow> {
    const service = (await this.list(actor, drvm)).find((each) => each.name === name);
    if (service) return service;
    throw new DrvsError('NotFound', msg`there is no service ${name.slice(0, 64)}`, {
      hint: '`drvs service list` shows the services.',
    });
  }

  async logs(actor: Actor, drvm: string, name: string): Promise<JobOutput> {
    const { job } = await this.show(actor, drvm, name);
    return this.queue.output(actor, drvm, String(job), { stream: 'stdout' });
  }

  async add(actor: Actor, drvm: string, service: AddService): Promise<ServiceRow> {
    const found = await this.queue.toChange(actor, drvm);
    const { name, port, sharedWith } = service;
    const add = async (): Promise<ServiceRow> =>
      (await this.primary.call(found, 'service.add', { ...submitterOf(actor), service })).result;
    return this.audit.around(actor, 'service.add', onDrvm(found), { name, port, sharedWith }, add);
  }

  async control(actor: Actor, drvm: string, name: string, action: ServiceAction): Promise<ServiceRow> {
    const found = await this.queue.toChange(actor, drvm);
    const control = async (): Promise<ServiceRow> =>
      (await this.primary.call(found, 'service.control', { ...submitterOf(actor), name, action })).result;
    return this.audit.around(actor, `service.${action}`, onDrvm(found), { name }, control);
  }

  async crontab(actor: Actor, drvm: string): Promise<Crontab> {
    requirePermission(actor, 'file:read');
    const found = await this.queue.toRead(actor, drvm);
    return (await this.primary.call(found, 'crontab.read', submitterOf(actor))).result;
  }

  async setCrontab(actor: Actor, drvm: string, { text }: SetCrontab): Promise<Crontab> {
    const found = await this.queue.toChange(actor, drvm);
    const write = async (): Promise<Crontab> =>
      (await this.primary.call(found, 'crontab.write', { ...submitterOf(actor), text })).result;
    return this.audit.around(actor, 'crontab.set', onDrvm(found), {}, write);
  }
}
