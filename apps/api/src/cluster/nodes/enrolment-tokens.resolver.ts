import { Args, Field, Int, Mutation, ObjectType, Resolver } from '@nestjs/graphql';
import type { Actor } from '../../platform/access/actor.js';
import { Changer } from '../../platform/graphql/current-actor.js';
import { withoutNulls } from '../../platform/graphql/without-nulls.js';
import { EnrolmentRequest, NodesService } from './nodes.service.js';

@ObjectType({ description: 'With it one agent can join; it is shown this once' })
class EnrolmentToken {
  @Field() token!: string;
  @Field() expiresAt!: string;
}

@Resolver()
export class EnrolmentTokensResolver {
  constructor(private readonly nodes: NodesService) {}

  @Mutation(() => EnrolmentToken)
  createEnrolmentToken(
    @Changer() actor: Actor,
    @Args('expiresIn', { type: () => Int, nullable: true, description: 'Seconds' }) expiresIn?: number,
  ): Promise<EnrolmentToken> {
    return this.nodes.createEnrolmentToken(actor, EnrolmentRequest.parse(withoutNulls({ expiresIn })));
  }
}
