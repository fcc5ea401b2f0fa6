import { RecoveryView } from '@drvs/contracts';
import { Args, Mutation, Query, Resolver } from '@nestjs/graphql';
import type { Actor } from '../../platform/access/actor.js';
import { Changer, Reader } from '../../platform/graphql/current-actor.js';
import { objectType } from '../../platform/graphql/derived-types.js';
import { KEEP_CREDENTIALS, RecoveryService } from './recovery.service.js';

const RecoveryObject = objectType(
  'Recovery',
  RecoveryView.describe('What is on hold after a restore of the database'),
);

@Resolver()
export class RecoveryResolver {
  constructor(private readonly hold: RecoveryService) {}

  @Query(() => RecoveryObject)
  recovery(@Reader() actor: Actor): Promise<RecoveryView> {
    return this.hold.show(actor);
  }

  @Mutation(() => RecoveryObject, {
    description: 'Confirms a restored database, and returns what was on hold',
  })
  confirmRecovery(
    @Changer() actor: Actor,
    @Args('keepCredentials', { type: () => Boolean, defaultValue: false, description: KEEP_CREDENTIALS })
    keepCredentials: boolean,
  ): Promise<RecoveryView> {
    return this.hold.confirm(actor, { keepCredentials });
  }
}
