import { DrvsError, LeaseView } from '@drvs/contracts';
import { Args, ID, Int, Mutation, Query, Resolver } from '@nestjs/graphql';
import type { Actor } from '../../platform/access/actor.js';
import { Changer, Reader } from '../../platform/graphql/current-actor.js';
import { objectType } from '../../platform/graphql/derived-types.js';
import { generationArgument } from '../../platform/graphql/generation-argument.js';
import { withoutNulls } from '../../platform/graphql/without-nulls.js';
import { LeaseExtension, LeaseTerms } from '../placement/lease-request.js';
import { LeaseInput } from '../placement/placement.types.js';
import { LeasesService } from './leases.service.js';

const Lease = objectType('Lease', LeaseView);

@Resolver()
export class LeasesResolver {
  constructor(private readonly leases: LeasesService) {}

  @Query(() => Lease, { nullable: true })
  async lease(
    @Reader() actor: Actor,
    @Args('drvm', { type: () => ID }) drvm: string,
  ): Promise<LeaseView | null> {
    try {
      return await this.leases.show(actor, drvm);
    } catch (error) {
      if (error instanceof DrvsError && error.code === 'NotFound') return null;
      throw error;
    }
  }

  @Mutation(() => Lease)
  setLease(
    @Changer() actor: Actor,
    @Args('drvm', { type: () => ID }) drvm: string,
    @Args('lease', { type: () => LeaseInput }) lease: LeaseInput,
    @Args('generation', generationArgument) generation?: number | null,
  ): Promise<LeaseView> {
    return this.leases.set(actor, drvm, LeaseTerms.parse(withoutNulls(lease)), generation ?? null);
  }

  @Mutation(() => Lease)
  extendLease(
    @Changer() actor: Actor,
    @Args('drvm', { type: () => ID }) drvm: string,
    @Args('bySeconds', { type: () => Int }) bySeconds: number,
    @Args('generation', generationArgument) generation?: number | null,
  ): Promise<LeaseView> {
    return this.leases.extend(actor, drvm, LeaseExtension.parse({ bySeconds }), generation ?? null);
  }

  @Mutation(() => Boolean, { description: 'The DRVM then does not expire' })
  async removeLease(
    @Changer() actor: Actor,
    @Args('drvm', { type: () => ID }) drvm: string,
    @Args('generation', generationArgument) generation?: number | null,
  ): Promise<boolean> {
    await this.leases.remove(actor, drvm, generation ?? null);
    return true;
  }
}
