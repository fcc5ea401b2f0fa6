import { DrvmNetworkView, type Page, SiteAccessView } from '@drvs/contracts';
import { Get } from '@nestjs/common';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { PageQuery } from '../../platform/http/paging.js';
import { ParsedQuery } from '../../platform/http/zod.pipe.js';
import { Endpoint, pageResponse, RestController } from '../../platform/openapi/endpoint.js';
import { DrvmNetwork } from './drvm-network.service.js';
import { SiteAccessService } from './site-access.service.js';

@RestController('api/v1/grants', 'drvms')
export class GrantsController {
  constructor(
    private readonly access: SiteAccessService,
    private readonly network: DrvmNetwork,
  ) {}

  @Get('tenants')
  @Endpoint({
    summary: "List each tenant's folders, outbound access and proxy",
    response: pageResponse(SiteAccessView),
  })
  tenants(
    @CurrentActor() actor: Actor,
    @ParsedQuery(PageQuery) query: PageQuery,
  ): Promise<Page<SiteAccessView>> {
    return this.access.list(actor, query);
  }

  @Get('drvms')
  @Endpoint({
    summary: 'List the DRVMs that have outbound access of their own, or published ports',
    response: pageResponse(DrvmNetworkView),
  })
  drvms(
    @CurrentActor() actor: Actor,
    @ParsedQuery(PageQuery) query: PageQuery,
  ): Promise<Page<DrvmNetworkView>> {
    return this.network.list(actor, query);
  }
}
