import { LoanView } from '@drvs/contracts';
import { Controller, Get, Query } from '@nestjs/common';
import { ApiTags } from '@nestjs/swagger';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { ZodPipe } from '../../platform/http/zod.pipe.js';
import { Endpoint, listResponse } from '../../platform/openapi/endpoint.js';
import { LoanQuery, LoansService } from './loans.service.js';

@ApiTags('loans')
@Controller('api/v1/loans')
export class LoansController {
  constructor(private readonly loans: LoansService) {}

  @Get()
  @Endpoint({
    summary: 'List the current CPU loans on all nodes',
    query: LoanQuery,
    response: listResponse(LoanView),
  })
  async list(
    @CurrentActor() actor: Actor,
    @Query(new ZodPipe(LoanQuery)) query: LoanQuery,
  ): Promise<{ items: LoanView[] }> {
    return { items: await this.loans.list(actor, query) };
  }
}
