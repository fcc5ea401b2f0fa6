import { WhatIfView } from '@drvs/contracts';
import { Args, Query, Resolver } from '@nestjs/graphql';
import type { Actor } from '../../platform/access/actor.js';
import { Reader } from '../../platform/graphql/current-actor.js';
import { inputType, objectType } from '../../platform/graphql/derived-types.js';
import { withoutNulls } from '../../platform/graphql/without-nulls.js';
import { WhatIfService } from './what-if.service.js';
import { WhatIfRequest } from './what-if-request.js';

const WhatIfInput = inputType('WhatIfInput', WhatIfRequest, {
  addNodes: 'MoreNodesInput',
  addDrvms: 'MoreDrvmsInput',
});
type WhatIfInput = InstanceType<typeof WhatIfInput>;

const WhatIf = objectType('WhatIf', WhatIfView, {
  before: 'SupposedCluster',
  nodes: 'SupposedNode',
  slices: 'SupposedSlice',
  steps: 'SupposedStep',
  why: 'PlanStepWhy',
  violations: 'Violation',
  plans: 'PlanToMake',
});

/** The cluster as it would be. */
@Resolver(() => WhatIf)
export class WhatIfResolver {
  constructor(private readonly service: WhatIfService) {}

  @Query(() => WhatIf, { description: 'Nothing is changed' })
  whatIf(
    @Reader() actor: Actor,
    @Args('input', { type: () => WhatIfInput }) { addNodes, addDrvms, ...input }: WhatIfInput,
  ): Promise<WhatIfView> {
    const request = {
      ...withoutNulls(input),
      addNodes: addNodes?.map(withoutNulls),
      addDrvms: addDrvms?.map(withoutNulls),
    };
    return this.service.ask(actor, WhatIfRequest.parse(request));
  }
}
