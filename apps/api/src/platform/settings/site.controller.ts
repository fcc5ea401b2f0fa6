import { SiteView } from '@drvs/contracts';
import { Get } from '@nestjs/common';
import type { Actor } from '../access/actor.js';
import { CurrentActor } from '../access/current-actor.js';
import { Endpoint, RestController } from '../openapi/endpoint.js';
import { SiteService } from './site.service.js';

@RestController('api/v1/site', 'settings')
export class SiteController {
  constructor(private readonly site: SiteService) {}

  @Get()
  @Endpoint({
    summary: "Show the site's announcement, support link and next maintenance",
    response: SiteView,
  })
  show(@CurrentActor() actor: Actor): Promise<SiteView> {
    return this.site.show(actor);
  }
}
