import { UsageView } from '@drvs/contracts';
import { Query, Resolver } from '@nestjs/graphql';
import { GraphQLString } from 'graphql';
import type { z } from 'zod';
import type { Actor } from '../../platform/access/actor.js';
import { ParsedArgs } from '../../platform/graphql/arguments.js';
import { Reader } from '../../platform/graphql/current-actor.js';
import { objectType } from '../../platform/graphql/derived-types.js';
import { UsageQuery, UsageService } from './usage.service.js';

const Usage = objectType('Usage', UsageView, { items: 'UsageItem', total: 'UsageSums' });

const UsageArgs = UsageQuery.omit({ format: true });

@Resolver()
export class UsageResolver {
  constructor(private readonly accounting: UsageService) {}

  @Query(() => Usage, { description: 'from defaults to the first of this month' })
  usage(
    @Reader() actor: Actor,
    @ParsedArgs(UsageArgs, { from: GraphQLString, to: GraphQLString }) query: z.infer<typeof UsageArgs>,
  ): Promise<UsageView> {
    return this.accounting.usage(actor, query);
  }
}
