import { Mutation, Query, Resolver } from '@nestjs/graphql';
import type { Actor } from '../../platform/access/actor.js';
import { InputArg } from '../../platform/graphql/arguments.js';
import { Changer, Reader } from '../../platform/graphql/current-actor.js';
import { IdArg } from '../../platform/graphql/id-argument.js';
import { CandidateQuery, CandidatesService, HypotheticalDrvm } from '../placement/candidates.service.js';
import {
  AllocationInput,
  Candidate,
  Candidates,
  Explanation,
  WaitingRequest,
} from '../placement/candidates.types.js';
import { newDrvm, requestParts } from '../placement/create-drvm-input.js';
import { CreateDrvmInput } from '../placement/placement.types.js';
import { QueueService } from './queue.service.js';

@Resolver()
export class CandidatesResolver {
  constructor(
    private readonly candidates: CandidatesService,
    private readonly queue: QueueService,
  ) {}

  @Mutation(() => Candidates, {
    description: 'Candidates are kept for 15 minutes; createDrvm claims one',
  })
  allocationCandidates(
    @Changer() actor: Actor,
    @InputArg(AllocationInput) input: object,
  ): Promise<Candidates> {
    return this.candidates.list(actor, CandidateQuery.parse(requestParts(input)));
  }

  @Query(() => Explanation, {
    description: 'Whether a DRVM would fit: now, not now or never; why, and what would change it',
  })
  async explainAllocation(
    @Reader() actor: Actor,
    @InputArg(AllocationInput) input: object,
  ): Promise<Explanation> {
    const { seed: _, limit: __, ...request } = requestParts(input);
    const { best, ...view } = await this.candidates.explain(actor, HypotheticalDrvm.parse(request));
    return { ...view, best: best?.slices ?? [] };
  }

  @Query(() => [WaitingRequest], { name: 'queue', description: 'Queued creations in admission order' })
  waiting(@Reader() actor: Actor): Promise<WaitingRequest[]> {
    return this.queue.list(actor);
  }

  @Mutation(() => WaitingRequest, {
    description: 'Queues the creation if it does not fit now or its lease starts later',
  })
  async queueDrvm(
    @Changer() actor: Actor,
    @InputArg(CreateDrvmInput) input: object,
  ): Promise<WaitingRequest> {
    const made = await this.queue.createOrWait(actor, newDrvm({ ...input, whenFull: 'wait' }));
    if ('waiting' in made) return made.waiting;
    const { drvm, operation } = made;
    const { id, createdAt, tenant, name } = drvm;
    const { requestedBy } = operation;
    const ended = {
      state: 'admitted',
      position: null,
      reason: 'there was room',
      attempts: 0,
      notBefore: null,
    } as const;
    return {
      ...ended,
      id,
      tenant,
      name,
      nextLookAt: null,
      requestedBy,
      createdAt,
      endedAt: createdAt,
      drvm: name,
      operation: operation.id,
    };
  }

  @Mutation(() => WaitingRequest)
  cancelQueued(@Changer() actor: Actor, @IdArg('id') id: string): Promise<WaitingRequest> {
    return this.queue.cancel(actor, id);
  }

  @Query(() => Candidate, { description: 'A candidate that allocationCandidates has listed' })
  async allocationCandidate(@Reader() actor: Actor, @IdArg('id') id: string): Promise<Candidate> {
    return (await this.candidates.show(actor, id)).candidate;
  }
}
