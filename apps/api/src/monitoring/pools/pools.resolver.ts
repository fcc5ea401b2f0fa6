import { PoolView } from '@drvs/contracts';
import { Query, Resolver } from '@nestjs/graphql';
import type { Actor } from '../../platform/access/actor.js';
import { Reader } from '../../platform/graphql/current-actor.js';
import { objectType } from '../../platform/graphql/derived-types.js';
import { PoolsService } from './pools.service.js';

const Pool = objectType('Pool', PoolView, { tenants: 'PoolTenant', largest: 'PoolUser' });

@Resolver()
export class PoolsResolver {
  constructor(private readonly service: PoolsService) {}

  @Query(() => [Pool], { description: 'The storage pools, with their largest users' })
  pools(@Reader() actor: Actor): Promise<PoolView[]> {
    return this.service.list(actor);
  }
}
