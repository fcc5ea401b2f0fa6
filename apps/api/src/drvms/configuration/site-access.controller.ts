import { SiteAccessView } from '@drvs/contracts';
import { Get, Param, Patch } from '@nestjs/common';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { IfMatch } from '../../platform/http/etag.js';
import { ParsedBody } from '../../platform/http/zod.pipe.js';
import { Endpoint, RestController } from '../../platform/openapi/endpoint.js';
import { SiteAccessChange, SiteAccessService } from './site-access.service.js';

@RestController('api/v1/tenants/:tenant/site-access', 'tenants')
export class SiteAccessController {
  constructor(private readonly access: SiteAccessService) {}

  @Get()
  @Endpoint({
    summary: "Show the folders, outbound access and proxy of a tenant's linux DRVMs",
    response: SiteAccessView,
  })
  show(@CurrentActor() actor: Actor, @Param('tenant') tenant: string): Promise<SiteAccessView> {
    return this.access.show(actor, tenant);
  }

  @Patch()
  @Endpoint({
    summary:
      "Change the folders, outbound access and proxy of a tenant's linux DRVMs; supra-administrators only",
    description:
      'Each field that is given replaces the current one. Folders and the proxy apply to tasks that start afterwards.',
    response: SiteAccessView,
    problems: ['StateConflict'],
    idempotent: true,
  })
  change(
    @CurrentActor() actor: Actor,
    @Param('tenant') tenant: string,
    @ParsedBody(SiteAccessChange) change: SiteAccessChange,
    @IfMatch() generation: number | null,
  ): Promise<SiteAccessView> {
    return this.access.change(actor, tenant, change, generation);
  }
}
