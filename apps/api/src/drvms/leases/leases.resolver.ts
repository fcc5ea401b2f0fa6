import { LeaseView } from '@drvs/contracts';
import { Args, Int, Mutation, Query, Resolver } from '@nestjs/graphql';
import type { Actor } from '../../platform/access/actor.js';
import { Changer, Reader } from '../../platform/graphql/current-actor.js';
import { objectType } from '../../platform/graphql/derived-types.js';
import { generationArgument } from '../../platform/graphql/generation-argument.js';
import { IdArg } from '../../platform/graphql/id-argument.js';
import { orNull } from '../../platform/graphql/or-null.js';
import { withoutNulls } from '../../platform/graphql/without-nulls.js';
import { LeaseExtension, LeaseTerms } from '../placement/lease-request.js';
import { LeaseInput } from '../placement/placement.types.js';
import { LeasesService } from './leases.service.js';

const Lease = objectType('Lease', LeaseView);

@Resolver()
export class LeasesResolver {
  constructor(private readonly leases: LeasesService) {}

  @Query(() => Lease, { nullable: true })
  lease(@Reader() actor: Actor, @IdArg('drvm') drvm: string): Promise<LeaseView | null> {
    return orNull(() => this.leases.show(actor, drvm));
  }

  @Mutation(() => Lease)
  setLease(
    @Changer() actor: Actor,
    @IdArg('drvm') drvm: string,
    @Args('lease', { type: () => LeaseInput }) lease: LeaseInput,
    @Args('generation', generationArgument) generation?: number | null,
  ): Promise<LeaseView> {
    return this.leases.set(actor, drvm, LeaseTerms.parse(withoutNulls(lease)), generation ?? null);
  }

  @Mutation(() => Lease)
  extendLease(
    @Changer() actor: Actor,
    @IdArg('drvm') drvm: string,
    @Args('bySeconds', { type: () => Int }) bySeconds: number,
    @Args('generation', generationArgument) generation?: number | null,
  ): Promise<LeaseView> {
    return this.leases.extend(actor, drvm, LeaseExtension.parse({ bySeconds }), generation ?? null);
  }

  @Mutation(() => Boolean, { description: 'The DRVM then does not expire' })
  async removeLease(
    @Changer() actor: Actor,
    @IdArg('drvm') drvm: string,
    @Args('generation', generationArgument) generation?: number | null,
  ): Promise<boolean> {
    await this.leases.remove(actor, drvm, generation ?? null);
    return true;
  }
}
