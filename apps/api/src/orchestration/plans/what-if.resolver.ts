import { WhatIfView } from '@drvs/contracts';
import { Query, Resolver } from '@nestjs/graphql';
import type { Actor } from '../../platform/access/actor.js';
import { ParsedArg } from '../../platform/graphql/arguments.js';
import { Reader } from '../../platform/graphql/current-actor.js';
import { inputType, objectType } from '../../platform/graphql/derived-types.js';
import { WhatIfService } from './what-if.service.js';
import { WhatIfRequest } from './what-if-request.js';

const WhatIfInput = inputType('WhatIfInput', WhatIfRequest, {
  addNodes: 'MoreNodesInput',
  addDrvms: 'MoreDrvmsInput',
});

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
    @ParsedArg('input', WhatIfInput) request: WhatIfRequest,
  ): Promise<WhatIfView> {
    return this.service.ask(actor, request);
  }
}
