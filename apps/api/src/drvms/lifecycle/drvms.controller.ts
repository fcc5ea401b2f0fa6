import { DrvmOperationView, DrvmView, OperationView, type Page } from '@drvs/contracts';
import { Delete, Get, Param, Post, Res } from '@nestjs/common';
import type { FastifyReply } from 'fastify';
import { z } from 'zod';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { IfMatch } from '../../platform/http/etag.js';
import { ParsedBody, ParsedQuery } from '../../platform/http/zod.pipe.js';
import {
  Endpoint,
  listResponse,
  pageResponse,
  RestController,
  STARTS_OPERATION,
} from '../../platform/openapi/endpoint.js';
import { FROM_LEDGER } from '../../platform/openapi/problems.js';
import { NewDrvm } from '../placement/drvm-request.js';
import { CREATION_RESPONSES, type CreationResponse, respondToCreation } from './creation-response.js';
import { NewDrvms } from './drvm-batch.js';
import { DrvmCommandsService } from './drvm-commands.service.js';
import { type CreatedDrvm, DrvmCreationService } from './drvm-creation.service.js';
import { DrvmQuery } from './drvm-query.js';
import { DrvmsService } from './drvms.service.js';
import { StopDrvm } from './guest-stop.js';
import { QueueService } from './queue.service.js';
import { ResumeDrvm } from './resume-without.js';
import { StartDrvm } from './start-request.js';

@RestController('api/v1/drvms', 'drvms')
export class DrvmsController {
  constructor(
    private readonly drvms: DrvmsService,
    private readonly creation: DrvmCreationService,
    private readonly commands: DrvmCommandsService,
    private readonly queue: QueueService,
  ) {}

  @Get()
  @Endpoint({ summary: 'List DRVMs', response: pageResponse(DrvmView) })
  list(@CurrentActor() actor: Actor, @ParsedQuery(DrvmQuery) query: DrvmQuery): Promise<Page<DrvmView>> {
    return this.drvms.list(actor, query);
  }

  @Post()
  @Endpoint({
    summary: 'Create a DRVM over one or more nodes, or with dryRun only plan it',
    description:
      'With whenFull `wait`, or a lease that starts later, the request may be queued; the response is then 201 with its position.',
    ...CREATION_RESPONSES,
  })
  create(
    @CurrentActor() actor: Actor,
    @ParsedBody(NewDrvm) input: NewDrvm,
    @Res({ passthrough: true }) reply: FastifyReply,
  ): Promise<CreationResponse> {
    return respondToCreation(actor, input, { creation: this.creation, queue: this.queue }, reply);
  }

  @Post('batch')
  @Endpoint({
    summary: 'Create several DRVMs of a tenant, all or none; each has its own operation',
    status: 202,
    response: listResponse(
      z.object({ operationId: z.string(), ...DrvmOperationView.omit({ operation: true }).shape }),
    ),
    problems: ['AlreadyExists', ...FROM_LEDGER],
    idempotent: true,
  })
  async createMany(
    @CurrentActor() actor: Actor,
    @ParsedBody(NewDrvms) input: NewDrvms,
  ): Promise<{ items: CreatedDrvm[] }> {
    return { items: await this.creation.createMany(actor, input) };
  }

  @Get(':drvm')
  @Endpoint({ summary: 'Show a DRVM, by id, name or tenant~name', response: DrvmView })
  show(@CurrentActor() actor: Actor, @Param('drvm') reference: string): Promise<DrvmView> {
    return this.drvms.show(actor, reference);
  }

  @Post(':drvm/start')
  @Endpoint({
    summary: 'Start a DRVM',
    problems: FROM_LEDGER,
    description: 'The operation fails with `StorageLost` when no node has a current copy of its files.',
    ...STARTS_OPERATION,
  })
  start(
    @CurrentActor() actor: Actor,
    @Param('drvm') reference: string,
    @IfMatch() generation: number | null,
    @ParsedBody(StartDrvm) request: StartDrvm,
  ): Promise<OperationView> {
    return this.commands.start(actor, reference, generation, request);
  }

  @Post(':drvm/stop')
  @Endpoint({
    summary: 'Stop a DRVM; its files are kept',
    description: "The `warnings` of the operation's result name each guest whose power was cut.",
    ...STARTS_OPERATION,
  })
  stop(
    @CurrentActor() actor: Actor,
    @Param('drvm') reference: string,
    @IfMatch() generation: number | null,
    @ParsedBody(StopDrvm) request: StopDrvm,
  ): Promise<OperationView> {
    return this.commands.stop(actor, reference, generation, request);
  }

  @Post(':drvm/suspend')
  @Endpoint({
    summary: 'Save the programs of a DRVM, stop it, and release its CPU and memory',
    description: 'It is then `stopped` and `suspended`. If the operation fails, its programs keep running.',
    ...STARTS_OPERATION,
  })
  suspend(
    @CurrentActor() actor: Actor,
    @Param('drvm') reference: string,
    @IfMatch() generation: number | null,
  ): Promise<OperationView> {
    return this.commands.suspend(actor, reference, generation);
  }

  @Post(':drvm/resume')
  @Endpoint({
    summary: 'Start a suspended DRVM; its programs continue',
    problems: FROM_LEDGER,
    description: 'The operation is a `drvm.start`. If it fails, the DRVM stays suspended.',
    ...STARTS_OPERATION,
  })
  resume(
    @CurrentActor() actor: Actor,
    @Param('drvm') reference: string,
    @IfMatch() generation: number | null,
    @ParsedBody(ResumeDrvm) request: ResumeDrvm,
  ): Promise<OperationView> {
    return this.commands.resume(actor, reference, generation, request);
  }

  @Delete(':drvm')
  @Endpoint({ summary: 'Delete a DRVM with its files, and release its resources', ...STARTS_OPERATION })
  remove(
    @CurrentActor() actor: Actor,
    @Param('drvm') reference: string,
    @IfMatch() generation: number | null,
  ): Promise<OperationView> {
    return this.commands.remove(actor, reference, generation);
  }
}
