import { EnrolmentTokenView } from '@drvs/contracts';
import { Int, Mutation, Resolver } from '@nestjs/graphql';
import type { Actor } from '../../platform/access/actor.js';
import { OptionalArg } from '../../platform/graphql/arguments.js';
import { Changer } from '../../platform/graphql/current-actor.js';
import { objectType } from '../../platform/graphql/derived-types.js';
import { withoutNulls } from '../../platform/graphql/without-nulls.js';
import { EnrolmentRequest, NodesService } from './nodes.service.js';

const EnrolmentToken = objectType('EnrolmentToken', EnrolmentTokenView);

@Resolver()
export class EnrolmentTokensResolver {
  constructor(private readonly nodes: NodesService) {}

  @Mutation(() => EnrolmentToken)
  createEnrolmentToken(
    @Changer() actor: Actor,
    @OptionalArg('expiresIn', Int, 'Seconds') expiresIn?: number,
  ): Promise<EnrolmentTokenView> {
    return this.nodes.createEnrolmentToken(actor, EnrolmentRequest.parse(withoutNulls({ expiresIn })));
  }
}
