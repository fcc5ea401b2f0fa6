import { AdoptedDrvm, QuarantinedCopy } from '@drvs/contracts';
import { Args, Mutation, Query, Resolver } from '@nestjs/graphql';
import type { Actor } from '../../platform/access/actor.js';
import { Changer, Reader } from '../../platform/graphql/current-actor.js';
import { objectType } from '../../platform/graphql/derived-types.js';
import { fromZod } from '../../platform/http/problem.filter.js';
import { AdoptionRequest, AdoptionService } from './adoption.service.js';
import { QuarantineService } from './quarantine.service.js';

const QuarantinedCopyObject = objectType(
  'QuarantinedCopy',
  QuarantinedCopy.describe('A copy of a DRVM on a node that the database cannot account for'),
);

const AdoptedDrvmObject = objectType('AdoptedDrvm', AdoptedDrvm);

const OPTIONAL = { type: () => String, nullable: true };

@Resolver()
export class QuarantineResolver {
  constructor(
    private readonly copies: QuarantineService,
    private readonly adoption: AdoptionService,
  ) {}

  @Query(() => [QuarantinedCopyObject])
  quarantine(@Reader() actor: Actor): Promise<QuarantinedCopy[]> {
    return this.copies.list(actor);
  }

  @Mutation(() => AdoptedDrvmObject, { description: 'Records a quarantined DRVM as its nodes have it' })
  adoptQuarantined(
    @Changer() actor: Actor,
    @Args('drvm') drvm: string,
    @Args('tenant', OPTIONAL) tenant: string | null,
    @Args('name', OPTIONAL) name: string | null,
    @Args('partial', { type: () => Boolean, defaultValue: false }) partial: boolean,
  ): Promise<AdoptedDrvm> {
    const request = AdoptionRequest.safeParse({
      tenant: tenant ?? undefined,
      name: name ?? undefined,
      partial,
    });
    if (!request.success) throw fromZod(request.error);
    return this.adoption.adopt(actor, drvm, request.data);
  }

  @Mutation(() => [QuarantinedCopyObject], { description: 'Erases the quarantined copies of a DRVM' })
  purgeQuarantined(
    @Changer() actor: Actor,
    @Args('drvm') drvm: string,
    @Args('node', OPTIONAL) node: string | null,
  ): Promise<QuarantinedCopy[]> {
    return this.copies.purge(actor, drvm, { node: node ?? undefined });
  }
}
