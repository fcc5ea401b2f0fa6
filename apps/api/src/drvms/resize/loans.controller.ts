import { LoanView } from '@drvs/contracts';
import { Get } from '@nestjs/common';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { ParsedQuery } from '../../platform/http/zod.pipe.js';
import { Endpoint, listResponse, RestController } from '../../platform/openapi/endpoint.js';
import { LoanQuery, LoansService } from './loans.service.js';

@RestController('api/v1/loans', 'loans')
export class LoansController {
  constructor(private readonly loans: LoansService) {}

  @Get()
  @Endpoint({ summary: 'List the current CPU loans on all nodes', response: listResponse(LoanView) })
  async list(
    @CurrentActor() actor: Actor,
    @ParsedQuery(LoanQuery) query: LoanQuery,
  ): Promise<{ items: LoanView[] }> {
    return { items: await this.loans.list(actor, query) };
  }
}
