import { DrvmOperationView, PlanView, WaitingView } from '@drvs/contracts';
import type { FastifyReply } from 'fastify';
import { z } from 'zod';
import type { Actor } from '../../platform/access/actor.js';
import type { EndpointDescription } from '../../platform/openapi/endpoint.js';
import { FROM_LEDGER } from '../../platform/openapi/problems.js';
import type { NewDrvm } from '../placement/drvm-request.js';
import type { Created, DrvmCreationService } from './drvm-creation.service.js';
import type { QueueService } from './queue.service.js';

export type CreationResponse = PlanView | Created | { waiting: WaitingView };

/** The responses of a creation, for any kind of request. */
export const CREATION_RESPONSES = {
  status: 202,
  response: DrvmOperationView,
  otherResponses: { 200: PlanView, 201: z.object({ waiting: WaitingView }) },
  problems: ['AlreadyExists', ...FROM_LEDGER],
  idempotent: true,
} satisfies Partial<EndpointDescription>;

/** 200 and the plan of a dry run, 201 and the place in the queue, or 202 and the operation. */
export async function respondToCreation(
  actor: Actor,
  input: NewDrvm,
  {
    creation,
    queue,
  }: { creation: Pick<DrvmCreationService, 'plan'>; queue: Pick<QueueService, 'createOrWait'> },
  reply: FastifyReply,
): Promise<CreationResponse> {
  if (input.dryRun) {
    void reply.status(200);
    return creation.plan(actor, input);
  }
  const created = await queue.createOrWait(actor, input);
  if ('waiting' in created) {
    void reply.status(201).header('location', `/api/v1/queue/${created.waiting.id}`);
    return created;
  }
  void reply.header('location', `/api/v1/operations/${created.operation.id}`);
  return created;
}
