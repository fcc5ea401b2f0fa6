import { Args, Query, Resolver } from '@nestjs/graphql';
import type { Actor } from '../../platform/access/actor.js';
import { Reader } from '../../platform/graphql/current-actor.js';
import { withoutNulls } from '../../platform/graphql/without-nulls.js';
import { UsageQuery, UsageService } from './usage.service.js';
import { Usage, UsageArgs } from './usage.types.js';

@Resolver()
export class UsageResolver {
  constructor(private readonly accounting: UsageService) {}

  @Query(() => Usage, { description: 'Without from since the first of this month' })
  usage(@Reader() actor: Actor, @Args() args: UsageArgs): Promise<Usage> {
    return this.accounting.usage(actor, UsageQuery.parse(withoutNulls(args)));
  }
}
