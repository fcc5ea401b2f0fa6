import { CandidatesView, CandidateView, ExplanationView, WaitingView } from '@drvs/contracts';
import { Delete, Get, Param, Post } from '@nestjs/common';
import { z } from 'zod';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { ParsedBody } from '../../platform/http/zod.pipe.js';
import { Endpoint, listResponse, RestController } from '../../platform/openapi/endpoint.js';
import { FROM_LEDGER } from '../../platform/openapi/problems.js';
import { CandidateQuery, CandidatesService, HypotheticalDrvm } from '../placement/candidates.service.js';
import { QueueService } from './queue.service.js';

@RestController('api/v1', 'allocations')
export class CandidatesController {
  constructor(
    private readonly candidates: CandidatesService,
    private readonly queue: QueueService,
  ) {}

  @Post('allocation-candidates')
  @Endpoint({
    summary: 'List allocation candidates for a DRVM: scored sets of slices over several nodes, best first',
    description: 'A candidate is kept for 15 minutes. Claim it with `candidate` when creating the DRVM.',
    response: CandidatesView,
    problems: FROM_LEDGER,
  })
  list(
    @CurrentActor() actor: Actor,
    @ParsedBody(CandidateQuery) query: z.infer<typeof CandidateQuery>,
  ): Promise<CandidatesView> {
    return this.candidates.list(actor, query);
  }

  @Get('allocation-candidates/:candidate')
  @Endpoint({
    summary: 'Show an allocation candidate and the request that it was listed for',
    response: z.object({ candidate: CandidateView, request: z.record(z.string(), z.unknown()) }),
  })
  show(
    @CurrentActor() actor: Actor,
    @Param('candidate') id: string,
  ): Promise<{ candidate: CandidateView; request: Record<string, unknown> }> {
    return this.candidates.show(actor, id);
  }

  @Post('allocation-explanations')
  @Endpoint({
    summary: 'Explain whether a DRVM would fit (now, not now or never), why, and what would change that',
    response: ExplanationView,
  })
  explain(
    @CurrentActor() actor: Actor,
    @ParsedBody(HypotheticalDrvm) request: z.infer<typeof HypotheticalDrvm>,
  ): Promise<ExplanationView> {
    return this.candidates.explain(actor, request);
  }

  @Get('queue')
  @Endpoint({ summary: 'List queued creations in admission order', response: listResponse(WaitingView) })
  async waiting(@CurrentActor() actor: Actor): Promise<{ items: WaitingView[] }> {
    return { items: await this.queue.list(actor) };
  }

  @Get('queue/:request')
  @Endpoint({ summary: 'Show a queued creation', response: WaitingView })
  waits(@CurrentActor() actor: Actor, @Param('request') id: string): Promise<WaitingView> {
    return this.queue.show(actor, id);
  }

  @Delete('queue/:request')
  @Endpoint({
    summary: 'Cancel a queued creation',
    response: WaitingView,
    problems: ['StateConflict'],
    idempotent: true,
  })
  cancel(@CurrentActor() actor: Actor, @Param('request') id: string): Promise<WaitingView> {
    return this.queue.cancel(actor, id);
  }
}
