import { NodeFailureView } from '@drvs/contracts';
import { Args, ID, Mutation, Query, Resolver } from '@nestjs/graphql';
import type { Actor } from '../../platform/access/actor.js';
import { Changer, Reader } from '../../platform/graphql/current-actor.js';
import { objectType } from '../../platform/graphql/derived-types.js';
import { FailureSettings, FailureSettingsInput } from './failure-settings.js';
import { FailuresService } from './failures.service.js';

const NodeFailure = objectType('NodeFailure', NodeFailureView, {
  evidence: 'FailureEvidence',
  operation: ID,
});

/** Nodes that fell silent. */
@Resolver(() => NodeFailure)
export class FailuresResolver {
  constructor(
    private readonly failures: FailuresService,
    private readonly settings: FailureSettings,
  ) {}

  @Query(() => [NodeFailure], {
    name: 'failures',
    description: 'Unhealthy and recently recovered nodes',
  })
  list(@Reader() actor: Actor): Promise<NodeFailureView[]> {
    return this.failures.list(actor);
  }

  @Query(() => NodeFailure)
  nodeFailure(@Reader() actor: Actor, @Args('node') node: string): Promise<NodeFailureView> {
    return this.failures.show(actor, node);
  }

  @Query(() => String, { description: 'off, manual or automatic' })
  async failureMode(@Reader() actor: Actor): Promise<string> {
    return (await this.settings.show(actor)).mode;
  }

  @Mutation(() => String)
  async setFailureMode(@Changer() actor: Actor, @Args('mode') mode: string): Promise<string> {
    return (await this.settings.set(actor, FailureSettingsInput.parse({ mode }))).mode;
  }

  @Mutation(() => NodeFailure, {
    description: 'Cuts the power of an unresponsive node; confirmed asserts that it is already off',
  })
  fenceNode(
    @Changer() actor: Actor,
    @Args('node') node: string,
    @Args('confirmed', { type: () => Boolean, defaultValue: false }) confirmed: boolean,
  ): Promise<NodeFailureView> {
    return this.failures.fence(actor, node, { confirmed });
  }

  @Mutation(() => NodeFailure, { description: 'Readmits a node that is held out or quarantined' })
  releaseNode(@Changer() actor: Actor, @Args('node') node: string): Promise<NodeFailureView> {
    return this.failures.release(actor, node);
  }
}
