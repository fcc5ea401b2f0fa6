import { GuestAction, GuestRow } from '@drvs/contracts';
import { Args, Mutation, Query, Resolver } from '@nestjs/graphql';
import type { Actor } from '../../platform/access/actor.js';
import { Changer, Reader } from '../../platform/graphql/current-actor.js';
import { objectType } from '../../platform/graphql/derived-types.js';
import { IdArg } from '../../platform/graphql/id-argument.js';
import { GuestsService } from './guests.service.js';

const Guest = objectType('Guest', GuestRow);

@Resolver()
export class GuestsResolver {
  constructor(private readonly service: GuestsService) {}

  @Query(() => [Guest], { description: 'The guests of a vm DRVM' })
  guests(@Reader() actor: Actor, @IdArg('drvm') drvm: string): Promise<GuestRow[]> {
    return this.service.list(actor, drvm);
  }

  @Mutation(() => Guest)
  controlGuest(
    @Changer() actor: Actor,
    @IdArg('drvm') drvm: string,
    @IdArg('guest') guest: string,
    @Args('action', {
      type: () => String,
      description: 'restart, or reset, which deletes all its files and snapshots',
    })
    action: string,
  ): Promise<GuestRow> {
    return this.service.control(actor, drvm, guest, GuestAction.parse(action));
  }
}
