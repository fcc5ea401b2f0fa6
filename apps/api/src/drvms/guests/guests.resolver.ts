import { GuestAction, GuestRow, GuestSettings, GuestSettingsChange } from '@drvs/contracts';
import { Args, Mutation, Query, Resolver } from '@nestjs/graphql';
import type { Actor } from '../../platform/access/actor.js';
import { OptionalArg, ParsedArgs } from '../../platform/graphql/arguments.js';
import { Changer, Reader } from '../../platform/graphql/current-actor.js';
import { objectType } from '../../platform/graphql/derived-types.js';
import { IdArg } from '../../platform/graphql/id-argument.js';
import { GuestsService } from './guests.service.js';

const Guest = objectType('Guest', GuestRow);
const GuestSettingsObject = objectType('GuestSettings', GuestSettings);

@Resolver()
export class GuestsResolver {
  constructor(private readonly service: GuestsService) {}

  @Query(() => [Guest], { description: 'The guests of a vm DRVM' })
  guests(@Reader() actor: Actor, @IdArg('drvm') drvm: string): Promise<GuestRow[]> {
    return this.service.list(actor, drvm);
  }

  @Mutation(() => GuestSettingsObject, {
    description:
      'Changes the shutdown timeout, hardware or user data of the guests of a vm DRVM; an empty text removes the user data',
  })
  configureGuests(
    @Changer() actor: Actor,
    @IdArg('drvm') drvm: string,
    @ParsedArgs(GuestSettingsChange) settings: GuestSettingsChange,
  ): Promise<GuestSettings> {
    return this.service.configure(actor, drvm, settings);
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
    @OptionalArg('force', Boolean, 'Cut the power instead of shutting the guest down') force?: boolean,
  ): Promise<GuestRow> {
    return this.service.control(actor, drvm, guest, GuestAction.parse(action), force === true);
  }
}
