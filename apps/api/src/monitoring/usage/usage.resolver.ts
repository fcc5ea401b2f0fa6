import { UsageView } from '@drvs/contracts';
import { Args, ArgsType, Field, Query, Resolver } from '@nestjs/graphql';
import type { Actor } from '../../platform/access/actor.js';
import { Reader } from '../../platform/graphql/current-actor.js';
import { objectType } from '../../platform/graphql/derived-types.js';
import { withoutNulls } from '../../platform/graphql/without-nulls.js';
import { UsageQuery, UsageService } from './usage.service.js';

const Usage = objectType('Usage', UsageView, { items: 'UsageItem', total: 'UsageSums' });

@ArgsType()
class UsageArgs {
  @Field(() => String, { nullable: true }) tenant?: string;
  @Field(() => String, { nullable: true }) from?: string;
  @Field(() => String, { nullable: true }) to?: string;
  @Field(() => String, { nullable: true, description: 'tenant, drvm, day, person, course or project' })
  by?: string;
  @Field(() => String, { nullable: true }) person?: string;
  @Field(() => String, { nullable: true }) course?: string;
  @Field(() => String, { nullable: true }) project?: string;
}

@Resolver()
export class UsageResolver {
  constructor(private readonly accounting: UsageService) {}

  @Query(() => Usage, { description: 'from defaults to the first of this month' })
  usage(@Reader() actor: Actor, @Args() args: UsageArgs): Promise<UsageView> {
    return this.accounting.usage(actor, UsageQuery.parse(withoutNulls(args)));
  }
}
