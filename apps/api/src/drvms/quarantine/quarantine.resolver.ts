import { AdoptedDrvm, QuarantinedCopy } from '@drvs/contracts';
import { Args, Mutation, Query, Resolver } from '@nestjs/graphql';
import type { Actor } from '../../platform/access/actor.js';
import { OptionalArg, ParsedArgs } from '../../platform/graphql/arguments.js';
import { Changer, Reader } from '../../platform/graphql/current-actor.js';
import { objectType } from '../../platform/graphql/derived-types.js';
import { AdoptionRequest, AdoptionService } from './adoption.service.js';
import { QuarantineService } from './quarantine.service.js';

const QuarantinedCopyObject = objectType(
  'QuarantinedCopy',
  QuarantinedCopy.describe('A copy of a DRVM on a node that the database cannot account for'),
);

const AdoptedDrvmObject = objectType('AdoptedDrvm', AdoptedDrvm);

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
    @ParsedArgs(AdoptionRequest) request: AdoptionRequest,
  ): Promise<AdoptedDrvm> {
    return this.adoption.adopt(actor, drvm, request);
  }

  @Mutation(() => [QuarantinedCopyObject], { description: 'Erases the quarantined copies of a DRVM' })
  purgeQuarantined(
    @Changer() actor: Actor,
    @Args('drvm') drvm: string,
    @OptionalArg('node', String) node?: string,
  ): Promise<QuarantinedCopy[]> {
    return this.copies.purge(actor, drvm, { node });
  }
}
