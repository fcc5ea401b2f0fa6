import { ClusterPlanView, OperationView, type Page } from '@drvs/contracts';
import { Get, Param, Post } from '@nestjs/common';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { PageQuery } from '../../platform/http/paging.js';
import { ParsedBody, ParsedQuery } from '../../platform/http/zod.pipe.js';
import { Endpoint, pageResponse, RestController, STARTS_OPERATION } from '../../platform/openapi/endpoint.js';
import { PlanAdmission } from './plan-admission.js';
import { PlanRecords } from './plan-records.js';
import { PlanRequest } from './plan-request.js';
import { PlansService } from './plans.service.js';

@RestController('api/v1/plans', 'plans')
export class PlansController {
  constructor(
    private readonly plans: PlansService,
    private readonly admission: PlanAdmission,
    private readonly records: PlanRecords,
  ) {}

  @Post()
  @Endpoint({
    summary:
      'Plan how to balance, consolidate, reallocate or wake, or how to drain, restore or evacuate a node; nothing is changed',
    response: ClusterPlanView,
    status: 201,
    idempotent: true,
  })
  make(
    @CurrentActor() actor: Actor,
    @ParsedBody(PlanRequest) request: PlanRequest,
  ): Promise<ClusterPlanView> {
    return this.plans.make(actor, request);
  }

  @Get()
  @Endpoint({ summary: 'List plans, newest first', response: pageResponse(ClusterPlanView) })
  list(
    @CurrentActor() actor: Actor,
    @ParsedQuery(PageQuery) page: PageQuery,
  ): Promise<Page<ClusterPlanView>> {
    return this.records.list(actor, page);
  }

  @Get(':id')
  @Endpoint({ summary: 'Show a plan', response: ClusterPlanView })
  show(@CurrentActor() actor: Actor, @Param('id') id: string): Promise<ClusterPlanView> {
    return this.records.show(actor, id);
  }

  @Post(':id/apply')
  @Endpoint({
    summary: 'Apply a plan, unless it is older than ten minutes or its preconditions have changed',
    ...STARTS_OPERATION,
    problems: ['StaleGeneration'],
  })
  apply(@CurrentActor() actor: Actor, @Param('id') id: string): Promise<OperationView> {
    return this.admission.apply(actor, id);
  }

  @Post(':id/undo')
  @Endpoint({
    summary: 'Plan how to undo the applied steps of a plan; nothing is changed',
    response: ClusterPlanView,
    status: 201,
    idempotent: true,
  })
  undo(@CurrentActor() actor: Actor, @Param('id') id: string): Promise<ClusterPlanView> {
    return this.plans.undo(actor, id);
  }
}
