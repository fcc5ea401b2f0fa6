import { type Page, TenantView } from '@drvs/contracts';
import { Delete, Get, Param, Patch, Post } from '@nestjs/common';
import type { z } from 'zod';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { IfMatch } from '../../platform/http/etag.js';
import { PageQuery } from '../../platform/http/paging.js';
import { ParsedBody, ParsedQuery } from '../../platform/http/zod.pipe.js';
import { Endpoint, pageResponse, RestController } from '../../platform/openapi/endpoint.js';
import { NewTenant, TenantChange, TenantsService } from './tenants.service.js';

@RestController('api/v1/tenants', 'tenants')
export class TenantsController {
  constructor(private readonly tenants: TenantsService) {}

  @Get()
  @Endpoint({ summary: 'List tenants', response: pageResponse(TenantView) })
  list(@CurrentActor() actor: Actor, @ParsedQuery(PageQuery) page: PageQuery): Promise<Page<TenantView>> {
    return this.tenants.list(actor, page);
  }

  @Post()
  @Endpoint({
    summary: 'Create a tenant',
    response: TenantView,
    status: 201,
    problems: ['AlreadyExists'],
    idempotent: true,
  })
  create(
    @CurrentActor() actor: Actor,
    @ParsedBody(NewTenant) tenant: z.infer<typeof NewTenant>,
  ): Promise<TenantView> {
    return this.tenants.create(actor, tenant);
  }

  @Get(':tenant')
  @Endpoint({ summary: 'Show a tenant, by name or id', response: TenantView })
  show(@CurrentActor() actor: Actor, @Param('tenant') reference: string): Promise<TenantView> {
    return this.tenants.show(actor, reference);
  }

  @Patch(':tenant')
  @Endpoint({ summary: "Change a tenant's quota", response: TenantView, idempotent: true })
  change(
    @CurrentActor() actor: Actor,
    @Param('tenant') reference: string,
    @ParsedBody(TenantChange) change: z.infer<typeof TenantChange>,
    @IfMatch() generation: number | null,
  ): Promise<TenantView> {
    return this.tenants.change(actor, reference, change, generation);
  }

  @Delete(':tenant')
  @Endpoint({ summary: 'Remove a tenant that owns nothing', status: 204, idempotent: true })
  remove(
    @CurrentActor() actor: Actor,
    @Param('tenant') reference: string,
    @IfMatch() generation: number | null,
  ): Promise<void> {
    return this.tenants.remove(actor, reference, generation);
  }
}
