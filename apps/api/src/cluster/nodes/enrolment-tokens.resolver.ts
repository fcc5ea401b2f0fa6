import { EnrolmentTokenView } from '@drvs/contracts';
import { Mutation, Resolver } from '@nestjs/graphql';
import type { z } from 'zod';
import type { Actor } from '../../platform/access/actor.js';
import { ParsedArgs } from '../../platform/graphql/arguments.js';
import { Changer } from '../../platform/graphql/current-actor.js';
import { objectType } from '../../platform/graphql/derived-types.js';
import { EnrolmentRequest, NodesService } from './nodes.service.js';

const EnrolmentToken = objectType('EnrolmentToken', EnrolmentTokenView);

@Resolver()
export class EnrolmentTokensResolver {
  constructor(private readonly nodes: NodesService) {}

  @Mutation(() => EnrolmentToken)
  createEnrolmentToken(
    @Changer() actor: Actor,
    @ParsedArgs(EnrolmentRequest) request: z.infer<typeof EnrolmentRequest>,
  ): Promise<EnrolmentTokenView> {
    return this.nodes.createEnrolmentToken(actor, request);
  }
}
