import { UsageView } from '@drvs/contracts';
import { Get, Header, Res } from '@nestjs/common';
import type { FastifyReply } from 'fastify';
import type { z } from 'zod';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { ParsedQuery } from '../../platform/http/zod.pipe.js';
import { Endpoint, RestController } from '../../platform/openapi/endpoint.js';
import { usageCsv } from './csv.js';
import { UsageQuery, UsageService } from './usage.service.js';

@RestController('api/v1/usage', 'usage')
export class UsageController {
  constructor(private readonly accounting: UsageService) {}

  @Get()
  @Endpoint({
    summary: 'Show the allocated and used resources of tenants, DRVMs, people, courses or projects',
    description: '`from` defaults to the first of this month. `format=csv` returns text/csv.',
    response: UsageView,
    media: { type: 'text/csv' },
    problems: ['NotFound'],
  })
  async usage(
    @CurrentActor() actor: Actor,
    @ParsedQuery(UsageQuery) { format, ...query }: z.infer<typeof UsageQuery>,
    @Res({ passthrough: true }) reply: FastifyReply,
  ): Promise<UsageView | string> {
    const view = await this.accounting.usage(actor, query);
    if (format === 'json') return view;
    void reply.header('content-type', 'text/csv; charset=utf-8; header=present');
    return usageCsv(view);
  }

  @Get('metrics')
  @Header('content-type', 'text/plain; version=0.0.4; charset=utf-8')
  @Header('cache-control', 'no-store')
  @Endpoint({
    summary: 'Show usage by tenant in Prometheus format; needs a token, because it names tenants',
    media: { type: 'text/plain' },
  })
  metrics(@CurrentActor() actor: Actor): Promise<string> {
    return this.accounting.metrics(actor);
  }
}
