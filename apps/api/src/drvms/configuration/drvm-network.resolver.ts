import type { DrvmNetworkView } from '@drvs/contracts';
import { Args, Field, ID, InputType, Int, Mutation, ObjectType, Query, Resolver } from '@nestjs/graphql';
import type { Actor } from '../../platform/access/actor.js';
import { Changer, Reader } from '../../platform/graphql/current-actor.js';
import { generationArgument } from '../../platform/graphql/generation-argument.js';
import { withoutNulls } from '../../platform/graphql/without-nulls.js';
import { DrvmNetwork, DrvmNetworkChange } from './drvm-network.service.js';

@ObjectType()
@InputType('PublishedPortInput')
class PublishedPort {
  @Field() node!: string;
  @Field(() => Int, { description: 'Of the node' }) port!: number;
  @Field(() => Int, { description: 'Inside the DRVM' }) to!: number;
}

@ObjectType('DrvmNetwork')
class DrvmNetworkObject implements DrvmNetworkView {
  @Field() drvm!: string;
  @Field(() => ID) drvmId!: string;
  @Field(() => [String], { description: 'Address ranges that its programs may connect to' })
  outbound!: string[];
  @Field(() => [PublishedPort]) publish!: PublishedPort[];
  @Field(() => Int) generation!: number;
}

@InputType({ description: 'Each list that is given replaces the current one' })
class DrvmNetworkInput {
  @Field(() => [String], { nullable: true }) outbound?: string[];
  @Field(() => [PublishedPort], { nullable: true }) publish?: PublishedPort[];
}

@Resolver()
export class DrvmNetworkResolver {
  constructor(private readonly network: DrvmNetwork) {}

  @Query(() => DrvmNetworkObject, { description: 'The outbound access and published ports of a DRVM' })
  drvmNetwork(
    @Reader() actor: Actor,
    @Args('drvm', { type: () => ID }) drvm: string,
  ): Promise<DrvmNetworkObject> {
    return this.network.show(actor, drvm);
  }

  @Mutation(() => DrvmNetworkObject, { description: 'Supra-administrators only' })
  setDrvmNetwork(
    @Changer() actor: Actor,
    @Args('drvm', { type: () => ID }) drvm: string,
    @Args('network') network: DrvmNetworkInput,
    @Args('generation', generationArgument) generation?: number | null,
  ): Promise<DrvmNetworkObject> {
    return this.network.change(
      actor,
      drvm,
      DrvmNetworkChange.parse(withoutNulls(network)),
      generation ?? null,
    );
  }
}
