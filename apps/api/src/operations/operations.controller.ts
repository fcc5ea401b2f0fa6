import {
  OPERATION_KINDS,
  OPERATION_STATES,
  OperationLogPage,
  OperationView,
  type Page,
} from '@drvs/contracts';
import { Get, Param, Post, Res } from '@nestjs/common';
import type { FastifyReply } from 'fastify';
import { z } from 'zod';
import type { Actor } from '../platform/access/actor.js';
import { CurrentActor } from '../platform/access/current-actor.js';
import { hangUpSignal } from '../platform/http/hang-up.js';
import { Instant } from '../platform/http/instant.js';
import { PageQuery } from '../platform/http/paging.js';
import { ParsedQuery } from '../platform/http/zod.pipe.js';
import { Endpoint, pageResponse, RestController, STARTS_OPERATION } from '../platform/openapi/endpoint.js';
import { OperationLogs } from './operation-logs.js';
import { OperationsService } from './operations.service.js';

/** A request may wait this long at most; a client that wants to wait longer asks again. */
const MAX_WAIT_SECONDS = 300;

const ListQuery = PageQuery.extend({
  drvm: z.string().max(130).optional(),
  state: z.enum(OPERATION_STATES).optional(),
  kind: z.enum(OPERATION_KINDS).optional(),
  subject: z.string().max(300).optional(),
  actor: z.string().max(200).optional(),
  from: Instant.optional(),
  to: Instant.optional(),
});
const LogQuery = PageQuery.extend({
  waitSeconds: z.coerce.number().min(0).max(MAX_WAIT_SECONDS).default(0),
});
const WaitQuery = z.object({ timeoutSeconds: z.coerce.number().min(0).max(MAX_WAIT_SECONDS).default(30) });

@RestController('api/v1/operations', 'operations')
export class OperationsController {
  constructor(
    private readonly operations: OperationsService,
    private readonly logs: OperationLogs,
  ) {}

  @Get()
  @Endpoint({ summary: 'List operations, newest first', response: pageResponse(OperationView) })
  list(
    @CurrentActor() actor: Actor,
    @ParsedQuery(ListQuery) query: z.infer<typeof ListQuery>,
  ): Promise<Page<OperationView>> {
    return this.operations.list(actor, query);
  }

  @Get(':id')
  @Endpoint({ summary: 'Show an operation with its steps', response: OperationView })
  show(@CurrentActor() actor: Actor, @Param('id') id: string): Promise<OperationView> {
    return this.operations.show(actor, id);
  }

  @Get(':id/logs')
  @Endpoint({
    summary: 'Read the log of an operation, oldest line first',
    description:
      'With `waitSeconds`, an empty page is returned only after that time or when the operation has ended.',
    response: OperationLogPage,
  })
  readLogs(
    @CurrentActor() actor: Actor,
    @Param('id') id: string,
    @ParsedQuery(LogQuery) { waitSeconds, ...page }: z.infer<typeof LogQuery>,
    @Res({ passthrough: true }) reply: FastifyReply,
  ): Promise<OperationLogPage> {
    return this.logs.read(actor, id, { ...page, waitMs: waitSeconds * 1_000 }, hangUpSignal(reply));
  }

  @Get(':id/wait')
  @Endpoint({
    summary: 'Wait for an operation to end; on timeout, returns its current state',
    response: OperationView,
  })
  wait(
    @CurrentActor() actor: Actor,
    @Param('id') id: string,
    @ParsedQuery(WaitQuery) { timeoutSeconds }: z.infer<typeof WaitQuery>,
    @Res({ passthrough: true }) reply: FastifyReply,
  ): Promise<OperationView> {
    return this.operations.wait(actor, id, timeoutSeconds * 1_000, hangUpSignal(reply));
  }

  @Post(':id/cancel')
  @Endpoint({ summary: 'Cancel an operation; its changes are rolled back', ...STARTS_OPERATION })
  cancel(@CurrentActor() actor: Actor, @Param('id') id: string): Promise<OperationView> {
    return this.operations.cancel(actor, id);
  }

  @Post(':id/retry')
  @Endpoint({ summary: 'Retry a failed operation', ...STARTS_OPERATION })
  retry(@CurrentActor() actor: Actor, @Param('id') id: string): Promise<OperationView> {
    return this.operations.retry(actor, id);
  }
}
