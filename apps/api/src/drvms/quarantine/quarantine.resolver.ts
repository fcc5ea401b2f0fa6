import { Args, Field, ID, Mutation, ObjectType, Query, Resolver } from '@nestjs/graphql';
import type { Actor } from '../../platform/access/actor.js';
import { Changer, Reader } from '../../platform/graphql/current-actor.js';
import { fromZod } from '../../platform/http/problem.filter.js';
import { AdoptionRequest, AdoptionService } from './adoption.service.js';
import { QuarantineService } from './quarantine.service.js';

@ObjectType('QuarantinedCopy', {
  description: 'A copy of a DRVM on a node that the database cannot account for',
})
class QuarantinedCopyObject {
  @Field(() => ID) drvmId!: string;
  @Field(() => String, { nullable: true }) name!: string | null;
  @Field(() => String, { nullable: true }) tenant!: string | null;
  @Field() node!: string;
  @Field({ description: 'unknown, newer, detached or superseded' }) reason!: string;
  @Field({ description: 'primary, replica, compute or unknown' }) role!: string;
  @Field() state!: string;
  @Field(() => String, { nullable: true }) folder!: string | null;
  @Field() since!: string;
}

@ObjectType('AdoptedDrvm')
class AdoptedDrvmObject {
  @Field(() => ID) drvmId!: string;
  @Field() name!: string;
  @Field() tenant!: string;
  @Field(() => [String]) nodes!: string[];
  @Field(() => [String], { description: 'What could not be restored' }) warnings!: string[];
}

const OPTIONAL = { type: () => String, nullable: true };

@Resolver()
export class QuarantineResolver {
  constructor(
    private readonly copies: QuarantineService,
    private readonly adoption: AdoptionService,
  ) {}

  @Query(() => [QuarantinedCopyObject])
  quarantine(@Reader() actor: Actor): Promise<QuarantinedCopyObject[]> {
    return this.copies.list(actor);
  }

  @Mutation(() => AdoptedDrvmObject, { description: 'Records a quarantined DRVM as its nodes have it' })
  adoptQuarantined(
    @Changer() actor: Actor,
    @Args('drvm') drvm: string,
    @Args('tenant', OPTIONAL) tenant: string | null,
    @Args('name', OPTIONAL) name: string | null,
    @Args('partial', { type: () => Boolean, defaultValue: false }) partial: boolean,
  ): Promise<AdoptedDrvmObject> {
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
  ): Promise<QuarantinedCopyObject[]> {
    return this.copies.purge(actor, drvm, { node: node ?? undefined });
  }
}
