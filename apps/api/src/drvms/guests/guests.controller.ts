import { GuestAction, GuestRow, GuestSettings, GuestSettingsChange, Page } from '@drvs/contracts';
import { Get, Param, Patch, Post } from '@nestjs/common';
import { z } from 'zod';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { ParsedBody } from '../../platform/http/zod.pipe.js';
import { Endpoint, pageResponse, RestController } from '../../platform/openapi/endpoint.js';
import { GuestsService } from './guests.service.js';

const Control = z.object({
  action: GuestAction,
  force: z.boolean().optional().describe('Cut the power instead of shutting the guest down'),
});

@RestController('api/v1/drvms/:drvm/guests', 'processes')
export class GuestsController {
  constructor(private readonly guests: GuestsService) {}

  @Get()
  @Endpoint({
    summary: 'List the guests of a vm DRVM',
    response: pageResponse(GuestRow),
    problems: ['StateConflict', 'ContainerUnreachable'],
  })
  async list(@CurrentActor() actor: Actor, @Param('drvm') drvm: string): Promise<Page<GuestRow>> {
    return { items: await this.guests.list(actor, drvm), nextCursor: null };
  }

  @Patch()
  @Endpoint({
    summary: 'Change the shutdown timeout, hardware or user data of the guests of a vm DRVM',
    description: 'Hardware changes at the next boot, and user data applies after a reset.',
    response: GuestSettings,
    problems: ['OperationUnderWay'],
  })
  configure(
    @CurrentActor() actor: Actor,
    @Param('drvm') drvm: string,
    @ParsedBody(GuestSettingsChange) settings: GuestSettingsChange,
  ): Promise<GuestSettings> {
    return this.guests.configure(actor, drvm, settings);
  }

  @Post(':guest/control')
  @Endpoint({
    summary: 'Restart a guest, or reset it to its image',
    description:
      'A reset deletes all its files and snapshots. A guest that is still shutting down after 45 seconds is returned as `stopping`, and its restart continues.',
    response: GuestRow,
    problems: ['StateConflict', 'OperationUnderWay', 'ContainerUnreachable'],
  })
  control(
    @CurrentActor() actor: Actor,
    @Param('drvm') drvm: string,
    @Param('guest') guest: string,
    @ParsedBody(Control) { action, force }: z.infer<typeof Control>,
  ): Promise<GuestRow> {
    return this.guests.control(actor, drvm, guest, action, force);
  }
}
