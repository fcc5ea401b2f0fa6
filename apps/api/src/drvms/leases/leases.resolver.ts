import { LeaseView } from '@drvs/contracts';
import { Mutation, Query, Resolver } from '@nestjs/graphql';
import type { Actor } from '../../platform/access/actor.js';
import { GenerationArg, IntArg, ParsedArg } from '../../platform/graphql/arguments.js';
import { Changer, Reader } from '../../platform/graphql/current-actor.js';
import { objectType } from '../../platform/graphql/derived-types.js';
import { IdArg } from '../../platform/graphql/id-argument.js';
import { orNull } from '../../platform/graphql/or-null.js';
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
    @ParsedArg('lease', LeaseInput) lease: LeaseTerms,
    @GenerationArg() generation: number | null,
  ): Promise<LeaseView> {
    return this.leases.set(actor, drvm, lease, generation);
  }

  @Mutation(() => Lease)
  extendLease(
    @Changer() actor: Actor,
    @IdArg('drvm') drvm: string,
    @IntArg('bySeconds') bySeconds: number,
    @GenerationArg() generation: number | null,
  ): Promise<LeaseView> {
    return this.leases.extend(actor, drvm, LeaseExtension.parse({ bySeconds }), generation);
  }

  @Mutation(() => Boolean, { description: 'The DRVM then does not expire' })
  async removeLease(
    @Changer() actor: Actor,
    @IdArg('drvm') drvm: string,
    @GenerationArg() generation: number | null,
  ): Promise<boolean> {
    await this.leases.remove(actor, drvm, generation);
    return true;
  }
}
