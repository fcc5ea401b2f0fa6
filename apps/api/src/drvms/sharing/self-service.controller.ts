import { HomeView, SelfServiceView } from '@drvs/contracts';
import { Delete, Get, Param, Put } from '@nestjs/common';
import type { z } from 'zod';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { ParsedBody } from '../../platform/http/zod.pipe.js';
import { Endpoint, RestController } from '../../platform/openapi/endpoint.js';
import { PersonalQuota, SelfServiceService } from './self-service.service.js';

@RestController('api/v1', 'self-service')
export class SelfServiceController {
  constructor(private readonly selfService: SelfServiceService) {}

  @Get('home')
  @Endpoint({ summary: "List the caller's DRVMs with their expiry and deletion dates", response: HomeView })
  home(@CurrentActor() actor: Actor): Promise<HomeView> {
    return this.selfService.home(actor);
  }

  @Get('tenants/:tenant/self-service')
  @Endpoint({ summary: "Show a tenant's personal quota", response: SelfServiceView })
  show(@CurrentActor() actor: Actor, @Param('tenant') tenant: string): Promise<SelfServiceView> {
    return this.selfService.show(actor, tenant);
  }

  @Put('tenants/:tenant/self-service')
  @Endpoint({
    summary: "Let members create DRVMs from the tenant's templates, within a personal quota",
    response: SelfServiceView,
    idempotent: true,
  })
  enable(
    @CurrentActor() actor: Actor,
    @Param('tenant') tenant: string,
    @ParsedBody(PersonalQuota) quota: z.infer<typeof PersonalQuota>,
  ): Promise<SelfServiceView> {
    return this.selfService.set(actor, tenant, quota);
  }

  @Delete('tenants/:tenant/self-service')
  @Endpoint({
    summary: 'Stop members from creating and deleting DRVMs; they keep those they own',
    response: SelfServiceView,
    idempotent: true,
  })
  disable(@CurrentActor() actor: Actor, @Param('tenant') tenant: string): Promise<SelfServiceView> {
    return this.selfService.set(actor, tenant, null);
  }
}
