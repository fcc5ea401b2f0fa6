import { PoolView } from '@drvs/contracts';
import { Get } from '@nestjs/common';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { Endpoint, listResponse, RestController } from '../../platform/openapi/endpoint.js';
import { PoolsService } from './pools.service.js';

@RestController('api/v1/pools', 'nodes')
export class PoolsController {
  constructor(private readonly pools: PoolsService) {}

  @Get()
  @Endpoint({ summary: 'List the storage pools, with their largest users', response: listResponse(PoolView) })
  async list(@CurrentActor() actor: Actor): Promise<{ items: PoolView[] }> {
    return { items: await this.pools.list(actor) };
  }
}
